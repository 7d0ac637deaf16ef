//! `kafka-reassign-partitions --generate`.

use std::collections::BTreeSet;

use jackdaw_admin::members::{self, Members};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::CliError;
use serde::Deserialize;

use super::directories::Directories;
use super::plan::{self, Assignment, Paths};
use super::state;
use crate::bootstrap::Bootstrap;
use crate::exception;
use crate::json_file::{JsonFile, TopicPartition};
use crate::options::Options;
use crate::printing::{joined, print, print_json};

#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct Document {
    version: Option<i32>,
    topics: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct Entry {
    topic: String,
}

/// A broker that replicas may be placed on.
struct Candidate<'a> {
    id: i32,
    rack: Option<&'a str>,
}

pub(super) async fn generate(bootstrap: &Bootstrap, options: &Options) -> Result<(), CliError> {
    options.required("broker-list")?;
    let example = r#"{"version":1,"topics":[{"topic":"orders"}]}"#;
    let file = JsonFile { path: options.required("topics-to-move-json-file")?, example };
    let (ids, document) = (options.broker_ids("broker-list")?, file.read::<Document>()?);
    file.check_version(document.version)?;
    let mut topics = BTreeSet::new();
    if let Some(Entry { topic }) = document.topics.iter().find(|it| !topics.insert(it.topic.as_str())) {
        return Err(file.invalid(&format!("duplicate topic {topic}: keep one of its entries")));
    }
    let client = bootstrap.client().await?;
    let (current, members) = (state::assignment_of_all(&client, &topics).await?, members::members(&client).await?);
    let candidates = candidates(&members, &ids, !options.has("disable-rack-aware"))?;
    let ongoing = state::ongoing(&client).await?;
    let mut factors = Vec::new();
    for (partition, replicas) in &current {
        // During a reassignment, a partition has its old and its new replicas.
        let factor =
            ongoing.get(partition).map_or(replicas.len(), |it| it.replicas.len().saturating_sub(it.removing.len()));
        if factor > candidates.len() {
            let message =
                format!("{partition} has {factor} replicas, but --broker-list has {} brokers: add some", ids.len());
            return Err(exception::failure(ResponseError::InvalidReplicationFactor, &message));
        }
        factors.push((partition, factor));
    }
    let directories =
        Directories::describe(&client, &plan::brokers(&current) & &BTreeSet::from_iter(members.active())).await?;
    print("Current partition replica assignment")?;
    print_json(&plan::to_json(&current, &directories.current))?;
    ["", "Proposed partition reassignment configuration"].into_iter().try_for_each(print)?;
    print_json(&plan::to_json(&place(&candidates, &factors), &Paths::new()))
}

fn candidates<'a>(members: &'a Members, ids: &[i32], uses_racks: bool) -> Result<Vec<Candidate<'a>>, CliError> {
    let mut candidates: Vec<Candidate> = Vec::new();
    for &id in ids {
        let Some(broker) = members.brokers.iter().find(|broker| broker.id == id && !broker.fenced) else {
            let active = joined(members.active(), ",");
            return Err(CliError::Failed(format!("Unknown broker id {id} in --broker-list: choose from {active}")));
        };
        if candidates.iter().any(|known| known.id == id) {
            return Err(CliError::Failed(format!("Broker list contains duplicate entries: [{id}]")));
        }
        candidates.push(Candidate { id, rack: broker.rack.as_deref().filter(|_| uses_racks) });
    }
    if candidates.iter().any(|it| it.rack.is_some()) && candidates.iter().any(|it| it.rack.is_none()) {
        return Err(CliError::Failed(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment \
             without rack information."
                .to_owned(),
        ));
    }
    Ok(candidates)
}

/// A partition's leader is the broker that leads the fewest partitions of its topic. Its followers are in as many racks as
/// possible, and there on the brokers with the fewest replicas. `factors` is sorted, and has the number of replicas of each.
fn place(candidates: &[Candidate], factors: &[(&TopicPartition, usize)]) -> Assignment {
    let (count, mut assignment) = (candidates.len(), Assignment::new());
    let (mut replicas, mut leaders) = (vec![0_usize; count], vec![0_usize; count]);
    for topic in factors.chunk_by(|one, other| one.0.topic == other.0.topic) {
        let mut leaders_of_topic = vec![0_usize; count];
        for &(partition, factor) in topic {
            let mut chosen: Vec<usize> = Vec::new();
            for _ in 0..factor {
                let in_rack =
                    |at: usize| chosen.iter().filter(|&&other| candidates[other].rack == candidates[at].rack).count();
                // The first is the leader. The rotation varies the followers of each leader.
                let leads = |at: usize| if chosen.is_empty() { (leaders_of_topic[at], leaders[at]) } else { (0, 0) };
                let rotated = (0..count).map(|at| (at + assignment.len() + assignment.len() / count) % count);
                let best =
                    rotated.filter(|at| !chosen.contains(at)).min_by_key(|&at| (in_rack(at), leads(at), replicas[at]));
                chosen.extend(best);
            }
            chosen.iter().for_each(|&at| replicas[at] += 1);
            if let Some(&leader) = chosen.first() {
                leaders[leader] += 1;
                leaders_of_topic[leader] += 1;
            }
            assignment.insert(partition.clone(), chosen.into_iter().map(|at| candidates[at].id).collect());
        }
    }
    assignment
}

#[cfg(test)]
mod tests;
