//! Checks of symptoms, which fail even if no other check knows the cause: errors that recur on a broker, and an advertised
//! address that reaches another broker.

use std::collections::BTreeMap;

use jackdaw_client::{code_name, human};
use jackdaw_protocol::messages::MetadataRequest;
use jackdaw_protocol::symptom_report::SymptomReport;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::tiering::SHOW_LOG;
use crate::status::Node;
use crate::survey::{Cause, Survey, Unknown};

const READ_LOG: &str = "Find the cause in the other findings or in the broker's log. This finding ends within a minute of \
                        the last error.";

/// The id of the cluster that responds at the address of each of these brokers.
pub(super) async fn cluster_ids(survey: &Survey<'_>, brokers: &[i32]) -> BTreeMap<i32, String> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new())).with_allow_auto_topic_creation(false);
    let mut ids = BTreeMap::new();
    for (broker, response) in survey.send_to_each(brokers, &request).await {
        match response {
            Ok(response) => ids.extend(response.cluster_id.map(|id| (broker, id.to_string()))),
            Err(error) => survey.failed(format!("what the address of broker {broker} reaches"), &error),
        }
    }
    ids
}

pub(super) fn addresses(facts: &Facts) -> Vec<Finding> {
    facts.status.nodes.iter().filter_map(|node| wrong_address(facts, node)).collect()
}

fn wrong_address(facts: &Facts, node: &Node) -> Option<Finding> {
    let (id, address) = (node.id, node.address.as_ref()?);
    let reached = match facts.cluster_ids.get(&id).filter(|cluster| **cluster != facts.status.cluster_id) {
        Some(cluster) => format!("a broker of cluster {cluster}"),
        None => format!("broker {}", facts.self_reports.get(&id)?.node_id.filter(|other| *other != id)?),
    };
    let finding = Finding::new(
        Severity::Critical,
        "wrong-address",
        format!("the address of broker {id} reaches {reached}"),
    )
    .with_evidence(format!("broker {id} advertises {address}, but {reached} responds there"))
    .with_consequence(format!(
        "Clients cannot use the partitions and groups of broker {id}, and other findings may name the wrong broker."
    ))
    .with_fix(format!(
        "Correct advertised.listeners of broker {id} and restart it, or correct the DNS record, port mapping or load \
             balancer of that address. Each broker needs an address of its own."
    ))
    .with_command("jackdaw cluster status");
    Some(finding)
}

/// Brokers before 0.5.0 do not report their errors.
pub(super) fn unknown_errors(facts: &Facts) -> Vec<Unknown> {
    let silent = facts.self_reports.iter().filter(|(_, report)| report.symptoms.is_none());
    let unknown = |id| {
        Unknown::because(format!("the errors of broker {id}"), Cause::Unsupported, "the broker does not report them")
    };
    silent.map(|(id, _)| unknown(id)).collect()
}

pub(super) fn recurring_errors(facts: &Facts) -> Vec<Finding> {
    let own = facts.self_reports.iter().filter(|(id, report)| report.node_id.is_none_or(|responder| responder == **id));
    own.flat_map(|(id, report)| report.symptoms.iter().flatten().map(|symptom| recurring_error(*id, symptom))).collect()
}

fn recurring_error(id: i32, symptom: &SymptomReport) -> Finding {
    let ago = |ms: u64| human::duration(i64::try_from(ms).unwrap_or(i64::MAX));
    let last = match (&symptom.message, &symptom.api) {
        (Some(message), _) => format!(": {message}"),
        (None, Some(api)) => format!(", in a response to {api}"),
        (None, None) => "; its message is shown only with ALTER on the cluster".to_owned(),
    };
    let (count, since, until) = (symptom.count, ago(symptom.first_ms_ago), ago(symptom.last_ms_ago));
    let finding = if symptom.error_code == 0 {
        Finding::new(Severity::Warning, "logged-errors", format!("broker {id} keeps logging errors"))
            .with_consequence("Some of its work fails repeatedly.")
    } else {
        let summary = format!("broker {id} keeps failing requests with {}", code_name(symptom.error_code));
        Finding::new(Severity::Critical, "failed-requests", summary).with_consequence(
            "Clients are delayed by retries, or fail. A follower, the controller or the object store may be the cause.",
        )
    };
    finding
        .with_evidence(format!("{count} errors in {since}; the last one {until} ago{last}"))
        .with_fix(READ_LOG)
        .with_command(SHOW_LOG)
}
