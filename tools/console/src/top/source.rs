//! Takes snapshots with the admin library. A part that fails becomes a note, and the other parts are still shown.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_admin::clients::{self, Clients, Connected};
use jackdaw_admin::figure::Figure;
use jackdaw_admin::groups::lag::GroupLag;
use jackdaw_admin::groups::{self, Groups};
use jackdaw_admin::health::{self, Problem};
use jackdaw_admin::rates::{self, Rates, Sample, Traffic};
use jackdaw_admin::status::{self, Node, Status};
use jackdaw_admin::survey::Unknown;
use jackdaw_admin::topics::{self, TopicList, TopicSummary};
use jackdaw_client::{Client, ClientError, human};
use serde_json::{Value, json};

use super::sheet::{Row, Sheet, Subject};
use super::snapshot::{Snapshot, Totals};
use crate::show::Number;

/// A cluster, and the sample that the next rates start from.
pub(super) struct Source {
    client: Client,
    previous: Option<Sample>,
}

impl Source {
    pub(super) fn new(client: Client) -> Source {
        Source { client, previous: None }
    }

    /// Takes only a sample, so that the first snapshot has rates.
    pub(super) async fn begin_rates(&mut self) -> Result<(), ClientError> {
        self.previous = Some(rates::sample(&self.client).await?);
        Ok(())
    }

    pub(super) async fn snapshot(&mut self) -> Snapshot {
        // The data is as old as the first response, however long the last one takes.
        let (client, time_ms) = (&self.client, human::now_ms());
        let (sample, status, topics, groups, clients) = tokio::join!(
            rates::sample(client),
            status::status(client),
            topics::list(client),
            groups::describe_all(client),
            clients::list(client),
        );
        let rates = match (&self.previous, &sample) {
            (Some(earlier), Ok(later)) => rates::between(earlier, later),
            _ => Rates::default(),
        };
        let rates_error = sample.as_ref().err().map(|error| Unknown::new("the rates", error));
        let rates_unknown = if rates_error.is_some() { rates_error.as_slice() } else { &rates.unknown };
        self.previous = sample.ok();
        let problems = status.as_ref().ok().and_then(|status| {
            Some(health::problems(status)).filter(|found| !found.is_empty() || health::unknown(status).is_empty())
        });
        let Traffic { messages_in, bytes_in, bytes_out } = rates.total;
        Snapshot {
            time_ms,
            totals: Totals {
                messages_in_per_second: messages_in,
                bytes_in_per_second: bytes_in,
                bytes_out_per_second: bytes_out,
            },
            sheets: [
                or_unknown(Subject::Brokers, status, |status| {
                    broker_sheet(status, problems.as_deref().unwrap_or_default(), &rates, rates_unknown)
                }),
                or_unknown(Subject::Topics, topics, |topics| {
                    topic_sheet(topics, &rates, rates_unknown, clients.as_ref().ok())
                }),
                or_unknown(Subject::Groups, groups, group_sheet),
                or_unknown(Subject::Clients, clients, client_sheet),
            ],
            problems: problems.map(|problems| problems.into_iter().map(|problem| problem.message).collect()),
        }
    }
}

fn or_unknown<T>(subject: Subject, result: Result<T, ClientError>, sheet: impl FnOnce(&T) -> Sheet) -> Sheet {
    match result {
        Ok(value) => sheet(&value),
        Err(error) => Sheet::unknown(subject, notes(&[Unknown::new(format!("the {}", subject.key()), &error)], &[])),
    }
}

fn notes(unknown: &[Unknown], more: &[Unknown]) -> Vec<String> {
    unknown.iter().chain(more.iter().filter(|it| !unknown.contains(it))).map(Unknown::to_string).collect()
}

/// `values` is an array in the order of the subject's columns.
fn row(values: Value, has_trouble: bool) -> Row {
    let Value::Array(values) = values else { unreachable!("every caller passes an array") };
    Row { values, bounds: Vec::new(), has_trouble }
}

