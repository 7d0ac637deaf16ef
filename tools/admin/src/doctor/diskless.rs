//! The findings for diskless topics that are replicated directly, and for shared objects that are not deleted.

use indicatif::HumanBytes;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::tiering::{CHECK_STORE, SHOW_LOG};

/// A failure alone may be over, and a few direct bytes follow every election, so the finding needs both, or suspended uploads.
pub(super) fn fallback(facts: &Facts) -> Option<Finding> {
    let is_suspended = facts.tiering.reports.values().any(|it| it.is_suspended && it.diskless_error.is_some());
    let cause = facts.tiering.fallback_cause().filter(|_| is_suspended || facts.fallback_rate > 0)?;
    let finding = Finding::new(Severity::Warning, "diskless-fallback", "diskless topics are replicated directly")
        .with_evidence(match facts.fallback_rate {
            0 => format!("uploads are suspended until a probe succeeds after a write; {cause}"),
            rate => format!("leaders send {}/s to their followers; {cause}", HumanBytes(rate)),
        })
        .with_consequence("No record is at risk, but the traffic between racks is that of classic topics.")
        .with_fix(CHECK_STORE)
        .with_command(SHOW_LOG);
    Some(finding)
}

pub(super) fn defaults(facts: &Facts) -> Option<Finding> {
    let with = |value| facts.tiering.reports.iter().find(|(_, it)| it.diskless_default == value).map(|(id, _)| id);
    let (enabled, disabled) = with(1).zip(with(0))?;
    let finding =
        Finding::new(Severity::Warning, "diskless-defaults-differ", "log.diskless.enable differs between brokers")
            .with_evidence(format!("it is true on broker {enabled}, and false on broker {disabled}"))
            .with_consequence(
                "Between these brokers, topics without their own diskless.enable are replicated directly.",
            )
            .with_fix("Give all brokers the same value.")
            .with_command(format!("jackdaw config get --broker {disabled} log.diskless.enable"));
    Some(finding)
}

pub(super) fn deletion(facts: &Facts) -> Option<Finding> {
    let (broker, error) = facts.tiering.reports.iter().find_map(|(id, it)| Some((id, it.sweep_error.as_deref()?)))?;
    let summary = "the objects of diskless topics are not deleted";
    let finding = Finding::new(Severity::Warning, "diskless-deletion-failing", summary)
        .with_evidence(format!("broker {broker}: {error}"))
        .with_consequence("The bucket grows with every write to these topics, and keeps records that were deleted.")
        .with_fix("Check the object store, and that the controllers have its settings and may list and delete objects.")
        .with_command(SHOW_LOG);
    Some(finding)
}
