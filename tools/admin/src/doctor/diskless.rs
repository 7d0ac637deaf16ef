//! The findings for diskless topics that are replicated directly, and for shared objects that are not deleted.

use indicatif::HumanBytes;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::tiering::{CHECK_STORE, SHOW_LOG};

/// A failure alone may be over, and a few direct bytes follow every election, so the finding needs both.
pub(super) fn fallback(facts: &Facts) -> Option<Finding> {
    let cause = facts.tiering.fallback_cause().filter(|_| facts.fallback_rate > 0)?;
    let finding = Finding::new(Severity::Warning, "diskless-fallback", "diskless topics are replicated directly")
        .with_evidence(format!("leaders send {}/s to their followers; {cause}", HumanBytes(facts.fallback_rate)))
        .with_consequence("No record is at risk, but the traffic between racks is that of classic topics.")
        .with_fix(CHECK_STORE)
        .with_command(SHOW_LOG);
    Some(finding)
}

pub(super) fn deletion(facts: &Facts) -> Option<Finding> {
    let (broker, error) = facts.tiering.reports.iter().find_map(|(id, it)| Some((id, it.sweep_error.as_deref()?)))?;
    let summary = "the objects of diskless topics are not deleted";
    let finding = Finding::new(Severity::Warning, "diskless-deletion-failing", summary)
        .with_evidence(format!("broker {broker}: {error}"))
        .with_consequence("The bucket grows with every write to these topics, and keeps records that were deleted.")
        .with_fix("Check the object store, and that the controllers may list and delete objects.")
        .with_command(SHOW_LOG);
    Some(finding)
}
