/* Raft as a pure state machine: event in, update out. No system calls, clock, threads, randomness, heap.
 *
 * The log of a group is a partition's log, so places in it are positions (epoch, offset, ctl) and never bare offsets:
 * epoch of the last control entry, next offset to be written, number of control entries in that epoch; ordered
 * lexicographically. `ctl = 1` is the zero-width entry "term T starts here", which plays the part of Raft's no-op: a
 * position commits only when it lies in the current term (Raft section 5.4.2) and is durable on a majority.
 *
 * The driver gives events to raft_step and does what the update says, in the order of its flags. When its turn ends it
 * asks raft_next for messages until there is none. What was heard and what is due is state, not a queue: memory is
 * bounded, and what is sent is the newest. A group of one voter has no peers, no messages and no timer. */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef int32_t raft_term;
/* A replica: 32 bits of its directory's id above its node's id. 0 = none. A disk that was replaced is another one. */
typedef uint64_t raft_id;

struct raft_pos {
  int32_t epoch; /* -1: before everything */
  int64_t off;
  uint32_t ctl;
};
#define RAFT_NOWHERE ((struct raft_pos){.epoch = -1})
/* < 0, 0, > 0 */
int raft_pos_cmp(struct raft_pos a, struct raft_pos b);

/* ---- control entries ---- */

enum raft_entry_kind {
  RAFT_TERM = 1,  /* ctl = 1: the term `epoch` starts */
  RAFT_CONFIG,    /* who votes. Its content is kept for the newest three; of older ones only that they were */
  RAFT_LOG_START, /* nothing below `arg` is owed to anybody: DeleteRecords */
};
/* Zero-width: lies before offset `off`, behind ctl - 1 others of its epoch. The position behind it is (epoch, off,
 * ctl). */
struct raft_entry {
  int32_t epoch;
  uint32_t ctl;
  int64_t off;
  int64_t arg;
  enum raft_entry_kind kind;
};
/* A log's control entries. `base`: where knowledge begins (the log start, or nothing lost above it); what lies below is
 * committed. */
struct raft_list {
  struct raft_pos base;
  struct raft_entry *at; /* the driver's memory, raft_room; NULL: `few` */
  int32_t n, cap;
  struct raft_entry few[1]; /* enough for one voter, who folds what is committed into base */
};

/* ---- members ---- */

enum { RAFT_MEMBERS_MAX = 14 };
enum raft_role {
  RAFT_VOTER = 1,
  RAFT_NEXT = 2,    /* votes in the configuration that is being changed to */
  RAFT_LEARNER = 4, /* has the log and doesn't vote */
};
struct raft_member {
  raft_id id;
  uint8_t roles; /* enum raft_role */
};
/* joint: everything needs a majority of RAFT_VOTER and one of RAFT_NEXT. Not joint, but some are RAFT_NEXT: a change is
 * wanted, and waits for its learners to catch up. n = 0: not known, never campaigns. */
struct raft_config {
  int32_t n;
  bool joint;
  struct raft_member members[RAFT_MEMBERS_MAX];
};
struct raft_config_at {
  struct raft_pos at; /* behind its entry */
  struct raft_config config;
};

/* ---- messages ---- */

