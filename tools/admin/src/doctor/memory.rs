//! Checks that a broker's memory budgets fit into its container or machine, and that none is nearly full.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use indicatif::HumanBytes;
use jackdaw_protocol::budget_report::BudgetReport;

use super::facts::{BUDGETS, Facts};
use super::finding::{Finding, Severity};
use crate::status::Node;

/// What `queued.max.request.bytes=-1` and 0 stand for.
const BUILT_IN_REQUEST_BYTES: u64 = 512 << 20;

pub(super) fn budgets(facts: &Facts) -> Vec<Finding> {
    // All brokers have the same metadata, and similar groups, so each budget gets one finding.
    let mut full = BTreeMap::<_, Vec<_>>::new();
    for (id, report) in &facts.self_reports {
        for budget in &report.full_budgets {
            full.entry((&budget.setting, &budget.contents)).or_default().push((*id, budget));
        }
    }
    let excesses = facts.status.nodes.iter().filter_map(|node| excess(facts, node));
    excesses.chain(full.values().filter_map(|reports| nearly_full(reports))).collect()
}

/// `reports` are those of one budget, by broker.
fn nearly_full(reports: &[(i32, &BudgetReport)]) -> Option<Finding> {
    let (id, BudgetReport { setting, contents, used_percent, holders }) =
        reports.iter().max_by_key(|(_, budget)| budget.used_percent)?;
    let remedy = match setting.as_str() {
        "group.state.max.bytes" => {
            "Delete unused groups, give each application a fixed group.id, or lower offsets.retention.minutes"
        }
        "transaction.state.max.bytes" => "Reuse transactional ids, or lower transactional.id.expiration.ms",
        "producer.state.max.bytes" => "Reuse producers",
        _ => "Delete those that are unused",
    };
    let brokers = Vec::from_iter(reports.iter().map(|(id, _)| id.to_string())).join(", ");
    let holders = if holders.is_empty() { String::new() } else { format!("; on broker {id}, {holders}") };
    let summary = format!("{contents} use {used_percent} % of their budget on broker {id}");
    let finding = Finding::new(Severity::Warning, "budget-nearly-full", summary)
        .with_evidence(format!("{setting} is nearly reached on these brokers: {brokers}{holders}"))
        .with_consequence("From about 88 % on, the brokers may reject new ones.")
        .with_fix(format!("{remedy}. Otherwise raise {setting}, which needs no restart."));
    Some(finding)
}

fn excess(facts: &Facts, node: &Node) -> Option<Finding> {
    let (id, memory, values) = (node.id, node.stats.as_ref()?.total_memory_bytes?, facts.budgets.get(&node.id)?);
    let most = |&(name, times): &(&'static str, u64)| {
        let bytes = u64::try_from(values.number(name)?).ok();
        let bytes = bytes.filter(|bytes| *bytes > 0 || name != "queued.max.request.bytes");
        Some((name, bytes.unwrap_or(BUILT_IN_REQUEST_BYTES).saturating_mul(times)))
    };
    let in_use = BUDGETS.iter().filter(|(name, _)| facts.tiering.has_store || !name.starts_with("remote."));
    let mut budgets: Vec<_> = in_use.filter_map(most).collect();
    let sum = budgets.iter().map(|(_, bytes)| *bytes).fold(0, u64::saturating_add);
    if sum <= memory {
        return None;
    }
    budgets.sort_by_key(|(_, bytes)| Reverse(*bytes));
    budgets.truncate(3);
    let names: Vec<_> = budgets.iter().map(|(name, _)| *name).collect();
    let largest: Vec<_> = budgets.iter().map(|(name, bytes)| format!("{name} allows {}", HumanBytes(*bytes))).collect();
    let finding =
        Finding::new(Severity::Warning, "memory-budgets", format!("the budgets of broker {id} exceed its memory"))
            .with_evidence(format!(
                "they add up to {} of {}: {}",
                HumanBytes(sum),
                HumanBytes(memory),
                largest.join(", ")
            ))
            .with_consequence("If clients fill them, the kernel kills the broker before it rejects any request.")
            .with_fix("Lower these settings or node.memory.bytes, or give the broker more memory.")
            .with_command(format!("jackdaw config get {} --broker {id}", names.join(" ")));
    Some(finding)
}
