//! What a restore from the bucket would lose of each topic now.

use std::collections::BTreeMap;
use std::fmt;

use jackdaw_client::{Topic, human};
use jackdaw_protocol::store_report::{LOSES_EVERYTHING, LOSES_NOTHING, TopicReport};
use serde::Serialize;

/// The records that a restore would lose. A topic's loss is the greatest of its partitions' in this order, so a partition
/// that is not reported never makes the topic seem safer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "loses", rename_all = "lowercase")]
pub enum Loss {
    Nothing,
    /// Those of the last seconds.
    Recent {
        seconds: u64,
    },
    /// A leader is down, runs an earlier release, or has not determined it yet.
    Unknown,
    Everything,
}

impl Loss {
    fn from_wire(loss_ms: i64) -> Loss {
        match loss_ms {
            ..0 => Loss::Unknown,
            LOSES_NOTHING => Loss::Nothing,
            LOSES_EVERYTHING => Loss::Everything,
            ms => Loss::Recent { seconds: ms.unsigned_abs().div_ceil(1000) },
        }
    }
}

/// Continues "a restore would lose".
impl fmt::Display for Loss {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Nothing => out.write_str("nothing"),
            Loss::Recent { seconds } => {
                write!(out, "the last {}", human::duration(seconds.cast_signed().saturating_mul(1000)))
            }
            Loss::Unknown => out.write_str("an unknown part"),
            Loss::Everything => out.write_str("everything"),
        }
    }
}

/// The losses that leaders have reported, by topic and partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct Coverage(BTreeMap<String, BTreeMap<i32, Loss>>);

impl Coverage {
    pub(crate) fn add(&mut self, report: &TopicReport) {
        let partitions = self.0.entry(report.name.to_string()).or_default();
        for partition in &report.partitions {
            // Around an election, two brokers may report a partition.
            let loss = partitions.entry(partition.index).or_insert(Loss::Nothing);
            *loss = Loss::from_wire(partition.loss_ms).max(*loss);
        }
    }

    pub(crate) fn of(&self, topic: &Topic) -> Loss {
        let Some(reported) = self.0.get(&topic.name) else { return Loss::Unknown };
        let losses = topic.partitions.keys().map(|index| reported.get(index).copied().unwrap_or(Loss::Unknown));
        losses.max().unwrap_or(Loss::Unknown)
    }
}

#[cfg(test)]
mod tests;