/// Marks the values in these columns that are only bounds.
fn with_bounds(row: Row, figures: [(&'static str, Figure<f64>); 2]) -> Row {
    let is_bound = |(_, figure): &(&str, Figure<f64>)| figure.exact() != figure.value();
    Row { bounds: figures.into_iter().filter(is_bound).collect(), ..row }
}

fn broker_sheet(status: &Status, problems: &[Problem], rates: &Rates, rates_unknown: &[Unknown]) -> Sheet {
    let broker = |node: &Node| {
        let (rates, stats) = (rates.nodes.get(&node.id), node.stats.as_ref());
        let traffic = rates.map(|rates| rates.traffic).unwrap_or_default();
        let state = if node.silent.is_some() { "unreachable" } else { node.broker.unwrap_or("controller") };
        let values = json!([
            node.id,
            state,
            traffic.messages_in,
            traffic.bytes_in,
            traffic.bytes_out,
            rates.and_then(|rates| rates.requests),
            rates.and_then(|rates| rates.cpu),
            node.disk_used_share(),
            stats.and_then(|stats| stats.resident_memory_bytes),
            stats.map(|stats| stats.connections),
            node.leading,
            node.address,
            node.version,
        ]);
        row(values, problems.iter().any(|problem| problem.node == Some(node.id)))
    };
    Sheet::new(Subject::Brokers, status.nodes.iter().map(broker).collect(), notes(&status.unknown, rates_unknown))
}

fn topic_sheet(list: &TopicList, rates: &Rates, rates_unknown: &[Unknown], clients: Option<&Clients>) -> Sheet {
    let topic = |topic: &TopicSummary| {
        let traffic = rates.topic(&topic.name);
        let values = json!([
            topic.name,
            traffic.messages_in,
            traffic.bytes_in,
            traffic.bytes_out,
            clients.and_then(|it| it.disk_wait_share(|wait| wait.topic.as_ref() == Some(&topic.name))),
            topic.bytes,
            topic.partitions,
            topic.records,
            topic.under_replicated,
            topic.without_leader,
        ]);
        row(values, topic.under_replicated + topic.without_leader + topic.unreachable > 0)
    };
    let mut notes = notes(&list.unknown, rates_unknown);
    notes.extend(clients.iter().flat_map(|it| it.unknown.iter().chain(&it.disk_waits.unknown)).map(Unknown::to_string));
    Sheet::new(Subject::Topics, list.topics.iter().map(topic).collect(), notes)
}

fn group_sheet(list: &Groups) -> Sheet {
    if list.groups.is_empty() && !list.unknown.is_empty() {
        return Sheet::unknown(Subject::Groups, notes(&list.unknown, &[]));
    }
    let group = |it: &GroupLag| {
        let topics: BTreeSet<&str> = it.offsets.iter().map(|partition| &*partition.topic).collect();
        let topics = (!topics.is_empty()).then(|| Vec::from_iter(topics).join(","));
        let (group, lag, seconds) = (&it.group, it.lag(), it.lag_seconds());
        let values =
            json!([group.group, lag.value(), seconds.value(), group.state, group.members.len(), group.kind, topics]);
        with_bounds(row(values, it.is_beyond_end()), [("lag", lag.to_figure()), ("lag_seconds", seconds)])
    };
    let mut notes = notes(&list.unknown, &[]);
    notes.extend(list.groups.iter().find_map(GroupLag::beyond_end_warning));
    Sheet::new(Subject::Groups, list.groups.iter().map(group).collect(), notes)
}

/// One row for all connections that share a client id, host, principal and software. Other nodes are not clients.
fn client_sheet(list: &Clients) -> Sheet {
    let mut notes = notes(&list.unknown, &list.disk_waits.unknown);
    if list.brokers.is_empty() {
        return Sheet::unknown(Subject::Clients, notes);
    }
    if list.omitted > 0 {
        notes.push(format!("{} connections with lower rates are not included", list.omitted));
    }
    let mut clients: BTreeMap<_, Vec<&Connected>> = BTreeMap::new();
    for it in list.connections.iter().filter(|it| !it.is_node) {
        clients.entry((&it.client_id, &it.host, &it.principal, it.software())).or_default().push(it);
    }
    let rows = clients.into_iter().map(|((id, host, principal, software), connections)| {
        let sum = |rate: fn(&Connected) -> f64| connections.iter().map(|it| rate(it)).sum::<f64>();
        let requests = sum(|it| it.requests_per_second);
        let (bytes_in, bytes_out) = (sum(|it| it.bytes_in_per_second), sum(|it| it.bytes_out_per_second));
        let waited = list.disk_wait_share(|it| (&it.client_id, &it.host, &it.principal) == (id, host, principal));
        row(json!([id, requests, bytes_in, bytes_out, waited, connections.len(), host, principal, software]), false)
    });
    Sheet::new(Subject::Clients, rows.collect(), notes)
}

#[cfg(test)]
mod tests;
