# kask: one non-recursive Makefile. `make` builds build/kask; `make run`, `make test`, `make lint`, `make bench`: see README.md.
# VARIANT=release (default) | debug | asan | tsan | fail | fuzz | cov puts its objects under build/<variant>/.
VARIANT ?= release
CC ?= gcc
B := build/$(VARIANT)

WARN := -std=c17 -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wcast-align \
        -Wcast-qual -Wundef -Wvla -Wformat=2 -Wimplicit-fallthrough
ifneq ($(WERROR),0)
WARN += -Werror
endif
CFLAGS_release := -O2 -g
CFLAGS_debug := -O0 -g
CFLAGS_clang := -O0
CFLAGS_static := -O2 -g -fPIE -DKASK_STATIC
CFLAGS_asan := -O1 -g1 -fsanitize=address,undefined -fno-omit-frame-pointer -fno-sanitize-recover=undefined
CFLAGS_fail := -O2 -g1 -DKP_FAILPOINTS
CFLAGS_mutant := -O2 -g -DKP_MUTANTS -DRAFT_MUTANTS
CFLAGS_guided := -O2 -g1 $(PROFILE)
CFLAGS_tsan := -O1 -g1 -fsanitize=thread
CFLAGS_cov := -O0 -g --coverage
CFLAGS_fuzz := -O1 -g -fsanitize=fuzzer-no-link,address,undefined
CFLAGS += $(WARN) $(CFLAGS_$(VARIANT)) -D_GNU_SOURCE -I. -I$(B) -MMD -MP -fno-strict-aliasing -pthread
LDFLAGS += $(filter -fsanitize=% --coverage -fprofile-% -flto%,$(CFLAGS_$(VARIANT))) -pthread
LDLIBS += -lz -llz4 -lzstd -lsnappy -lm
ifeq ($(VARIANT),static)
LDFLAGS += -static-pie
# RocksDB and OpenSSL are opened with dlopen on first use (broker/library.h); here they are linked.
LDLIBS := -lrocksdb -lgflags -lbz2 -lcrypto $(LDLIBS) -lstdc++ -lm
endif

