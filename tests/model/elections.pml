/*
 * Rules 1 to 4 of the fault model (broker/src/replication.rs), for one partition with three replicas. Spin explores every order of
 * events: any number of crashes, wrong suspicions and elections, metadata that arrives late, and one lost disk.
 *
 * The rules treat all records and all replicas alike, so the model follows one record, which replica 0 appends whenever it leads.
 * With POWER_FAILURE, all crash at once instead, and replica 0 stays down. A set of replicas is a bit mask. MIN_ISR is
 * min.insync.replicas. Each other macro that is tested here breaks one rule, and must lead to an error.
 */

#define me _pid
#define ALL 7
#define NONE 3
#define BLOCKED 8
#define BIT(r) (1 << (r))
#define IN(r, set) (((set) & BIT(r)) != 0)
#define SIZE(set) (IN(0, set) + IN(1, set) + IN(2, set))

/* The controller's metadata. */
byte isr = ALL, elr, leader, unfenced = ALL;

byte running = ALL;
byte stored;                /* have synced the record */
byte cached;                /* have it only in the page cache */
byte suspect;               /* have lost their disk, and not registered since */
byte absent;                /* stay down */
byte known_leader[3];       /* by each broker's own metadata */
byte awaited[3] = BLOCKED;  /* the followers whose acknowledgement a leader needs to commit */
bool is_current;            /* the elected leader knows the partition epoch */
bool is_appended, is_committed, has_lost_disk;

inline forget_leader(r) {
    known_leader[r] = NONE; awaited[r] = BLOCKED
}

inline crash(r) {
    running = running & ~BIT(r); cached = cached & ~BIT(r); forget_leader(r)
}

/* Rule 1: a record is committed when the whole ISR has synced it, and has the minimum size. */
#ifdef COMMITS_UNSYNCED
#define MAY_COMMIT (awaited[me] == 0 && IN(me, stored | cached))
#else
#define MAY_COMMIT (awaited[me] == 0 && IN(me, stored))
#endif

/* Rule 2: the controller's removal keeps the eligibility, and a leader that sees an ELR commits nothing. */
inline fence(r) {
    unfenced = unfenced & ~BIT(r);
    is_current = is_current && !IN(r, isr);
    elr = elr | (isr & BIT(r));
    isr = isr & ~BIT(r);
#ifdef FORGETS_BEFORE_CONFIRMATION
    elr = (SIZE(isr) >= MIN_ISR -> 0 : elr);
#endif
    leader = (leader == r -> NONE : leader)
}

#ifdef COMMITS_BEFORE_CONFIRMATION
#define IS_USABLE (SIZE(isr) >= MIN_ISR)
#else
#define IS_USABLE (SIZE(isr) >= MIN_ISR && elr == 0)
#endif

/* AlterPartition. The leader awaits an added replica at once, and learns of the result later. */
inline alter_isr(next) {
    awaited[me] = (awaited[me] == BLOCKED -> BLOCKED : awaited[me] | ((next) & ~isr));
    elr = (SIZE(next) >= MIN_ISR -> 0 : (elr | isr) & ~(next));
    isr = next;
    is_current = false
}

/* The controller removes a replica that is slow or unreachable, if another member of the ISR can lead. It stays unfenced. */
inline step_down(r) {
    is_current = false;
    elr = elr | BIT(r);
    isr = isr & ~BIT(r);
#ifdef STEPS_DOWN_WITHOUT_ELR
    elr = (SIZE(isr) >= MIN_ISR -> 0 : elr);
#endif
    leader = (leader == r -> NONE : leader)
}

/* Rule 3: the registration reports the verdict of startup. */
inline restart(r) {
    fence(r);
#ifndef HIDES_SUSPECT_LOG
    elr = elr & ~(suspect & BIT(r));
#endif
    suspect = suspect & ~BIT(r); running = running | BIT(r)
}