enum { RAFT_MSG_ENTRIES_MAX = 8 };
enum raft_msg_kind {
  RAFT_MSG_VOTE = 1, /* RequestVote; pre: would you? */
  RAFT_MSG_VOTED,
  RAFT_MSG_APPEND, /* AppendEntries, heartbeats too */
  RAFT_MSG_APPENDED,
  RAFT_MSG_INSTALL, /* InstallSnapshot: the log begins at `pos`; the driver ships producers' state or a snapshot file
                       with it */
  RAFT_MSG_TIMEOUT_NOW,
};
/* What a kind doesn't mention is 0. Every field travels. */
struct raft_msg {
  raft_id from, to;
  enum raft_msg_kind kind;
  raft_term term;
  /* VOTE: the candidate's end. APPEND: what lies before. APPENDED: everything up to it is on disk there and the same as
   * the leader's; rejected: the `pos` of the message that was refused. INSTALL: the log's new beginning. */
  struct raft_pos pos;
  /* APPENDED: up to here it has what the leader has, on disk or not; rejected: the last place before `pos` that is in
   * its log. */
  struct raft_pos hint;
  struct raft_pos commit; /* APPEND, INSTALL */
  /* APPEND: records [pos.off, end), all of epoch pos.epoch, then the control entries, all at `end`. Who sends fewer
   * records makes `end` less, and entries_n 0. INSTALL: for the driver, who may send in pieces what belongs to it: so
   * many bytes in all, and where in them this piece begins. */
  int64_t end, piece;
  int32_t entries_n;
  struct raft_entry entries[RAFT_MSG_ENTRIES_MAX];
  struct raft_config config; /* of the RAFT_CONFIG among entries, the last of them then, or at `pos` of an INSTALL or of
                                an APPEND at RAFT_NOWHERE; n = 0: there is none, or it is forgotten */
  int64_t log_start;         /* APPEND: retention has come so far: it is driven by the leader. APPENDED: the driver's */
  int64_t cleaned;           /* APPEND: every replica is compacted up to there; APPENDED: this one is; -1: unknown */
  uint64_t read;             /* APPEND: number of the newest read that waits; APPENDED: the same, back */
  bool pre, transfer;        /* VOTE, VOTED; transfer: the leader wants it, so nobody protects him */
  bool granted;              /* VOTED */
  bool unsure;               /* VOTED: the voter may have forgotten what it had acknowledged (raft_found.unsure_ms) */
  bool ask;                  /* APPEND: answer, even if nothing is new */
  bool quiet;                /* APPEND: nothing happens here: wait longer before you miss me */
  bool rejected, full;       /* APPENDED; full: no room for records now */
  bool passive;              /* APPENDED: RAFT_PASSIVE is on there */
};

/* ---- the state ---- */

/* All times in ms. */
struct raft_params {
  int32_t heartbeat_ms, election_ms; /* each timeout is drawn from [election, 2 * election) */
  /* A group in which nothing happened for so long goes quiet: heartbeats and timeouts are so many times longer, and
   * RAFT_PEER_DOWN stands in for them: the driver watches nodes, not groups. 0 = never. */
  int32_t quiet_after_ms, quiet_factor;
  int32_t inflight_max; /* appends per peer without an ack, <= RAFT_INFLIGHT_MAX */
  int64_t inflight_bytes_max;
  int64_t uncommitted_bytes_max; /* a leader takes no more records while so many wait for a majority; 0 = no limit */
};
enum { RAFT_INFLIGHT_MAX = 16 };

