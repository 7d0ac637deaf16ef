//! How full each budget for the state that clients create is, for the metrics and the doctor.
//!
//! The budgets of requests and responses are not here: they only delay clients, and are full in any burst.

use jackdaw_broker_core::budget::{Budget, Part};
use jackdaw_broker_core::metadata::growth::{SharedLimit, usage_by_type};
use jackdaw_protocol::budget_report::BudgetReport;

use crate::broker::Broker;

/// From this share on, a budget is reported, also by `JackdawBudgetNearlyFull`. Rejections begin at seven eighths or later.
pub(crate) const NEARLY_FULL: f64 = 0.8;

/// One part of a budget.
pub(crate) struct BudgetUsage {
    pub(crate) setting: &'static str,
    pub(crate) contents: &'static str,
    pub(crate) ratio: f64,
    /// Names the largest holders. It may visit all of them.
    holders: fn(&Broker) -> String,
}

/// The usage of all budgets. It reads only counters.
pub(crate) fn usage(broker: &Broker) -> Vec<BudgetUsage> {
    let (image, config, groups) = (broker.topics.image(), broker.config(), broker.groups.budget());
    let mut all = Vec::new();
    let mut add = |setting, contents, (used, limit): (usize, usize), holders| {
        all.push(BudgetUsage { setting, contents, ratio: used as f64 / limit.max(1) as f64, holders });
    };
    let of = |budget: &Budget, part: Part| (part.of(budget.usage()), part.of(budget.capacities()));
    let unknown: fn(&Broker) -> String = |_| String::new();
    add("max.partitions.per.broker", "partitions", SharedLimit::Partitions.usage(&image, &config.memory), unknown);
    for (contents, bytes) in usage_by_type(&image) {
        add("metadata.max.bytes.per.type", contents, (bytes, config.memory.metadata_bytes_per_type), unknown);
    }
    let setting = "group.state.max.bytes";
    add(setting, "groups and offsets", of(&groups, Part::Stored), |it| it.groups.holders(Part::Stored));
    add(setting, "group members", of(&groups, Part::Active), |it| it.groups.holders(Part::Active));
    let (setting, budget) = ("transaction.state.max.bytes", transactions(broker));
    add(setting, "transactional ids", of(budget, Part::Stored), |it| transactions(it).holders_of(Part::Stored));
    add(setting, "open transactions", of(budget, Part::Active), |it| transactions(it).holders_of(Part::Active));
    add("producer.state.max.bytes", "active producers", broker.new_producers.usage(), |it| {
        format!("largest principals in producers: {}", it.new_producers.largest())
    });
    all
}

/// The budgets that are nearly full, with their largest holders. It blocks while it visits those.
pub(crate) fn nearly_full(broker: &Broker) -> Vec<BudgetReport> {
    let report = |usage: BudgetUsage| BudgetReport {
        setting: usage.setting.to_owned(),
        contents: usage.contents.to_owned(),
        used_percent: (usage.ratio * 100.0) as u64,
        holders: (usage.holders)(broker),
    };
    usage(broker).into_iter().filter(|usage| usage.ratio >= NEARLY_FULL).map(report).collect()
}

fn transactions(broker: &Broker) -> &Budget {
    &broker.transactions.shards.outside.full.budget
}
