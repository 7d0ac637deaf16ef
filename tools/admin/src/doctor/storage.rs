//! Checks of disks: absent, failed, corrupt, nearly full, or too small for the retention settings.

use indicatif::HumanBytes;
use jackdaw_client::{escape, human};

use super::facts::{Facts, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES};
use super::finding::{Finding, Severity};
use crate::disks::Disk;

/// A disk is nearly full from this share on, unless it has plenty of space left.
const NEARLY_FULL: f64 = 0.9;
/// Plenty is at least this, and at least the size of the logs on the disk.
const PLENTY_BYTES: u64 = 5 << 30;
/// Deleted topics that take less than this part of a disk are not worth a purge.
const PURGE_WORTH_ONE_IN: u64 = 1000;
/// How far ahead the growth of a topic without a time limit is projected.
const HORIZON_SECONDS: f64 = 7.0 * 24.0 * 3600.0;
const WHEN_FULL: &str = "When it is full, the broker cannot append to the partitions on it.";

fn all_disks(facts: &Facts) -> impl Iterator<Item = (i32, &Disk)> {
    facts.status.nodes.iter().flat_map(|node| node.disks.iter().flatten().map(|disk| (node.id, disk)))
}

/// The command that limits a topic's local logs. A tiered topic keeps its remote records.
fn limit_size(facts: &Facts, topic: &str, bytes: u64) -> String {
    let key = facts.local_key(topic, RETENTION_BYTES);
    format!("jackdaw topic alter --config {key}={bytes} {}", escape::last_argument(topic))
}

pub(super) fn disks(facts: &Facts) -> Vec<Finding> {
    let absent_dirs =
        facts.status.nodes.iter().filter_map(|it| Some((it.id, it.stats.as_ref()?.absent_dirs.as_ref()?)));
    let corrupt_partitions =
        facts.status.nodes.iter().filter_map(|it| Some((it.id, it.stats.as_ref()?.corrupt_partitions?)));
    all_disks(facts)
        .filter_map(|(id, disk)| offline(facts, id, disk).or_else(|| nearly_full(facts, id, disk)))
        .chain(absent_dirs.map(|(id, dirs)| absent(facts, id, dirs)))
        .chain(corrupt_partitions.map(|(id, partitions)| corrupt(facts, id, partitions)))
        .collect()
}

fn absent(facts: &Facts, id: i32, dirs: &str) -> Finding {
    let summary = format!("broker {id} has started without a log directory that partitions need");
    Finding::new(Severity::Critical, "absent-log-directory", summary)
        .with_evidence(format!("absent: {dirs}; a directory's meta.properties has its id"))
        .with_consequence("Partitions whose only eligible replica is on that disk stay offline.")
        .with_fix(
            "Mount or repair the disk, and restart the broker. If it is mounted already, it may hide a directory under its \
             mount point that the broker has used meanwhile. \"Several disks\" in docs/durability.md has the steps for that \
             case and for a lost disk. An unclean election loses the records that no other replica has.",
        )
        .with_optional_command(facts.restart_command(id))
}

fn corrupt(facts: &Facts, id: i32, partitions: i64) -> Finding {
    let dirs = Vec::from_iter(all_disks(facts).filter(|it| it.0 == id).map(|(_, it)| escape::shell_word(&it.path)));
    let counted = if partitions == 1 { "1 partition".to_owned() } else { format!("{partitions} partitions") };
    Finding::new(Severity::Critical, "corrupt-log", format!("broker {id} has corrupt records in {counted}"))
        .with_evidence("the file damage-report.txt in the broker's log directories lists the files and offsets")
        .with_consequence("Fetches of those offsets from this broker fail, and a quarantined partition rejects writes.")
        .with_fix(
            "Check the disk, and follow \"Repair a corrupt partition\" in docs/troubleshooting.md. On the broker's \
             host, this command finds all corrupt files.",
        )
        .with_optional_command((!dirs.is_empty()).then(|| format!("jackdaw log verify {}", dirs.join(" "))))
}

fn offline(facts: &Facts, id: i32, disk: &Disk) -> Option<Finding> {
    let error = disk.error.as_ref().filter(|_| disk.offline)?;
    let summary = format!("log directory {} of broker {id} is offline", disk.path);
    let finding = Finding::new(Severity::Critical, "offline-log-directory", summary)
        .with_evidence(format!("the broker reports {error} for it"))
        .with_consequence("Its replicas are offline, and so are the partitions that have no other.")
        .with_fix("Find the I/O error in the broker's log, repair or replace the disk, and restart the broker.")
        .with_optional_command(facts.restart_command(id));
    Some(finding)
}

/// A `retention.bytes` that frees space in logs of this size. Retention deletes a segment only if the later ones hold
/// at least that much, so a log of one segment has none.
fn smaller_limit(facts: &Facts, topic: &str, size: u64) -> Option<u64> {
    let config = |key| u64::try_from(facts.local_limit(topic, key)?).ok();
    let after_first_segment = size.checked_sub(config(SEGMENT_BYTES)?).filter(|_| facts.may_shrink(topic))?;
    Some(after_first_segment.min(size.min(config(RETENTION_BYTES).unwrap_or(size)) / 2))
}

