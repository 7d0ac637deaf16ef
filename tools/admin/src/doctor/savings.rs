//! Estimates which topics would cost less with `diskless.enable`, from the bytes that their replication sent between racks.
//!
//! A broker's topics share objects, so they share the cost of its requests, by their bytes. A topic that saves less than its
//! shares is dropped, which raises the shares of the others, until all that remain gain.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::{escape, human, pattern};
use jackdaw_protocol::store_report::{StoreReport, TopicReport};

use super::facts::Facts;
use super::finding::{Finding, Severity};

/// AWS list prices, in dollars. Shared objects are stored for minutes, which costs next to nothing.
const PER_GB: f64 = 0.02;
const PER_MILLION_PUTS: f64 = 5.0;
const PER_MILLION_GETS: f64 = 0.4;
const MONTH_MS: f64 = 30.0 * 86_400_000.0;
/// A shorter uptime counts as this long, so that one burst after a startup does not stand for a month.
const MIN_PERIOD_MS: f64 = 600_000.0;
/// A topic that gains fewer dollars a month is not worth its slower writes.
const MIN_GAIN: f64 = 1.0;
/// A shared object is closed early at this size.
const OBJECT_BYTES: f64 = 8.0 * 1024.0 * 1024.0;

pub(super) fn advice(facts: &Facts) -> Option<Finding> {
    let reports: Vec<&StoreReport> = facts.tiering.reports.values().collect();
    let racks: BTreeSet<_> = facts.status.nodes.iter().filter_map(|node| node.rack.as_ref()).collect();
    let gains = gains(&reports, reports.len().div_ceil(racks.len().max(1)));
    let total: f64 = gains.iter().map(|(_, dollars)| dollars).sum();
    // A broker without the store reports diskless topics as classic ones.
    let (best, _) = gains.first().filter(|_| !facts.tiering.has_store || facts.tiering.without_store.is_empty())?;
    let listed: Vec<String> = gains.iter().map(|(name, dollars)| format!("{name} ${dollars:.0}")).collect();
    let listed = pattern::some(&listed.iter().map(String::as_str).collect::<Vec<_>>());
    let period = human::duration(reports.iter().map(|report| report.uptime_ms).min()?);
    let store = if facts.tiering.has_store { "" } else { "give all nodes a remote.log.storage.url, and " };
    let summary = format!("diskless topics would save about ${total:.0} a month");
    let advice = Finding::new(Severity::Advice, "diskless-would-save", summary)
        .with_evidence(format!(
            "{listed}: replication between racks since each broker's startup (at least {period}) at ${PER_GB} a GB, less \
             requests at ${PER_MILLION_PUTS} a million PUTs and ${PER_MILLION_GETS:.2} a million GETs"
        ))
        .with_consequence("Each write to a diskless topic waits for an upload and a download, so small requests lose \
             throughput, and acks=1 needs min.insync.replicas.")
        .with_fix(format!(
            "If you pay these prices and the producers can wait, {store}set diskless.enable=true on all these topics, which \
             share the requests. See docs/diskless.md."
        ))
        .with_command(format!("jackdaw config set --topic={} diskless.enable=true", escape::shell_word(best)));
    Some(advice)
}

/// The topics that gain if all of them become diskless, with their dollars a month, the largest first.
fn gains<'a>(reports: &[&'a StoreReport], brokers_per_rack: usize) -> Vec<(&'a str, f64)> {
    // An object has a range for each pair of followers, and the adjacent ranges of a follower take one GET.
    let gets = (brokers_per_rack + brokers_per_rack.pow(2)) as f64;
    let per_object = (PER_MILLION_PUTS + gets * PER_MILLION_GETS) / 1e6;
    let candidates = reports.iter().flat_map(|report| &report.topics).filter(|topic| topic.avoidable_bytes > 0);
    let mut chosen: BTreeSet<&str> = candidates.map(|topic| topic.name.as_str()).collect();
    loop {
        let mut gains = BTreeMap::new();
        for report in reports {
            let is_chosen = |topic: &&TopicReport| topic.bytes_in > 0 && chosen.contains(topic.name.as_str());
            let bytes: f64 = report.topics.iter().filter(is_chosen).map(|topic| topic.bytes_in as f64).sum();
            let uptime_ms = report.uptime_ms.max(1) as f64;
            // The objects of topics that are already diskless have space for more.
            let idle_intervals = uptime_ms / report.upload_interval_ms.max(1) as f64 - report.uploaded_objects as f64;
            let cost = idle_intervals.max(bytes / OBJECT_BYTES) * per_object;
            for topic in report.topics.iter().filter(is_chosen) {
                let gain = topic.avoidable_bytes as f64 / 1e9 * PER_GB - cost * topic.bytes_in as f64 / bytes;
                *gains.entry(topic.name.as_str()).or_insert(0.0) += gain * MONTH_MS / uptime_ms.max(MIN_PERIOD_MS);
            }
        }
        let mut gains: Vec<(&str, f64)> = gains.into_iter().filter(|(_, dollars)| *dollars >= MIN_GAIN).collect();
        if gains.len() == chosen.len() {
            gains.sort_by(|one, other| other.1.total_cmp(&one.1));
            return gains;
        }
        chosen = gains.into_iter().map(|(name, _)| name).collect();
    }
}

#[cfg(test)]
mod tests;
