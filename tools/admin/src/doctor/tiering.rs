//! The check for an object store that is fenced, unreachable, or behind the logs.

use std::collections::BTreeMap;

use jackdaw_client::{escape, human, pattern};
use jackdaw_protocol::store_report::{LOSES_EVERYTHING, TopicReport};

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::groups::CONSUMER_OFFSETS;
use crate::tiering::{TieredTopic, Tiering};

/// The lag from which uploads are reported, as in the alert `JackdawTieredUploadsLagging`.
const MAX_LAG_SECONDS: f64 = 900.0;
/// An upload that has failed for a shorter time may succeed when it is retried.
const MAX_FAILING_SECONDS: f64 = 60.0;
const DISK_FILLS: &str = "Segments that are not uploaded are never deleted, so the disks fill up. A restore from the \
                          bucket would lack their records.";
pub(super) const CHECK_STORE: &str =
    "Check the object store, the network, and the credentials and permissions of the nodes.";
const ADD_STORE: &str = "Give it the same remote.log.storage settings as the other nodes, and restart it.";
const REPLACE_LOG: &str =
    "Make another replica the leader, or repair the file as damage-report.txt in the log directory describes.";
pub(super) const SHOW_LOG: &str = "sudo journalctl -u jackdaw -p warning -n 50";

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let tiering = &facts.tiering;
    // Each of these explains the later ones.
    let found = fenced(tiering).or_else(|| without_store(tiering)).or_else(|| failing(tiering));
    match found {
        Some(finding) => vec![finding],
        None => [
            lagging(tiering),
            partial_store(tiering),
            backups(tiering).or_else(|| restore_point(tiering)),
            checkpoint(tiering).or_else(|| store(tiering)),
        ]
        .into_iter()
        .flatten()
        .collect(),
    }
}

/// The first of the topics that fulfil a condition, and the names of all.
fn topics(tiering: &Tiering, condition: impl Fn(&TieredTopic) -> bool) -> Option<(&str, &TieredTopic, String)> {
    let found: Vec<_> = tiering.topics.iter().filter(|(_, topic)| condition(topic)).collect();
    let names: Vec<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
    found.first().map(|&(name, topic)| (name.as_str(), topic, pattern::some(&names)))
}

fn lags(topic: &TieredTopic, limit_seconds: f64) -> bool {
    topic.most_lagging().is_some_and(|(_, lag)| lag > limit_seconds)
}

fn describe(topic: &str) -> String {
    format!("jackdaw topic describe {}", escape::last_argument(topic))
}

fn fenced(tiering: &Tiering) -> Option<Finding> {
    let finding = Finding::new(Severity::Critical, "tiering-fenced", "this cluster is fenced from the object store")
        .with_evidence(tiering.checkpoint_error.as_deref().unwrap_or("the active controller's log has the reason"))
        .with_consequence(format!("This cluster uploads nothing. {DISK_FILLS}"))
        .with_fix(
            "The cause is a restored cluster, a started backup, a wrong URL, a lost mount or a recovered quorum. See \
             docs/restore.md#fencing for the fix of each.",
        )
        .with_command(SHOW_LOG);
    tiering.fenced.then_some(finding)
}

fn without_store(tiering: &Tiering) -> Option<Finding> {
    let (broker, topic) = tiering.without_store.first().zip(tiering.topics.keys().next())?;
    let finding =
        Finding::new(Severity::Critical, "tiering-without-store", format!("broker {broker} has no object store"))
            .with_evidence(format!("it lacks remote.log.storage.url, and {topic} is tiered"))
            .with_consequence("It can neither upload nor read the tiered records of the partitions that it leads.")
            .with_fix(ADD_STORE)
            .with_command(describe(topic));
    Some(finding)
}

/// Without tiered topics, that broker can still serve all records.
fn partial_store(tiering: &Tiering) -> Option<Finding> {
    let broker = tiering.without_store.first().filter(|_| tiering.has_store)?;
    let finding =
        Finding::new(Severity::Warning, "tiering-without-store", format!("broker {broker} has no object store"))
            .with_evidence("it lacks remote.log.storage.url, which other brokers have")
            .with_consequence("It uploads no backups and no group offsets, and it ignores diskless.enable.")
            .with_fix(ADD_STORE)
            .with_command(SHOW_LOG);
    Some(finding)
}

fn failing(tiering: &Tiering) -> Option<Finding> {
    let (name, topic, names) = topics(tiering, |it| it.first_error().is_some() && lags(it, MAX_FAILING_SECONDS))?;
    let (partition, error) = topic.first_error()?;
    let finding = Finding::new(Severity::Critical, "tiering-uploads-failing", format!("uploads of {names} fail"))
        .with_evidence(format!("{name}-{partition}: {error}"))
        .with_consequence(DISK_FILLS)
        .with_fix(if error.contains("local log is corrupt") { REPLACE_LOG } else { CHECK_STORE })
        .with_command(describe(name));
    Some(finding)
}

