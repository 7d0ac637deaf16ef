//! The file `log-ends.json`: the offsets and the size of each log of the broker at its last shutdown.
//!
//! Every log directory gets the whole list, so a copy of a log can be verified while the directory of its original is absent. The
//! list counts only until the broker registers again.

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{Log, LogDir};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::state::{Extent, LogEnds};
use crate::topics::Topics;
use crate::topics::hosting::Hosting;

impl Extent {
    fn of(log: &Log) -> Extent {
        let (start_offset, end_offset) = (log.local_start_offset(), log.log_end_offset());
        let last_epoch = log.epoch_at(end_offset - 1).filter(|epoch| *epoch >= 0);
        Extent { start_offset, end_offset, last_epoch, bytes: log.readable_size_bytes() }
    }

    /// How `copy` differs, if it does.
    pub(super) fn difference(self, copy: &Log) -> Option<&'static str> {
        let copy = Extent::of(copy);
        let diverges = copy.last_epoch.zip(self.last_epoch).is_some_and(|(one, other)| one != other);
        if copy.end_offset != self.end_offset || diverges {
            Some("it ends with another record than its original did at the last shutdown")
        } else if copy.start_offset < self.start_offset {
            Some(HAS_DELETED_RECORDS)
        } else {
            let lacks_records = copy.start_offset > self.start_offset || copy.bytes != self.bytes;
            lacks_records.then_some("its segments differ from those of its original at the last shutdown")
        }
    }
}

pub(super) const HAS_DELETED_RECORDS: &str = "it has records that were deleted from its original";

#[derive(Serialize, Deserialize)]
struct Content {
    /// Of the process that has written the file.
    incarnation_id: Uuid,
    /// By topic id and partition.
    topics: BTreeMap<Uuid, BTreeMap<i32, Extent>>,
}

fn read(dir: &LogDir) -> Option<Content> {
    let bytes = dir.read_log_ends().transpose()?.map_err(|error| error.to_string());
    bytes
        .and_then(|bytes| serde_json::from_slice(&bytes).map_err(|error| error.to_string()))
        .inspect_err(|error| tracing::warn!(dir = %dir.path().display(), error, "ignoring the file log-ends.json"))
        .ok()
}

impl Hosting {
    /// The list of the broker's last registration; empty if that has not ended with a shutdown. Must precede the next one.
    pub(super) fn read_log_ends(&self, image: &Image) -> LogEnds {
        let registered = image.brokers.get(&self.node_id).map(|it| it.registration.incarnation);
        let content = self.dirs.iter().filter_map(|it| read(it.dir())).find(|it| Some(it.incarnation_id) == registered);
        let mut ends = LogEnds::new();
        for (topic, partitions) in content.into_iter().flat_map(|it| it.topics) {
            ends.extend(partitions.into_iter().map(|(index, extent)| ((topic, index), extent)));
        }
        ends
    }
}

impl Topics {
    /// Writes the file, after the log directories of a registered broker were closed. A replica that was not opened keeps its entry.
    pub(crate) fn store_log_ends(&self) {
        let (hosting, registry) = (&self.hosting, self.registry());
        let mut unopened = std::mem::take(&mut hosting.verdicts.copies.lock().previous_ends);
        unopened.retain(|(topic, index), _| {
            registry.topic_by_id(*topic).is_some_and(|topic| topic.partition(*index).is_err())
        });
        let mut content = Content { incarnation_id: hosting.view.incarnation(), topics: BTreeMap::new() };
        for ((topic, index), extent) in unopened {
            content.topics.entry(topic).or_default().insert(index, extent);
        }
        for topic in registry.topics() {
            // A directory that has failed or hangs may not have stored the end of its logs, and a corrupt log is no model for a copy.
            for partition in
                topic.partitions().filter(|it| it.dir_handle().is_available() && it.log().quarantine().is_none())
            {
                content.topics.entry(topic.id()).or_default().insert(partition.index(), Extent::of(&partition.log()));
            }
        }
        if content.topics.is_empty() {
            return;
        }
        let bytes = serde_json::to_vec(&content).expect("the list has ids and numbers");
        for dir in hosting.dirs.iter().filter(|it| it.is_available()).map(|it| it.dir()) {
            if let Err(error) = dir.write_log_ends(&bytes) {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot write the file log-ends.json");
            }
        }
    }
}
