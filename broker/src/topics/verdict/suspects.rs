//! Suspect replicas: their logs were missing at startup, or may have lost records.
//!
//! Such a replica is *withheld* while the cluster counts on it: its log is neither opened nor created, so it can neither lead
//! nor follow. The broker reports it when it registers, and the controller removes it from the ISR and the ELR. A controller of an
//! earlier release ignores the report; heartbeats then name the replica as offline, and it moves the leadership away.
//!
//! A log that is not the [current copy](crate::topics::copy_ids) is suspect too. It is *outdated* if a disk that is absent may have that copy.
//! If it is the only eligible replica, it is then withheld but not reported, so the partition waits for that disk.

use std::sync::Arc;

use jackdaw_broker_core::controller::registration::suspects::{is_counted_on, may_have_more};
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use uuid::Uuid;

use super::loss_report::{LossReport, PossibleLoss};
use crate::partition::Partition;
use crate::spawn;
use crate::topics::Topics;
use crate::topics::hosting::Hosting;

impl Topics {
    /// Whether any suspect replica waits for its removal from the ISR and the ELR.
    pub(crate) fn has_withheld_replicas(&self) -> bool {
        self.hosting.registry.load().withholding().len() > 0
    }

    /// The partitions that may have lost records.
    pub(crate) fn loss_report(&self) -> &LossReport {
        &self.hosting.verdicts.loss_report
    }

    /// The replicas to report at registration: the withheld ones, and the quarantined ones that another eligible replica can
    /// replace. The last eligible one stays: it serves what is readable, and no follower truncates to match it.
    pub(crate) fn suspect_replicas(&self) -> Vec<(Uuid, i32)> {
        let (registry, node) = (self.registry(), self.hosting.node_id);
        let mut suspects = Vec::new();
        for topic in registry.withholding().filter_map(|id| registry.topic_by_id(id)) {
            let reported =
                topic.replicas.withheld().filter(|(index, _)| !self.hosting.awaits_disk(&topic.image, *index));
            suspects.extend(reported.map(|(index, _)| (topic.id(), index as i32)));
        }
        if self.dirs().iter().any(|handle| handle.dir().has_quarantined_logs()) {
            for topic in registry.topics() {
                let is_replaceable = |open: &&Arc<Partition>| {
                    let partition = &topic.image.partitions[open.index() as usize];
                    partition.isr.iter().chain(partition.elr()).any(|replica| *replica != node)
                };
                let quarantined = topic.partitions().filter(|open| open.log().quarantine().is_some());
                suspects.extend(quarantined.filter(is_replaceable).map(|open| (topic.id(), open.index())));
            }
        }
        suspects
    }
}

impl Hosting {
    /// Whether a suspect replica must be withheld. With `may_join_as_before`, the previous epoch of this broker may still be added
    /// to the ISR.
    pub(in crate::topics) fn must_withhold(&self, topic: &TopicImage, index: usize, may_join_as_before: bool) -> bool {
        let (node, partition) = (self.node_id, &topic.partitions[index]);
        let is_replicated = partition.replicas.len() > 1 && partition.replicas.contains(&node);
        is_counted_on(partition, node) || (is_replicated && may_join_as_before) || self.awaits_disk(topic, index)
    }

    /// Whether this broker has the only eligible replica, and only an outdated log of it.
    pub(super) fn awaits_disk(&self, topic: &TopicImage, index: usize) -> bool {
        let partition = &topic.partitions[index];
        partition.isr.iter().chain(partition.elr()).eq([&self.node_id])
            && self.verdicts.copies.lock().outdated.contains(&(topic.id, index as i32))
    }

    /// Whether that is so for any partition.
    pub(super) fn awaits_any_disk(&self) -> bool {
        let registry = self.registry.load();
        let mut topics = registry.withholding().filter_map(|id| registry.topic_by_id(id));
        topics.any(|topic| topic.replicas.withheld().any(|(index, _)| self.awaits_disk(&topic.image, index)))
    }

    /// Whether a log that was not found is known to have existed. Otherwise a crash or a restore may have come before its creation.
    pub(super) fn has_lost_log(&self, topic: &str, partition: i32) -> bool {
        self.dirs.iter().any(|handle| handle.dir().has_lost_log(topic, partition))
    }

    pub(super) fn report_losses(&self, partitions: Vec<PossibleLoss>) {
        self.verdicts.loss_report.add(&self.dirs, partitions, self.clock.now_ms());
    }

    /// Logs the suspect replicas of this startup.
    pub(super) fn log_suspects(&self) {
        let registry = self.registry.load();
        for topic in registry.withholding().filter_map(|id| registry.topic_by_id(id)) {
            let withheld =
                |has_log| topic.replicas.withheld().filter(move |it| it.1 == has_log).map(|(index, _)| index);
            let missing = Vec::from_iter(withheld(false));
            let (outdated, incomplete): (Vec<usize>, Vec<usize>) =
                withheld(true).partition(|index| self.awaits_disk(&topic.image, *index));
            if !outdated.is_empty() {
                tracing::error!(
                    topic = %topic.name(), partitions = ?outdated, absent = %self.absent_dirs(&registry.image).join(", "),
                    "these partitions are offline, because an absent log directory may have newer logs; mount or repair it, or repeat \
                     a copy by hand, and restart the broker. If it is lost, create the file accept-outdated-logs in the log directory of the older \
                     logs and restart; then run `jackdaw topic elect --unclean` for partitions with other replicas"
                );
            }
            if missing.is_empty() && incomplete.is_empty() {
                continue;
            }
            tracing::warn!(
                topic = %topic.name(), ?missing, ?incomplete,
                "the logs of these partitions are missing or may have lost records; they stay offline on this broker until \
                 the controller has removed it from their ISR and ELR"
            );
        }
    }

    /// Lets the `dir`-th directory forget its suspect logs.
    pub(in crate::topics) fn clear_suspects(&self, dir: usize) {
        let dir = self.dirs[dir].dir();
        if let Err(error) = dir.clear_suspects() {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot remove the list of suspect logs");
        }
    }
}

/// Forgets the suspect replicas that have rejoined the ISR, and reports those whose partitions have no replica left that is eligible
/// or may become so.
pub(super) fn update(hosting: &Arc<Hosting>, image: &Image, is_registered: bool) {
    let (node, mut losses) = (hosting.node_id, Vec::new());
    // Until then, the ISR may be from before the report.
    let is_unfenced = is_registered && image.is_active(node);
    hosting.verdicts.suspects.lock().retain(|(id, index)| {
        let Some(topic) = image.topic_by_id(*id) else { return false };
        let Some(partition) = topic.partitions.get(*index as usize) else { return false };
        let is_awaited = |replica: &i32| may_have_more(partition, *replica);
        if partition.isr.is_empty() && partition.elr().is_empty() && !partition.replicas.iter().any(is_awaited) {
            // The report needs the end offset of its log.
            if hosting.registry.load().topic_by_id(*id).is_some_and(|it| it.is_creating(*index as usize)) {
                return true;
            }
            let end = hosting.open_log((*id, *index)).map_or(0, |log| log.log_end_offset());
            losses.push((format!("{}-{index}", topic.name), end));
            return false;
        }
        partition.replicas.contains(&node) && !(is_unfenced && partition.isr.contains(&node))
    });
    if !losses.is_empty() {
        // Not awaited, because a disk may hang.
        let hosting = hosting.clone();
        drop(spawn::blocking(move || hosting.report_losses(losses)));
    }
}

#[cfg(test)]
mod tests;
