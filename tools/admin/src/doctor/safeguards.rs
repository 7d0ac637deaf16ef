//! The checks for what a restore or a recovery can leave behind: paused deletions, and ACLs without an authorizer.

use jackdaw_client::human;

use super::facts::Facts;
use super::finding::{Finding, Severity};

pub(super) fn deletion_hold(facts: &Facts) -> Vec<Finding> {
    let holds = facts.status.nodes.iter().filter_map(|node| node.stats.as_ref()?.deletion_hold_until_ms);
    let Some(until_ms) = holds.max().filter(|_| !facts.status.drill) else { return Vec::new() };
    let end = if until_ms < 0 { "a day after the first checkpoint".to_owned() } else { human::time_text(until_ms) };
    let finding = Finding::new(Severity::Warning, "deletions-held", "a restore or a recovery awaits confirmation")
        .with_evidence(format!("log.deletion.hold.until.ms pauses deletions until {end}"))
        .with_consequence(
            "Until then the disks and the bucket grow. Afterwards retention applies, even if it is wrong.",
        )
        .with_fix("Check the topics and their retention, and then confirm.")
        .with_command("jackdaw cluster confirm-restore");
    vec![finding]
}

pub(super) fn acl_enforcement(facts: &Facts) -> Vec<Finding> {
    let open = facts.status.nodes.iter().filter_map(|node| Some((node.id, node.stats.as_ref()?.unenforced_acls?)));
    let finding = |(id, acls): (i32, i64)| {
        Finding::new(
            Severity::Critical,
            "acls-not-enforced",
            format!("broker {id} does not enforce the cluster's ACLs"),
        )
        .with_evidence(format!("it has no authorizer; ACLs in the metadata: {acls}"))
        .with_consequence("Every client that can connect to it may read, write and delete all topics.")
        .with_fix(
            "Set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer and super.users, and \
                 restart it. If the cluster is meant to be open, remove the ACLs while it has an authorizer.",
        )
    };
    open.map(finding).collect()
}

/// Only advice, so that the exit code shows whether the drill has succeeded.
pub(super) fn drill(facts: &Facts) -> Option<Finding> {
    let finding = Finding::new(Severity::Advice, "restore-drill", "this cluster is a restore drill")
        .with_evidence("`jackdaw cluster restore --drill` has created it")
        .with_consequence(
            "It only reads the bucket, and backs up nothing. Tiered records become unreadable when the bucket's owner \
             deletes their objects.",
        )
        .with_fix("Keep production's clients away from it. Afterwards, stop its nodes and delete their directories.");
    facts.status.drill.then_some(finding)
}

pub(super) fn conditional_writes(facts: &Facts) -> Option<Finding> {
    let node = facts.status.nodes.iter().find(|it| it.stats.as_ref().is_some_and(|it| it.store_ignores_conditions))?;
    let finding =
        Finding::new(Severity::Advice, "store-ignores-conditions", "the object store ignores conditional writes")
            .with_evidence(format!("broker {} has replaced an object despite If-None-Match", node.id))
            .with_consequence("Two clusters that claim the bucket at the same time can both write it for a while.")
            .with_fix("Never start two restores, or two copies of this cluster, at once; or use another store.");
    Some(finding)
}
