//! `kafka-reassign-partitions --execute`. Everything that the tool can check is checked before the first change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_admin::members;
use jackdaw_commands::cluster::moves::{PartitionResults, Reassignment, request_reassignments};
use jackdaw_terminal::output::CliError;

use super::directories::{self, Directories};
use super::plan::{self, Plan, plural};
use super::{state, throttles};
use crate::bootstrap::Bootstrap;
use crate::exception;
use crate::json_file::TopicPartition;
use crate::options::Options;
use crate::printing::{joined, print, print_error, print_json};

pub(super) async fn execute(
    bootstrap: &Bootstrap,
    options: &Options,
    plan: &Plan,
    timeout: Duration,
) -> Result<(), CliError> {
    // A negative rate means none.
    let rate = |flag| options.parsed::<i64>(flag).map(|rate| rate.filter(|rate| *rate >= 0));
    let (broker_rate, directory_rate) = (rate("throttle")?, rate("replica-alter-log-dirs-throttle")?);
    if plan.replicas.is_empty() {
        return Err(CliError::Failed("Partition reassignment list cannot be empty".to_owned()));
    }
    if let Some((partition, _)) = plan.replicas.iter().find(|(_, replicas)| replicas.is_empty()) {
        return Err(CliError::Failed(format!(
            "Partition replica list cannot be empty: name the brokers of {partition}"
        )));
    }
    let client = bootstrap.client().await?;
    let ongoing = state::ongoing(&client).await?;
    if !ongoing.is_empty() && !options.has("additional") {
        print(
            "Cannot execute because there is an existing partition assignment.  Use --additional to override this and \
             create a new partition assignment in addition to the existing one. The --additional flag can also be used \
             to change the throttle by resubmitting the current reassignment.",
        )?;
        return Err(CliError::Reported);
    }
    let active = BTreeSet::from_iter(members::members(&client).await?.active());
    if let Some(id) = plan::brokers(&plan.replicas).difference(&active).next() {
        return Err(CliError::Failed(format!("Unknown broker id {id}")));
    }
    let mut current = state::assignment_of_all(&client, &plan.topics()).await?;
    current.retain(|partition, _| plan.replicas.contains_key(partition));
    if current.len() < plan.replicas.len() {
        let missing = plan.replicas.keys().filter(|partition| !current.contains_key(partition));
        return Err(state::unknown(&format!("Unable to find partition: {}", joined(missing, ", "))).into());
    }
    let directories =
        Directories::describe(&client, &(&plan::brokers(&current) & &active) | &plan.moving_brokers()).await?;
    directories.check(&plan.directories)?;

    ["Current partition replica assignment", ""].into_iter().try_for_each(print)?;
    print_json(&plan::to_json(&current, &directories.current))?;
    ["", "Save this to use as the --reassignment-json-file option during rollback"].into_iter().try_for_each(print)?;
    if broker_rate.or(directory_rate).is_some() {
        print(
            "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle \
             is removed.",
        )?;
    }
    if let Some(rate) = broker_rate {
        throttles::limit_replication(&client, (&ongoing, &current, &plan.replicas), rate).await?;
    }
    if let Some(rate) = directory_rate {
        throttles::limit_directory_moves(&client, plan, rate).await?;
    }
    let reassignments: Vec<Reassignment> =
        plan.replicas.iter().map(|(it, replicas)| (it.topic.clone(), it.index, Some(replicas.clone()))).collect();
    let may_resize = !options.has("disallow-replication-factor-change");
    check_results(
        "Error reassigning partition(s):",
        request_reassignments(&client, &reassignments, may_resize).await?,
    )?;
    let (suffix, names) = (plural(plan.replicas.len()), joined(plan.replicas.keys(), ","));
    print(&format!("Successfully started partition reassignment{suffix} for {names}"))?;
    directories::start_moves(&client, plan.directories.clone(), timeout).await
}

/// Prints the errors under a heading, and fails, if there are any. Kafka's tool does not name the other partitions.
pub(super) fn check_results(heading: &str, results: PartitionResults) -> Result<(), CliError> {
    let results: BTreeMap<TopicPartition, _> = results.into_iter().map(|(it, result)| (it.into(), result)).collect();
    let Some(first) = results.values().find_map(|result| result.as_ref().err()) else { return Ok(()) };
    print(heading)?;
    let mut accepted = Vec::new();
    for (partition, result) in &results {
        match result {
            Ok(()) => accepted.push(partition),
            Err(error) => print(&format!("{partition}: {}", exception::message(error)))?,
        }
    }
    print_error(&exception::as_java(first));
    if !accepted.is_empty() {
        print_error(&format!("The controller accepted the change for {}", joined(accepted, ",")));
    }
    Err(CliError::Reported)
}