/* Rule 4: any unfenced eligible replica leads, or else the best log once all have reported. */
#ifdef ELECTS_WITHOUT_ALL_LOGS
#define ALL_REPORTED true
#else
/* A report counts only from a broker that has synced its log, and knows that there is no leader. */
#define HAS_REPORTED(r) (IN(r, unfenced & running & ~cached) && known_leader[r] == NONE)
#define ALL_REPORTED (HAS_REPORTED(0) && HAS_REPORTED(1) && HAS_REPORTED(2))
#endif
#define BEST_LOGS ((stored & unfenced) != 0 -> stored & unfenced : unfenced)
#define CANDIDATES (isr != 0 -> isr : (elr != 0 -> elr & unfenced : (ALL_REPORTED -> BEST_LOGS : 0)))

/* In place of leader epochs, an election ends the earlier leadership of the same replica. */
inline end_epoch(r) {
    if
    :: known_leader[r] == leader -> forget_leader(r)
    :: else
    fi
}

inline elect(r) {
    leader = r; isr = isr | BIT(r); elr = elr & ~BIT(r); end_epoch(0); end_epoch(1); end_epoch(2)
}

/* A follower copies the record, or truncates it, and syncs before it acknowledges. */
inline fetch(f) {
    cached = cached & ~BIT(f);
    if
    :: IN(me, stored | cached) -> stored = stored | BIT(f); awaited[me] = awaited[me] & ~BIT(f)
    :: else -> stored = stored & ~BIT(f)
    fi
}

#define LEADS (known_leader[me] == me)
#define MAY_ALTER (LEADS && leader == me && is_current)
#define HAS_CAUGHT_UP(f) (known_leader[f] == me && IN(f, stored) == IN(me, stored | cached) && !IN(f, cached))
#define WITH_FOLLOWER(f) \
    :: d_step { LEADS && known_leader[f] == me -> fetch(f) } \
    :: d_step { MAY_ALTER && IN(f, unfenced & ~isr) && HAS_CAUGHT_UP(f) -> alter_isr(isr | BIT(f)) } \
    :: d_step { MAY_ALTER && IN(f, isr) -> alter_isr(isr & ~BIT(f)) }

active [3] proctype replica() {
    do
#ifdef POWER_FAILURE
    :: d_step { isr == ALL -> absent = BIT(0); crash(0); crash(1); crash(2) }
#else
    :: d_step { me == 0 && LEADS && !is_appended -> is_appended = true; cached = BIT(me) }
#endif
    :: d_step { IN(me, cached) -> cached = 0; stored = stored | BIT(me) }
    :: d_step { MAY_COMMIT -> is_committed = true }
    :: d_step { MAY_ALTER -> alter_isr(isr) }
    WITH_FOLLOWER((me + 1) % 3)
    WITH_FOLLOWER((me + 2) % 3)
    /* The metadata arrives. */
    :: d_step {
        IN(me, running) ->
        known_leader[me] = leader;
        awaited[me] = (LEADS && IS_USABLE -> isr & ~BIT(me) : BLOCKED);
        is_current = is_current || LEADS
    }
    :: d_step { IN(me, running) -> crash(me) }
    :: d_step { !IN(me, running) && !has_lost_disk -> has_lost_disk = true; suspect = BIT(me); stored = stored & ~BIT(me) }
    :: d_step { !IN(me, running | absent) -> restart(me) }
    :: d_step { IN(me, unfenced) -> fence(me) }
    :: d_step { IN(me, isr) && SIZE(isr) > 1 -> step_down(me) }
    :: d_step { IN(me, running & ~unfenced) -> unfenced = unfenced | BIT(me) }
    :: d_step { leader == NONE && IN(me, CANDIDATES) -> elect(me) }
    od
}

/* With a minimum of 1, the lost disk can have had the only eligible copy. */
#define IS_ONLY_DETECTED (MIN_ISR == 1 && has_lost_disk)

active proctype promises() {
    do
    :: d_step {
        /* No loss: every eligible replica that has its disk has the committed record. */
        assert(!is_committed || ((isr | elr) & ~suspect & ~stored) == 0 || (IS_ONLY_DETECTED && stored == 0));
        /* No wait: one of the two that return is eligible. */
        assert(absent == 0 || ((isr | elr) & ~absent) != 0 || IS_ONLY_DETECTED)
    }
    od
}
