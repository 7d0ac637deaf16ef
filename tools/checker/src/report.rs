//! What was found: kinds of anomaly, how many of each, and the operations that show the first of them.

use serde::Serialize;

use crate::exercised::Missing;
use crate::history::{History, Key, OpId};
use crate::render;

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident $name:literal $weight:ident $means:literal,)*) => {
        /// A kind of anomaly. Unless it says otherwise, its definition is that of `jepsen.tests.kafka`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind { $($(#[$doc])* $kind,)* }

        impl Kind {
            /// Every kind, in the order in which they are reported.
            pub const ALL: &[Kind] = &[$(Kind::$kind,)*];

            /// Its name in reports.
            pub fn name(self) -> &'static str {
                match self { $(Kind::$kind => $name,)* }
            }

            /// What it means, in one line.
            pub fn means(self) -> &'static str {
                match self { $(Kind::$kind => $means,)* }
            }

            /// Whether it is an error, or something that Kafka allows and people want to know.
            pub fn weight(self) -> Weight {
                match self { $(Kind::$kind => Weight::$weight,)* }
            }
        }
    };
}

/// Whether a kind fails the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Weight {
    /// It does.
    Error,
    /// Kafka's promises allow it.
    Allowed,
}

kinds! {
    /// One offset of a key holds two or more values.
    InconsistentOffsets "inconsistent-offsets" Error "one offset has several values",
    /// One value stands at two or more offsets of a key.
    Duplicate "duplicate" Error "one value is stored at several offsets",
    /// G1a: an operation that took effect polled a value whose writer failed.
    AbortedRead "aborted-read" Error "G1a: a consumer read an aborted record",
    /// A transaction polled a value that it sent itself.
    PrecommittedRead "precommitted-read" Error "a transaction read its own uncommitted record",
    /// Ours: an operation that took effect polled a value that nobody sent.
    PhantomRead "phantom-read" Error "a consumer read a value that no producer sent",
    /// A value stands before one that was read, its writer must have committed, and nobody read it.
    LostWrite "lost-write" Error "a committed record is missing, although a later record was read",
    /// An acknowledged send that nobody read in the final phase, whoever read it before.
    Unseen "unseen" Error "an acknowledged record was not read in the final phase",
    /// The same without a final phase: the end was just not read yet.
    UnseenYet "unseen-yet" Allowed "an acknowledged record was not read; the history has no final phase",
    /// A consumer passed over records between two polls of an assigned key.
    PollSkip "poll-skip" Error "a consumer skipped records between operations",
    /// A consumer went back between two polls of an assigned key.
    NonmonotonicPoll "nonmonotonic-poll" Error "a consumer moved backwards between operations",
    /// A poll skip of a subscribed consumer: a rebalance may have moved it.
    SubscribedPollSkip "poll-skip-subscribed" Allowed "a group member skipped records, possibly after a rebalance",
    /// A nonmonotonic poll of a subscribed consumer.
    SubscribedNonmonotonicPoll "nonmonotonic-poll-subscribed" Allowed "a group member moved backwards, possibly after a rebalance",
    /// A poll skip inside of one operation.
    InternalPollSkip "int-poll-skip" Error "a consumer skipped records within one operation",
    /// A nonmonotonic poll inside of one operation.
    InternalNonmonotonicPoll "int-nonmonotonic-poll" Error "a consumer moved backwards within one operation",
    /// A process's sends to a key go backwards in its log.
    NonmonotonicSend "nonmonotonic-send" Error "a process's later send has a lower offset than its earlier one",
    /// Ours: a send was acknowledged at an offset below one that had been acknowledged before it began.
    RealtimeSend "realtime-send" Error "a send got a lower offset than a send acknowledged before it started",
    /// An operation's sends to a key go backwards in its log.
    InternalNonmonotonicSend "int-nonmonotonic-send" Error "an operation's later send has a lower offset than its earlier one",
    /// Records of others stand between an operation's sends: producers interleave.
    InternalSendSkip "int-send-skip" Allowed "other producers' records are interleaved with those of one operation",
    /// A cycle of writes over writes: Kafka's transactions are not isolated in what they write.
    G0 "G0" Allowed "a write cycle: producers interleave across several keys",
    /// G0 with the order of processes.
    G0Process "G0-process" Allowed "a write cycle that includes process order",
    /// G0 with the order of time.
    G0Realtime "G0-realtime" Allowed "a write cycle that includes real-time order",
    /// Circular information flow: a cycle of reads of what others wrote.
    G1c "G1c" Error "circular information flow: operations read each other's writes",
    /// G1c with the order of processes.
    G1cProcess "G1c-process" Error "circular information flow that includes process order",
    /// G1c with the order of time.
    G1cRealtime "G1c-realtime" Error "circular information flow that includes real-time order",
    /// A cycle of reads and the order of writes, which transactions do not isolate.
    G1cWrites "G1c-ww" Allowed "a cycle of reads and write order, which transactions do not isolate",
    /// A value was polled more than once by one process while it was subscribed.
    ConsumedTwice "consumed-twice" Allowed "a group member polled a record more than once",
    /// A poll came back without a record acknowledged longer ago than the limit given.
    RealtimeLag "realtime-lag" Error "a poll missed a record acknowledged longer ago than the limit",
    /// Ours: a group's committed offset is one that a later commit had replaced.
    CommitRegressed "commit-regressed" Error "a committed offset moved backwards without a commit",
    /// Ours: a group's committed offset is one that nobody committed.
    CommitUnknown "commit-unknown" Error "the broker returned an offset that no client committed",
    /// Ours: two committed transactions of a group consumed the same record.
    GroupDuplicate "group-duplicate" Error "two committed transactions of a group consumed the same record",
    /// Ours: a group went on behind a record that none of its members consumed.
    GroupSkip "group-skip" Error "a group advanced past a record that it did not consume",
    /// Ours: the last stable offset stood still below the high watermark for longer than the limit.
    LsoStall "lso-stall" Error "the last stable offset stalled below the high watermark",
    /// Ours: start, last stable offset or high watermark went back on one broker within one leader epoch.
    WatermarkRegressed "watermark-regressed" Error "a start offset, LSO or high watermark decreased within a leader epoch",
    /// Ours: two members of a consumer group (KIP-848) owned one partition in one epoch.
    DoubleOwner "double-owner" Error "two members of a consumer group owned a partition in the same epoch",
    /// Ours: a heartbeat other than a join lowered a member's epoch.
    MemberEpochRegressed "member-epoch-regressed" Error "a member's epoch decreased without a rejoin",
    /// Ours: a share group delivered a record after its accept had succeeded.
    ShareRedelivered "share-redelivered" Error "a share group delivered a record again after it was accepted",
    /// Ours: a share group delivered a released record without raising its delivery count.
    DeliveryCountRegressed "delivery-count-regressed" Error "a record's delivery count did not rise after its release",
    /// Ours: either of the previous two, by a broker that may no longer have been the leader.
    ShareStaleDelivery "share-stale-delivery" Allowed "a deposed leader may have delivered a record from outdated state",
    /// Ours: a share group finished a record that no member accepted, before the delivery limit.
    ShareLost "share-lost" Error "a share group finished a record that no member accepted",
}

