//! A log's cleaned offset and removal offset are in the checkpoints of its log directory. They are missing for a log that arrives
//! from elsewhere, and wrong for one whose files were replaced. Either could bring deleted keys back. So the removal offset is raised,
//! and compaction begins again at the log start offset.

use std::cell::LazyCell;

use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_storage::Log;

use super::found_logs::is_of;
use crate::topics::hosting::Hosting;

impl Hosting {
    /// For a log that an operator has copied here, or that is undeleted or taken back from a stray.
    pub(in crate::topics) fn reset_compaction_of_copy(&self, topic: &TopicImage, log: &Log) {
        if log.cleaned_offset().is_none() && TopicConfig::resolve(&topic.configs, &self.config.load()).compact {
            reset(log, "it was copied here, undeleted, or taken back from a stray directory");
        }
    }

    /// For the compacted logs that differ from their entries of the last shutdown, as after the restore of a backup.
    pub(super) fn reset_compaction_of_replaced_logs(&self, image: &Image) {
        let ends = LazyCell::new(|| self.read_log_ends(image));
        for log in self.dirs.iter().flat_map(|it| it.dir().logs()).filter(|log| log.cleaned_offset().is_some()) {
            let topic = image.topic(log.topic()).filter(|topic| is_of(&log, topic));
            let original = topic.and_then(|topic| ends.get(&(topic.id, log.partition())));
            if let Some(reason) = original.and_then(|original| original.difference(&log)) {
                reset(&log, reason);
            }
        }
    }
}

fn reset(log: &Log, reason: &str) {
    let (topic, partition) = (log.topic(), log.partition());
    match log.reset_compaction() {
        Ok(()) => tracing::info!(
            topic,
            partition,
            reason,
            removal_offset = log.removal_offset(),
            "compacting a log again from its start; followers outside the ISR that are below the removal offset start over"
        ),
        Err(error) => tracing::error!(
            topic, partition, reason, %error,
            "cannot reset the compaction of a log, so deleted keys may return; if another replica is in the ISR, stop the \
             broker and delete the partition's directory"
        ),
    }
}