fn nearly_full(facts: &Facts, id: i32, disk: &Disk) -> Option<Finding> {
    let (share, total, usable, logs) = (disk.used_share()?, disk.total_bytes?, disk.usable_bytes?, disk.log_bytes?);
    if share < NEARLY_FULL || usable >= PLENTY_BYTES.max(logs) {
        return None;
    }
    let summary = format!("the disk of {} on broker {id} is nearly full", disk.path);
    let deleted = disk.deleted_topic_bytes.unwrap_or(0);
    let of_deleted =
        if deleted > 0 { format!("deleted topics take {}, and ", HumanBytes(deleted)) } else { String::new() };
    let finding = Finding::new(Severity::Critical, "disk-nearly-full", summary)
        .with_evidence(format!(
            "{:.0}% of {} is used and {} is left; {of_deleted}the logs take {}",
            share * 100.0,
            HumanBytes(total),
            HumanBytes(usable),
            HumanBytes(logs)
        ))
        .with_consequence(WHEN_FULL);
    if deleted > total / PURGE_WORTH_ONE_IN {
        let fix = "First erase the deleted topics that you will not undelete, with `jackdaw topic purge`. If that is not \
                   enough, enlarge the disk or run the doctor again. This command lists them with their sizes.";
        return Some(finding.with_fix(fix).with_command("jackdaw topic list --deleted"));
    }
    let shrinkable = disk.logs.iter().filter_map(|(topic, logs)| {
        let bytes = logs.values().copied().fold(0, u64::saturating_add);
        Some((bytes, topic, smaller_limit(facts, topic, bytes.checked_div(logs.len() as u64)?)?))
    });
    Some(match shrinkable.max() {
        Some((bytes, topic, limit)) if bytes >= total / 20 => finding
            .with_fix(format!(
                "Enlarge the disk, or shrink {topic} ({}). The command deletes its oldest segments.",
                HumanBytes(bytes)
            ))
            .with_command(limit_size(facts, topic, limit)),
        _ => finding
            .with_fix("Enlarge the disk, or remove other files from it. On the broker's host, this lists the largest.")
            .with_command(format!(
                "sudo du -ahx -d 2 \"$(stat -c %m -- {})\" | sort -h | tail",
                escape::shell_word(&disk.path)
            )),
    })
}

/// The growth that a topic's logs on one disk have before them.
#[derive(Default)]
struct Growth<'a> {
    topic: &'a str,
    bytes: f64,
    bytes_per_second: f64,
    /// The number of growing logs, and their size today.
    logs: u64,
    size: u64,
}

fn growth<'a>(facts: &Facts, disk: &'a Disk) -> Vec<Growth<'a>> {
    let mut all = Vec::new();
    for (topic, logs) in &disk.logs {
        let limit = |key| facts.local_limit(topic, key).filter(|limit| *limit >= 0).map(|limit| limit as f64);
        let mut growth = Growth { topic, ..Growth::default() };
        for (&index, &size) in logs {
            let Some(&rate) = facts.growth.get(&(topic.clone(), index)) else { continue };
            let by_time = limit(RETENTION_MS).map_or(size as f64 + rate * HORIZON_SECONDS, |ms| rate * ms / 1000.0);
            let more = by_time.min(limit(RETENTION_BYTES).unwrap_or(f64::MAX)) - size as f64;
            if more > 0.0 {
                growth.bytes += more;
                growth.bytes_per_second += rate;
                growth.logs += 1;
                growth.size = growth.size.saturating_add(size);
            }
        }
        all.extend((growth.logs > 0).then_some(growth));
    }
    all
}

pub(super) fn retention(facts: &Facts) -> Vec<Finding> {
    let finding = |(id, disk): (i32, &Disk)| {
        // Deleted topics are evicted as the logs grow.
        let usable = disk.usable_bytes?.saturating_add(disk.deleted_topic_bytes.unwrap_or(0));
        let growing = growth(facts, disk);
        let bytes: f64 = growing.iter().map(|it| it.bytes).sum();
        let largest = growing
            .iter()
            .filter(|it| facts.may_shrink(it.topic))
            .max_by(|one, other| one.bytes.total_cmp(&other.bytes));
        let largest = largest.filter(|_| bytes > usable as f64)?;
        let rate: f64 = growing.iter().map(|it| it.bytes_per_second).sum();
        // Its share of half of the free space.
        let allowed = largest.size as f64 + usable as f64 / 2.0 * largest.bytes / bytes;
        let summary = format!("the disk of {} on broker {id} is too small for the retention settings", disk.path);
        let finding = Finding::new(Severity::Warning, "retention-exceeds-disk", summary)
            .with_evidence(format!(
                "at the last hour's {}/s, the logs will grow by {} before retention limits them, and {} is left",
                HumanBytes(rate as u64),
                HumanBytes(bytes as u64),
                HumanBytes(usable)
            ))
            .with_consequence(format!(
                "The disk may fill in {}. {WHEN_FULL}",
                human::duration((usable as f64 / rate * 1000.0) as i64)
            ))
            .with_fix(format!("Enlarge the disk, or limit the size of {}, which grows the most.", largest.topic))
            .with_command(limit_size(facts, largest.topic, allowed as u64 / largest.logs));
        Some(finding)
    };
    all_disks(facts).filter_map(finding).collect()
}
