//! The checks for a default of backups that has no effect, and for partitions that await the download of a backup.

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::tiering::{CHECK_STORE, SHOW_LOG};

const DEFAULT: &str = "log.remote.backup.enable";

pub(super) fn defaults(facts: &Facts) -> Option<Finding> {
    let with = |value| facts.tiering.reports.iter().find(|(_, it)| it.backup_default == value).map(|(id, _)| id);
    let enabled = with(1)?;
    let finding = if facts.tiering.has_store {
        let disabled = with(0)?;
        Finding::new(Severity::Warning, "backup-defaults-differ", format!("{DEFAULT} differs between brokers"))
            .with_evidence(format!("it is true on broker {enabled}, and false on broker {disabled}"))
            .with_consequence(format!("A topic may get no backup while broker {disabled} leads it."))
            .with_fix("Give all brokers the same value.")
            .with_command(format!("jackdaw config set --all-brokers {DEFAULT}=true"))
    } else {
        Finding::new(Severity::Warning, "backup-without-store", "backups are enabled without an object store")
            .with_evidence(format!("broker {enabled} has {DEFAULT}=true, but lacks remote.log.storage.url"))
            .with_consequence("No topic is backed up.")
            .with_fix("Set remote.log.storage.url on every node, and restart them.")
            .with_command(format!("jackdaw config get --broker {enabled} remote.log.storage.url"))
    };
    Some(finding)
}

pub(super) fn downloads(facts: &Facts) -> Option<Finding> {
    let names = facts.tiering.downloading()?;
    let finding = match facts.tiering.download_error() {
        Some(error) => Finding::new(Severity::Critical, "backup-download-failing", "the download of a backup fails")
            .with_evidence(error)
            .with_fix(format!("{CHECK_STORE} For a lost object, see docs/topic-backups.md#after-a-restore."))
            .with_command(SHOW_LOG),
        None => Finding::new(Severity::Warning, "backup-downloading", "backups are being downloaded")
            .with_evidence("the new leaders lack records that the backups have")
            .with_fix("Wait for the downloads.")
            .with_command("jackdaw doctor"),
    };
    Some(
        finding
            .with_consequence(format!("These partitions are offline, and their followers cannot catch up: {names}.")),
    )
}
