//! The description of an entry of discarded records, and its file format. No IO.

use std::collections::HashMap;
use std::ops::Range;
use std::str::FromStr;
use std::sync::Arc;

use uuid::Uuid;

use crate::checkpoint::{decode_uuid, encode_uuid};

/// The file in an entry's directory that describes it.
pub const DESCRIPTION: &str = "discarded.properties";
/// Follows the last hyphen in the name of an entry's directory.
pub const DISCARDED: &str = "discarded";
/// The same for a stray partition, as in Apache Kafka. Earlier releases wrote no description.
pub const STRAY: &str = "stray";

const VERSION: u32 = 1;

/// Why records leave a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The leader, or tiered storage, has other records at these offsets, or none.
    Diverged,
    /// Recovery found a torn or corrupt batch, or a gap, before them.
    Recovery,
    /// A mirror was rewound to the offset where it diverges from its source.
    MirrorRewind,
    /// A rewind replaced the mirror topic by a new one of its name.
    MirrorRecreated,
    /// On a follower, the leader's log starts beyond the end of this one, and size-based retention may have deleted other records
    /// there than these. On a leader, a shortened retention has deleted them: see [`Entry::is_of_shortened_retention`].
    Retention,
    /// The follower copies the log again, because compaction on the leader has passed it.
    Compaction,
    /// The replica continues at the end of the tiered records.
    Tiered,
    /// The replica was reassigned to another broker.
    Reassigned,
    /// Another log directory has a log of this partition that reaches as far, or a compacted segment covers these.
    Duplicate,
    /// The copy for a move between log directories was interrupted by a shutdown or crash.
    UnfinishedMove,
    /// The metadata does not account for the log. It may be the only copy, so it is never evicted, and the broker decides when it expires.
    Stray,
    /// A user deleted the topic. Nothing is kept.
    Deleted,
    /// One side of a move between log directories, whose other side is open and complete. Nothing is kept.
    Moved,
    /// As `Diverged`, above the high watermark, after an election whose leader may lack committed records.
    Displaced,
    /// The journal has them, and their segment is lost.
    Journal,
    /// An operator has restored them below the partition's log start offset.
    Restored,
    /// A user deleted the topic, and may undelete it. Even an empty log has an entry, which has its offsets.
    SoftDeleted,
}

const REASONS: [(Reason, &str); 17] = [
    (Reason::Diverged, "diverged"),
    (Reason::Recovery, "recovery"),
    (Reason::MirrorRewind, "mirror-rewind"),
    (Reason::MirrorRecreated, "mirror-recreated"),
    (Reason::Retention, "retention"),
    (Reason::Compaction, "compaction"),
    (Reason::Tiered, "tiered"),
    (Reason::Reassigned, "reassigned"),
    (Reason::Duplicate, "duplicate"),
    (Reason::UnfinishedMove, "unfinished-move"),
    (Reason::Stray, "stray"),
    (Reason::Deleted, "deleted"),
    (Reason::Moved, "moved"),
    (Reason::Displaced, "displaced"),
    (Reason::Journal, "journal"),
    (Reason::Restored, "restored"),
    (Reason::SoftDeleted, "soft-deleted"),
];

impl Reason {
    /// Its name in descriptions, logs and the output of commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        REASONS[self as usize].1
    }

    pub(crate) fn is_kept(self) -> bool {
        !matches!(self, Reason::Deleted | Reason::Moved)
    }

    /// Whether the partition may lack the records afterwards. For the other reasons, it has them elsewhere.
    pub(super) fn may_lose_records(self) -> bool {
        matches!(
            self,
            Reason::Diverged
                | Reason::Displaced
                | Reason::Recovery
                | Reason::Journal
                | Reason::Retention
                | Reason::MirrorRewind
                | Reason::MirrorRecreated
        )
    }
}

/// How valuable discarded records are, in the order of their eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// An uncommitted tail, or records that the partition has elsewhere.
    Ordinary,
    /// Possibly lost: above a high watermark that was read from a checkpoint, or below the leader's log start offset.
    Unconfirmed,
    /// Below the replica's high watermark.
    Incident,
}

impl Severity {
    pub(super) const ALL: [Severity; 3] = [Severity::Ordinary, Severity::Unconfirmed, Severity::Incident];

    /// Its name in descriptions and the output of commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Severity::Ordinary => "ordinary",
            Severity::Unconfirmed => "unconfirmed",
            Severity::Incident => "incident",
        }
    }
}