fn lagging(tiering: &Tiering) -> Option<Finding> {
    let (name, topic, names) = topics(tiering, |topic| lags(topic, MAX_LAG_SECONDS))?;
    let (partition, lag) = topic.most_lagging()?;
    let waited = human::duration((lag * 1000.0) as i64);
    let finding = Finding::new(Severity::Warning, "tiering-uploads-lagging", format!("uploads of {names} lag"))
        .with_evidence(format!("a segment of {name}-{partition} has waited {waited} for its upload"))
        .with_consequence(DISK_FILLS)
        .with_fix(
            "Unless the topic is still uploading its existing records, raise \
             remote.log.manager.copy.max.bytes.per.second, or check the network to the object store.",
        )
        .with_command(describe(name));
    Some(finding)
}

/// The topics that would lose more than their backups allow, with that loss. To leave a topic uncovered is a valid choice.
fn overdue(tiering: &Tiering) -> BTreeMap<&str, i64> {
    let overdue_ms = |topic: &TopicReport| {
        // A first backup may take long. If it fails, `checkpoint` reports that.
        let loss_ms = topic.partitions.iter().map(|it| it.loss_ms).filter(|ms| *ms != LOSES_EVERYTHING).max()?;
        (loss_ms.saturating_sub(topic.backup_target_ms) as f64 > MAX_LAG_SECONDS * 1000.0).then_some(loss_ms)
    };
    let topics = tiering.reports.values().flat_map(|report| &report.topics).filter(|it| it.backup_target_ms >= 0);
    topics.filter_map(|topic| Some((topic.name.as_str(), overdue_ms(topic)?))).collect()
}

fn restore_point(tiering: &Tiering) -> Option<Finding> {
    let loss_ms = overdue(tiering).remove(CONSUMER_OFFSETS)?;
    let finding = Finding::new(Severity::Warning, "restore-point-overdue", "the restore point is overdue")
        .with_evidence(format!("a restore would lose the last {} of the groups' commits", human::duration(loss_ms)))
        .with_consequence("After a restore from the bucket, all groups would process those records again.")
        .with_fix(
            "It waits for the tiered or backed-up topic that would lose the most, and for offline partitions. Check that \
             topic's remote.upload.max.age.ms and its open transactions.",
        )
        .with_command(describe(CONSUMER_OFFSETS));
    Some(finding)
}

fn backups(tiering: &Tiering) -> Option<Finding> {
    let mut overdue = overdue(tiering);
    overdue.remove(CONSUMER_OFFSETS);
    let ((name, loss_ms), names) = (overdue.first_key_value()?, overdue.keys().copied().collect::<Vec<_>>());
    let summary = format!("backups of {} are overdue", pattern::some(&names));
    let finding = Finding::new(Severity::Warning, "backup-overdue", summary)
        .with_evidence(format!("the bucket lacks the last {} of {name}", human::duration(*loss_ms)))
        .with_consequence("A restore from the bucket would lose more than remote.backup.interval.ms allows.")
        .with_fix(format!("{CHECK_STORE} An open transaction and the copy quota also delay a backup."))
        .with_command(describe(name));
    Some(finding)
}

fn checkpoint(tiering: &Tiering) -> Option<Finding> {
    let error = tiering.checkpoint_error.as_ref()?;
    // A failing download has its own finding.
    let mut downloads =
        tiering.reports.values().flat_map(|it| &it.topics).filter_map(|it| it.download_error.as_deref());
    if downloads.any(|download| error.ends_with(download)) {
        return None;
    }
    let summary =
        "a check of the owner, a checkpoint, a backup, an upload of group offsets or a sweep of the object store fails";
    let finding = Finding::new(Severity::Warning, "tiering-checkpoint-failing", summary)
        .with_evidence(error)
        .with_consequence(
            "A node that cannot confirm the owner uploads nothing. After a failed upload, a restore has outdated data. \
             After a failed sweep, unused objects remain.",
        )
        .with_fix(CHECK_STORE)
        .with_command(SHOW_LOG);
    Some(finding)
}

fn store(tiering: &Tiering) -> Option<Finding> {
    let (broker, error) = tiering.store_errors.first_key_value()?;
    let summary = format!("the last request of broker {broker} to the object store failed");
    let finding = Finding::new(Severity::Warning, "tiering-store-failing", summary)
        .with_evidence(error)
        .with_consequence("While requests fail, consumers of tiered records wait, and uploads are delayed.")
        .with_fix(CHECK_STORE)
        .with_command(SHOW_LOG);
    Some(finding)
}