impl Serialize for Kind {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// One anomaly, with what shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Anomaly {
    /// What is wrong, in a sentence.
    pub what: String,
    /// The key it is about; none for what spans several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The operations that show it, each on a line: where they stand, who, when, and what they did to the key.
    pub shown_by: Vec<String>,
}

/// All anomalies of one kind.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// The kind.
    pub kind: Kind,
    /// Whether it fails the history.
    pub weight: Weight,
    /// How many there are.
    pub count: u64,
    /// The first of them.
    pub shown: Vec<Anomaly>,
}

/// What the history holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "names of counters")]
pub struct Summary {
    pub lines: u32,
    pub operations: u64,
    pub ok: u64,
    pub failed: u64,
    /// How they ended is unknown.
    pub unknown: u64,
    pub processes: u64,
    pub keys: u64,
    pub groups: u64,
    /// Records that were sent by operations that took effect.
    pub acknowledged_sends: u64,
    /// Records that were polled by operations that took effect.
    pub polled: u64,
    pub faults: u64,
    pub duration_ms: u64,
    /// Whether it ends with a final phase; without, nobody can say that the end of a log was lost.
    pub has_final_phase: bool,
    /// The worst age of a record that a poll should have returned, or come to, and did not.
    pub worst_realtime_lag_ms: u64,
    /// The longest time that a last stable offset stood still below the high watermark.
    pub longest_lso_wait_ms: u64,
}

/// The verdict.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// Whether there is no anomaly that is an error.
    pub valid: bool,
    /// What was judged.
    pub summary: Summary,
    /// Kinds that were found, in the order of [`Kind::ALL`].
    pub findings: Vec<Finding>,
    /// What the history holds nothing of: that no anomaly of these kinds was found says nothing.
    pub not_exercised: Vec<Missing>,
}

impl Report {
    /// How many anomalies of a kind there are.
    pub fn count(&self, kind: Kind) -> u64 {
        self.findings.iter().find(|finding| finding.kind == kind).map_or(0, |finding| finding.count)
    }

    /// Whether the history holds what anomalies of a kind are found in.
    pub fn is_exercised(&self, kind: Kind) -> bool {
        !self.not_exercised.iter().any(|missing| missing.kinds.contains(&kind))
    }
}

/// Collects what the checks find; keeps the first few of each kind.
pub(crate) struct Findings<'a> {
    history: &'a History,
    shown_max: usize,
    found: Vec<Finding>,
}

impl<'a> Findings<'a> {
    pub(crate) fn new(history: &'a History, shown_max: usize) -> Findings<'a> {
        let empty = |&kind: &Kind| Finding { kind, weight: kind.weight(), count: 0, shown: Vec::new() };
        Findings { history, shown_max, found: Kind::ALL.iter().map(empty).collect() }
    }

    /// Counts one more, and keeps it if not enough are shown: only then is `evidence` asked what to say, and which
    /// operations show it.
    pub(crate) fn add(&mut self, kind: Kind, key: Option<Key>, evidence: impl FnOnce() -> (String, Vec<OpId>)) {
        let finding = &mut self.found[kind as usize];
        finding.count += 1;
        if finding.shown.len() < self.shown_max {
            let (what, ops) = evidence();
            let shown_by = render::operations(self.history, &ops, key);
            finding.shown.push(Anomaly { what, key: key.map(|key| self.history.key(key).to_owned()), shown_by });
        }
    }

    /// The verdict.
    pub(crate) fn report(self, summary: Summary, not_exercised: Vec<Missing>) -> Report {
        let findings: Vec<Finding> = self.found.into_iter().filter(|finding| finding.count > 0).collect();
        let valid = findings.iter().all(|finding| finding.weight == Weight::Allowed);
        Report { valid, summary, findings, not_exercised }
    }
}