/// The records that one truncation, restart or removal discarded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Their topic.
    pub topic: Arc<str>,
    /// Their partition.
    pub partition: i32,
    /// Nil if the log did not know it.
    pub topic_id: Uuid,
    /// Why they were discarded.
    pub reason: Reason,
    /// How valuable they are.
    pub severity: Severity,
    /// When, in milliseconds since 1970 by the file system's clock; -1 until that is known.
    pub time_ms: i64,
    /// The first discarded offset.
    pub first_offset: i64,
    /// The offset after the last one.
    pub end_offset: i64,
    /// The first offset that is still kept; `end_offset` if none is. The files may also hold records below it.
    pub kept_from: i64,
    /// The replica's, at that time.
    pub high_watermark: i64,
    /// The size of the segment files, by which a reader detects a missing one; 0 if it is unknown.
    pub log_bytes: u64,
}

impl Entry {
    /// Whether any of the records is kept.
    #[must_use]
    pub fn has_records(&self) -> bool {
        self.kept_from < self.end_offset
    }

    /// Whether a leader has kept these records because a shortened retention deleted them. They are below the log start offset
    /// from the beginning. The entries that a follower keeps for the same reason are never ordinary.
    #[must_use]
    pub fn is_of_shortened_retention(&self) -> bool {
        self.reason == Reason::Retention && self.severity == Severity::Ordinary
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let Entry { topic, partition, time_ms, first_offset, end_offset, kept_from, high_watermark, log_bytes, .. } =
            self;
        let (id, reason, severity) = (encode_uuid(self.topic_id), self.reason.name(), self.severity.name());
        format!(
            "version={VERSION}\ntopic={topic}\npartition={partition}\ntopic.id={id}\nreason={reason}\nseverity={severity}\n\
             time.ms={time_ms}\nfirst.offset={first_offset}\nend.offset={end_offset}\nkept.from={kept_from}\n\
             log.bytes={log_bytes}\nhigh.watermark={high_watermark}\n"
        )
        .into_bytes()
    }

    /// Reads the content of a [`DESCRIPTION`] file.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn decode(bytes: &[u8]) -> Result<Entry, String> {
        let text = std::str::from_utf8(bytes).map_err(|_| "it is not text".to_owned())?;
        let fields = Fields(text.lines().filter_map(|line| line.split_once('=')).collect());
        let version: u32 = fields.number("version")?;
        if version != VERSION {
            return Err(format!("it has version {version}, and this release reads version {VERSION}"));
        }
        let offset = |name| fields.get(name, |value| value.parse().ok().filter(|offset: &i64| *offset >= 0));
        Ok(Entry {
            topic: fields.get("topic", |name| (name.is_ascii() && !name.contains('/')).then(|| Arc::from(name)))?,
            partition: fields.number("partition")?,
            topic_id: fields.get("topic.id", decode_uuid)?,
            reason: fields.get("reason", |name| REASONS.iter().find(|known| known.1 == name).map(|known| known.0))?,
            severity: fields.get("severity", |name| Severity::ALL.into_iter().find(|known| known.name() == name))?,
            time_ms: fields.number("time.ms")?,
            first_offset: offset("first.offset")?,
            end_offset: offset("end.offset")?,
            kept_from: offset("kept.from")?,
            high_watermark: offset("high.watermark")?,
            log_bytes: if fields.0.contains_key("log.bytes") { fields.number("log.bytes")? } else { 0 },
        })
    }

    /// Logs that `offsets` are erased before their time.
    pub(super) fn report_erased(&self, offsets: Range<i64>, cause: &str) {
        let (topic, partition, reason) = (&*self.topic, self.partition, self.reason.name());
        let (first_offset, last_offset) = (offsets.start, offsets.end - 1);
        if self.severity == Severity::Incident {
            tracing::error!(
                topic,
                partition,
                reason,
                first_offset,
                last_offset,
                cause,
                "could not keep discarded records"
            );
        } else {
            tracing::warn!(
                topic,
                partition,
                reason,
                first_offset,
                last_offset,
                cause,
                "could not keep discarded records"
            );
        }
    }
}

struct Fields<'a>(HashMap<&'a str, &'a str>);

impl Fields<'_> {
    fn get<T>(&self, name: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, String> {
        let value = self.0.get(name).ok_or_else(|| format!("{name} is missing"))?;
        parse(value).ok_or_else(|| format!("{name} has the invalid value {value:.40}"))
    }

    fn number<T: FromStr>(&self, name: &str) -> Result<T, String> {
        self.get(name, |value| value.parse().ok())
    }
}

#[cfg(test)]
mod tests;