enum raft_state { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_others; /* what only a group with peers has: raft/raft_int.h */

/* Read by the driver, written by raft_step alone. */
struct raft {
  raft_id id;
  enum raft_state state;
  raft_term term;
  raft_id vote, leader;    /* 0 = none, unknown */
  struct raft_pos last;    /* end of the log */
  struct raft_pos durable; /* of it, on disk here */
  struct raft_pos commit;
  struct raft_list list;
  int64_t data_durable;        /* all records below are on disk */
  struct raft_pos ctl_durable; /* all control entries up to this one are; offsets mean nothing here */
  uint32_t generation;         /* of truncations: completions name the one that they began in */
  int64_t due_ms; /* RAFT_TICK is wanted then, INT64_MAX = never. It moves on with every heartbeat: set a timer
                   * again when it fires too early, not when this changes to later */
  const struct raft_params *params;
  uint64_t random;
  struct raft_others *others; /* NULL: one voter and nobody who listens */
};

/* ---- events ---- */

/* RAFT_START: the log as it was found. What is not known is 0. */
struct raft_found {
  raft_term term; /* hard state */
  raft_id vote;
  /* Leads `term` without an election: one voter, who chose the term; or the replica that the record which made the
   * group names, if nothing of the group was on disk before: everybody's vote in that term is the record. 0 = nobody.
   */
  raft_id appointed;
  struct raft_pos base; /* see struct raft_list; one voter may give {epoch, 0, ctl} of the newest entry and no others */
  const struct raft_entry
      *entries; /* copied. None lies beyond `end` (the model's LIST_WINS), no record contradicts them */
  int32_t entries_n;
  bool ctl_pending;             /* not all of them are on disk: RAFT_CTL_PERSISTED will come */
  int64_t end, durable, commit; /* offsets: the records' end; on disk; known to be committed */
  /* > 0: what this replica called durable may be gone, for it lay in memory and the power failed. Until a leader has
   * brought it up to date, or for so long, its vote counts only where all have voted the same. */
  int64_t unsure_ms;
  bool left; /* it was a member, has moved away and dropped its log; term and vote are all it kept */
  const struct raft_config_at
      *configs;      /* copied: what is known of entries of kind RAFT_CONFIG, oldest first; the newest */
  int32_t configs_n; /*   three are enough. Also the one that the group began with, at RAFT_NOWHERE */
};

enum raft_event_kind {
  RAFT_START,    /* found */
  RAFT_TICK,     /* now_ms has reached r->due_ms */
  RAFT_RECEIVE,  /* msg */
  RAFT_APPENDED, /* pos.off: the records' new end, bytes: of them. Follower: what RAFT_UPDATE_RECORDS asked for, and msg
                    again */
  RAFT_SUBMIT, /* leader: add a control entry `entry` at the end: RAFT_LOG_START with arg; RAFT_CONFIG with config: the
                  members that are wanted in the end (RAFT_VOTER, RAFT_LEARNER). Learners, joint and final configuration
                  follow by themselves */
  RAFT_DATA_PERSISTED, /* pos.off, generation: all records below are on disk */
  RAFT_CTL_PERSISTED,  /* pos, generation: all control entries up to that position are, and every hard state before them
                        */
  RAFT_VOTE_PERSISTED, /* term, id: that hard state is on disk */
  RAFT_TRUNCATED,      /* RAFT_UPDATE_TRUNCATE is done. Flush again if not everything is on disk: flushes that ran don't
                          count */
  RAFT_INSTALLED,      /* RAFT_UPDATE_INSTALL is done */
  RAFT_TRIMMED,        /* pos.off <= commit.off: the log starts there now, durably in the journal */
  RAFT_PEER_DOWN,      /* id: its node is not heard, or was restarted */
  RAFT_PEER_UP,        /* id: it can be reached again */
  RAFT_SENT,           /* msg: an append or install from raft_next left as it is now, with so many bytes of records */
  RAFT_FULL,           /* on: there is no room for records here; a leader hands over to who has some */
  RAFT_PASSIVE,        /* on: the log has holes here: it votes as ever, and leads only while nobody else can */
  RAFT_CLEANED,        /* pos.off: compacted up to there */
  RAFT_TRANSFER,       /* leader: hand over to id; 0: to the one who has most */
  RAFT_RESIGN,         /* give up what it leads, now */
  RAFT_OBSERVE,        /* leader: id wants the log without being a member; on = false: no more */
  RAFT_READ,           /* leader: is it still? up.read; see RAFT_UPDATE_READ */
  RAFT_RECOVER, /* term: lead it, as the only voter. For groups whose other voters are gone for good. Who decides that
                   tells it to one replica alone, with a term that nobody has led: raft can't know. See raft_complete */
};
struct raft_event {
  enum raft_event_kind kind;
  int64_t now_ms; /* monotonic, of every event; a group without peers may leave it 0 */
  raft_term term;
  raft_id id;
  struct raft_pos pos;
  uint32_t generation;
  int64_t bytes;
  bool on;
  enum raft_entry_kind entry;
  int64_t arg;
  const struct raft_config *config;
  const struct raft_msg *msg;
  const struct raft_found *found;
};

/* up.flags. Who acts in this order, and gives the events that follow from it afterwards, does it right. */
enum raft_update_flag {
  RAFT_UPDATE_ROOM = 1 << 0, /* raft_room_give, before the next event: more memory is wanted */
  RAFT_UPDATE_VOTE = 1 << 1, /* r->term, r->vote: into the journal, then RAFT_VOTE_PERSISTED */
  RAFT_UPDATE_TRUNCATE =
      1 << 2, /* cut the log back to up.truncate: durably in the journal, then the files, then RAFT_TRUNCATED */
  RAFT_UPDATE_INSTALL =
      1
      << 3, /* drop the whole log and begin at up.install with what came along with the message, then RAFT_INSTALLED */
  RAFT_UPDATE_RECORDS = 1 << 4, /* append the message's records from up.append_from on, then RAFT_APPENDED with the same
                                   message. Not now? Nothing, then: they come again */
  RAFT_UPDATE_CONTROL = 1 << 5, /* r->list.at[up.entries_from..] are new: into the journal, then RAFT_CTL_PERSISTED */
  RAFT_UPDATE_COMMIT = 1 << 6,  /* r->commit moved */
  RAFT_UPDATE_LOG_START = 1 << 7, /* with COMMIT: records below up.log_start may go */
  RAFT_UPDATE_STATE = 1 << 8,     /* r->state, r->term or r->leader changed. A leader may answer for the log's end when
                                     r->commit.epoch == r->term */
  RAFT_UPDATE_CONFIG = 1 << 9,    /* raft_config changed, or the newest was committed. In the journal an entry of kind
                                     RAFT_CONFIG has it as content */
  RAFT_UPDATE_READ = 1 << 10,     /* everything committed before read up.read was asked for is within r->commit */
  RAFT_UPDATE_BROKEN = 1 << 11, /* a leader wants what was committed here to be truncated: somebody's disk lost what it
                                   had promised. Stop the partition; it takes no more messages */
  RAFT_UPDATE_FIRST_CONFIG = 1 << 12, /* what the group began with was not known here, and is: raft_config into the
                                       * journal, at RAFT_NOWHERE */
};
struct raft_update {
  unsigned flags;
  struct raft_pos truncate, install;
  int64_t append_from;
  int32_t entries_from;
  int64_t log_start;
  uint64_t read;
};

/* ---- functions ---- */

/* params, which stay the caller's, and random (any number, another one on each replica) are for groups with peers. */
void raft_init(struct raft *r, raft_id id, const struct raft_params *params, uint64_t random);

/* Memory of a group that has peers: one block, the driver's, for so many of them and so many control entries. It is
 * given before RAFT_START, and whenever more is wanted. What there was moves over; the old block (or NULL) is the
 * caller's again. */
struct raft_room {
  int32_t peers, entries;
};
size_t raft_room_size(struct raft_room room);
struct raft_room raft_room_wanted(const struct raft *r);
void *raft_room_give(struct raft *r, void *block, struct raft_room room);

/* 0, or -1 for an event of the driver that contradicts the state: nothing has changed then. What a peer sends is never
 * an error: what makes no sense is ignored, and counted. */
int raft_step(struct raft *r, const struct raft_event *ev, struct raft_update *up);
/* The next message to send; false: nothing is due. What doesn't leave is lost: raft tries again. */
bool raft_next(struct raft *r, int64_t now_ms, struct raft_msg *ret);

/* May the leader append records? Not while it hands over, while too much is uncommitted, or while a control entry with
 * ctl > 1 is not on disk that they would lie behind (the model's DATA_BEHIND_CTL). */
bool raft_append_ready(const struct raft *r);
/* No RAFT_READ waits: none has come since the last RAFT_UPDATE_READ. */
bool raft_reads_confirmed(const struct raft *r);
/* May RAFT_SUBMIT add an entry of that kind? One at a time: the one before is on disk, with all data up to it; a
 * RAFT_CONFIG also waits for the one before and for an entry of this term to be committed. */
bool raft_submit_ready(const struct raft *r, enum raft_entry_kind kind);
/* What became of an append that ended at pos. Asked after each update that truncates, installs or commits: a larger
 * commit position alone says nothing, another leader's records may lie at those offsets (Redpanda #3003, KAFKA-20634).
 */
enum raft_fate {
  RAFT_FATE_OPEN,
  RAFT_FATE_COMMITTED,
  RAFT_FATE_LOST,    /* it is not in the log, and never will be */
  RAFT_FATE_UNKNOWN, /* it lies below the log's beginning, which came from elsewhere */
};
enum raft_fate raft_fate(const struct raft *r, struct raft_pos pos);
/* Every replica is compacted up to there (RAFT_CLEANED), as far as is known here; -1: not known. Tombstones below may
 * go. */
int64_t raft_cleaned(const struct raft *r);
/* Voters, this one included, that have everything below pos on disk: min.insync.replicas. */
int32_t raft_durable_on(const struct raft *r, struct raft_pos pos);
/* No majority without this replica, or one that backs it now, has ever been possible: it has everything that was
 * committed. false: not known. */
bool raft_complete(const struct raft *r);
/* Asked before an election, that peer has said yes: it follows nobody, and has nothing that this replica lacks. */
bool raft_backed_by(const struct raft *r, raft_id peer);
/* NULL: one voter, this one. *ret_committed may be NULL. */
const struct raft_config *raft_config(const struct raft *r, bool *ret_committed);

/* How far a peer is, as this leader knows it. */
struct raft_peer_info {
  raft_id id;
  uint8_t roles; /* enum raft_role; 0: an observer */
  bool down;
  struct raft_pos match;
  int64_t heard_ms;
};
/* i from 0; false: there are no more. */
bool raft_peer_info(const struct raft *r, int32_t i, struct raft_peer_info *ret);

#endif