FOLDERS := kproto log raft broker tools
SRC := $(wildcard kproto/*.c kproto/gen/*.c log/*.c raft/*.c broker/*.c broker/*/*.c tools/*.c)
SRC := $(filter-out broker/tests/% broker/sim/%,$(SRC))
OBJ := $(SRC:%.c=$(B)/%.o)
MAIN := $(B)/tools/main.o
LIBOBJ := $(filter-out $(MAIN),$(OBJ))
TESTSRC := $(wildcard kproto/tests/test_*.c log/tests/test_*.c raft/tests/test_*.c broker/tests/test_*.c tools/tests/test_*.c)
TESTS := $(TESTSRC:%.c=$(B)/%)

.PHONY: all clean unit unit-programs
all: build/kask

ifeq ($(wildcard tools/main.c),)
build/kask: $(LIBOBJ)
	@mkdir -p build && : no main yet
else
$(B)/kask: $(OBJ)
	$(CC) $(LDFLAGS) -o $@ $(OBJ) $(LDLIBS)
build/kask: $(B)/kask
	@mkdir -p build && cp -f $(B)/kask $@.tmp && mv -f $@.tmp $@
endif

$(B)/%.o: %.c
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -c -o $@ $<

# Unit tests link the whole library; one executable a module.
$(B)/libkask.a: $(LIBOBJ)
	@rm -f $@ && ar rcs $@ $(LIBOBJ)
$(TESTS): $(B)/%: $(B)/%.o $(B)/libdisk.a $(B)/libkask.a
	$(CC) $(LDFLAGS) -o $@ $< $(TESTOBJ) $(B)/libdisk.a $(B)/libkask.a $(LDLIBS) -lcmocka
# The simulated disk: log/sim/. Part of no binary that serves anybody.
DISKOBJ := $(patsubst %.c,$(B)/%.o,$(wildcard log/sim/*.c))
$(B)/libdisk.a: $(DISKOBJ)
	@rm -f $@ && ar rcs $@ $(DISKOBJ)
unit-programs: $(TESTS)
# Every test program runs, also behind one that failed.
unit: unit-programs
	@status=0; for t in $(TESTS); do echo "== $$t"; $$t 2>&1 || status=1; done; exit $$status

-include kproto/kproto.mk
-include broker/broker.mk
-include broker/sim/sim.mk
-include raft/model/model.mk
-include raft/tests/tests.mk
-include tools/bench/bench.mk
-include kproto/tests/batch.mk

# ---- the two commands ----

.PHONY: run cluster test test-programs lint lint-quick
# Installs what is missing, builds, and serves 127.0.0.1:9092 with data under ./data.
run:
	@tools/setup.sh build
	@$(MAKE) -s -j2 all
	@exec build/kask server
# Three nodes in one cluster, 127.0.0.1:9092, :9192 and :9292, data under ./data-cluster.
cluster:
	@tools/setup.sh build
	@$(MAKE) -s -j2 all
	@exec tools/cluster.sh
# Installs what the tests need, runs every suite, ends with one line `N passed, N failed`.
test:
	@tools/setup.sh test
	@$(MAKE) -s -j2 all
	@$(MAKE) -s kafka-jars
	@python3 tools/test.py $(SUITE)
# What several suites run, or two at once would build.
test-programs: kafka-jars
	@$(MAKE) -s -k -j2 build/kask unit-programs bench-programs $(SIM) $(SIMC) $(CRASH_VENV) $(METRICS_VENV) $(CLUSTER_PROGRAMS)
	@$(MAKE) -s -k -j2 VARIANT=asan unit-programs build/asan/kask
	@$(MAKE) -s -k -j2 VARIANT=tsan build/tsan/kask
	@$(MAKE) -s -k -j2 VARIANT=fail build/fail/kask
	@$(MAKE) -s -k -j2 CC=clang-19 VARIANT=clang build/clang/kask
	@$(MAKE) -s kask-before >/dev/null

# ---- a static binary, and the container image that holds nothing else ----

.PHONY: static image
static:
	@$(MAKE) -s -j2 VARIANT=static build/static/kask
image: static
	buildah --isolation chroot build -t kask -f Dockerfile .

# ---- lint: tools/lint.py, both compilers, cppcheck; clang-tidy, which takes minutes, only in `make lint` ----

LINTSRC := $(filter-out kproto/gen/%,$(SRC)) $(wildcard log/sim/*.c broker/sim/*.c)
lint-quick: build/kask
	python3 tools/lint.py
	@$(MAKE) -s -j2 CC=clang-19 VARIANT=clang build/clang/kask
	@mkdir -p build/cppcheck
	cppcheck --quiet -j2 --cppcheck-build-dir=build/cppcheck --error-exitcode=1 --std=c11 --enable=warning,portability --inline-suppr -I. \
	  --suppressions-list=tools/cppcheck.txt $(LINTSRC)
# A file is looked at again when its object is made anew. The analyzer follows 40,000 states of a function, not 225,000: a quarter of the time. Findings are on stdout; on stderr it counts the warnings of the system's headers, which nobody asked for.
TIDY := $(LINTSRC:%.c=$(B)/tidy/%.ok)
$(TIDY): $(B)/tidy/%.ok: $(B)/%.o .clang-tidy
	@mkdir -p $(@D)
	clang-tidy-19 --quiet $*.c -- -std=c17 -D_GNU_SOURCE -I. -Xclang -analyzer-config -Xclang max-nodes=40000 2>/dev/null
	@touch $@
.PHONY: tidy
tidy: $(TIDY)
lint: lint-quick
	@$(MAKE) -s -k -j2 tidy

clean:
	rm -rf build

-include $(OBJ:.o=.d) $(TESTS:=.d) $(DISKOBJ:.o=.d)

# Real clients against a running broker: compat-tests/README.md.
-include compat-tests/compat.mk
