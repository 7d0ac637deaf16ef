//! Deleted topics: what the brokers still have of them, and their undeletion.
//!
//! A broker of 0.2.0 responds with all deleted topics, whichever the request selects. So each selection is applied here again.

use std::collections::HashMap;

use jackdaw_client::{Client, ClientError, pattern, text, topic_name};
use jackdaw_protocol::messages::alter_deleted_topic_request::UndeletedPartition;
use jackdaw_protocol::messages::describe_deleted_topics_response::{DeletedLog, DescribedDeletedTopic};
use jackdaw_protocol::messages::{
    AlterDeletedTopicRequest, DescribeDeletedTopicsRequest, DescribeDeletedTopicsResponse, ResponseError,
};
use serde::Serialize;
use uuid::Uuid;

use crate::survey::{Survey, Unknown};
use crate::topics::{id_text, parse_id};

/// The deleted topics that the principal may describe.
#[derive(Debug, Clone, Serialize)]
pub struct DeletedTopics {
    /// The oldest deletion first.
    pub topics: Vec<DeletedTopic>,
    pub unknown: Vec<Unknown>,
}

#[derive(Debug, Clone, Serialize)]
pub struct DeletedTopic {
    pub name: String,
    pub id: String,
    pub deleted_ms: i64,
    pub expires_ms: i64,
    pub partitions: usize,
    /// The number of offsets that would return.
    pub records: i64,
    /// The disk space that it takes on the running brokers. Those of 0.2.0 do not report it.
    pub disk_bytes: Option<u64>,
    /// A sentence for each partition that would return without all of its records.
    pub incomplete: Vec<String>,
    /// Whether an unavailable broker may have some of the missing records.
    #[serde(skip)]
    pub awaits_broker: bool,
    /// Whether it has records that are older than its `retention.ms`, or of unknown age. Only [`find`] checks that.
    #[serde(skip)]
    pub may_be_past_retention: bool,
    #[serde(skip)]
    pub deletion: Deletion,
    #[serde(skip)]
    best_copies: Vec<UndeletedPartition>,
}

/// Identifies a deleted topic.
#[derive(Debug, Clone)]
pub struct Deletion {
    pub name: String,
    pub id: String,
    uuid: Uuid,
}

impl Deletion {
    fn of(topic: &DescribedDeletedTopic) -> Deletion {
        Deletion { name: topic.name.to_string(), id: id_text(topic.topic_id), uuid: topic.topic_id }
    }

    /// Whether `given` is its id or its name, or a pattern that matches the name.
    pub fn matches(&self, given: &str) -> bool {
        given == self.id || pattern::matches(given, &self.name)
    }

    fn matches_any(&self, given: &[String]) -> bool {
        given.iter().any(|it| self.matches(it))
    }
}

/// What happens to a topic that is deleted now.
#[derive(Debug, Clone)]
pub struct Undo {
    /// For how long it can be undeleted; none if it is erased at once.
    pub period_ms: Option<i64>,
    /// The brokers with a disk that is so full that it keeps only small deleted topics.
    pub short_of_space: Vec<i32>,
}

impl Undo {
    /// A warning in lower case, if a large topic would be evicted at once.
    pub fn space_warning(&self) -> Option<String> {
        let brokers = Vec::from_iter(self.short_of_space.iter().map(i32::to_string)).join(", ");
        let plural = if self.short_of_space.len() > 1 { "s" } else { "" };
        (self.period_ms.is_some() && !brokers.is_empty()).then(|| {
            format!(
                "a disk is over 80 % full on broker{plural} {brokers}, so deleted topics that take more than 1 % of it \
                 lose their records there at once"
            )
        })
    }
}

/// The responses of the running brokers. The first has the newest metadata.
async fn describe(
    survey: &Survey<'_>,
    request: &DescribeDeletedTopicsRequest,
) -> Result<Vec<(i32, DescribeDeletedTopicsResponse)>, ClientError> {
    let (mut responses, mut failure) = (Vec::new(), None);
    for (node, response) in survey.send_to_each(&survey.client.nodes().await?, request).await {
        match response.and_then(|it| ClientError::check("deleted topics", it.error_code, None).map(|()| it)) {
            Ok(response) => responses.push((node, response)),
            Err(error) => survey.failed(format!("the deleted topics of broker {node}"), failure.insert(error)),
        }
    }
    let no_broker = || ClientError::kafka("deleted topics", ResponseError::BrokerNotAvailable.code(), None);
    let newest = (0..responses.len()).max_by_key(|at| responses[*at].1.metadata_version);
    responses[..=newest.ok_or_else(|| failure.unwrap_or_else(no_broker))?].rotate_right(1);
    Ok(responses)
}

/// Whether, and for how long, a deletion can be undone.
pub async fn undo(client: &Client) -> Result<Undo, ClientError> {
    if client.any().await?.version::<DescribeDeletedTopicsRequest>().is_err() {
        return Ok(Undo { period_ms: None, short_of_space: Vec::new() });
    }
    let responses = describe(&Survey::new(client), &DescribeDeletedTopicsRequest::default()).await?;
    let mut short_of_space = Vec::from_iter(responses.iter().filter(|it| it.1.is_short_of_space).map(|it| it.0));
    short_of_space.sort_unstable();
    let (_, newest) = &responses[0];
    Ok(Undo { period_ms: newest.is_enabled.then_some(newest.retention_ms), short_of_space })
}

fn all_topics() -> DescribeDeletedTopicsRequest {
    DescribeDeletedTopicsRequest::default().with_include_topics(true)
}

/// Selects names and ids, of which there must be at least one.
fn only(given: &[String]) -> DescribeDeletedTopicsRequest {
    let (names, ids) = (given.iter().map(|it| topic_name(it)), given.iter().filter_map(|it| parse_id(it)));
    all_topics().with_names(names.collect()).with_topic_ids(ids.collect())
}

/// The deleted topics with these names, ids or patterns, the oldest deletion first. No broker reads a directory for it.
pub async fn deletions(client: &Client, given: &[String]) -> Result<Vec<Deletion>, ClientError> {
    let request = if given.iter().any(|it| pattern::is_pattern(it)) { all_topics() } else { only(given) };
    let responses = describe(&Survey::patient(client), &request.with_omit_partitions(true)).await?;
    Ok(responses[0].1.topics.iter().map(Deletion::of).filter(|it| it.matches_any(given)).collect())
}

/// All deleted topics, from a comparison of the copies of all running brokers.
pub async fn list(client: &Client) -> Result<DeletedTopics, ClientError> {
    compare(client, &all_topics()).await
}

/// Like [`list`] for these names, ids or patterns. The brokers read only the directories of those topics.
pub async fn find(client: &Client, given: &[String]) -> Result<DeletedTopics, ClientError> {
    let exact = match given.iter().any(|it| pattern::is_pattern(it)) {
        true => deletions(client, given).await?.into_iter().map(|it| it.id).collect(),
        false => given.to_vec(),
    };
    if exact.is_empty() {
        return Ok(DeletedTopics { topics: Vec::new(), unknown: Vec::new() });
    }
    let mut found = compare(client, &only(&exact)).await?;
    found.topics.retain(|topic| topic.deletion.matches_any(given));
    Ok(found)
}

async fn compare(client: &Client, request: &DescribeDeletedTopicsRequest) -> Result<DeletedTopics, ClientError> {
    let survey = Survey::patient(client);
    let responses = describe(&survey, request).await?;
    let mut reports = HashMap::<_, Vec<_>>::new();
    for (node, response) in &responses {
        response
            .topics
            .iter()
            .for_each(|it| reports.entry((it.topic_id, it.deleted_ms)).or_default().push((*node, it)));
    }
    let (_, newest) = &responses[0];
    let topics = newest.topics.iter().map(|it| merge(it, newest.retention_ms, &reports[&(it.topic_id, it.deleted_ms)]));
    Ok(DeletedTopics { topics: topics.collect(), unknown: survey.take_unknown() })
}

fn merge(topic: &DescribedDeletedTopic, retention_ms: i64, reports: &[(i32, &DescribedDeletedTopic)]) -> DeletedTopic {
    let (mut records, mut incomplete, mut best_copies) = (0_i64, Vec::new(), Vec::new());
    let mut awaits_broker = false;
    for (index, partition) in topic.partitions.iter().enumerate() {
        let copies = reports.iter().filter_map(|(node, it)| Some((*node, it.partitions.get(index)?.copies.first()?)));
        let mut best = choose(&Vec::from_iter(copies), &partition.eligible_replicas);
        if best.replicas.is_empty() && partition.remote_records > 0 {
            best.records = partition.remote_records;
            best.gap = best.gap.map(|gap| format!("{gap}, so only its {} records in the bucket return", best.records));
        }
        if let Some(gap) = best.gap {
            let absent = partition.eligible_replicas.iter().find(|it| !reports.iter().any(|(node, _)| node == *it));
            awaits_broker |= absent.is_some();
            let hint = absent.map(|node| format!("; broker {node} is unavailable, and may have a complete copy"));
            incomplete.push(format!("partition {index} {gap}{}", hint.unwrap_or_default()));
        }
        records = records.saturating_add(best.records);
        let copies = UndeletedPartition::default().with_best_replicas(best.replicas);
        best_copies.push(
            copies.with_is_truncated(best.truncated_at.is_some()).with_end_offset(best.truncated_at.unwrap_or(0)),
        );
    }
    DeletedTopic {
        name: topic.name.to_string(),
        id: id_text(topic.topic_id),
        deleted_ms: topic.deleted_ms,
        expires_ms: topic.deleted_ms.saturating_add(retention_ms),
        partitions: topic.partitions.len(),
        records,
        disk_bytes: reports.iter().try_fold(0_u64, |sum, (_, it)| sum.checked_add(it.disk_bytes.try_into().ok()?)),
        incomplete,
        awaits_broker,
        may_be_past_retention: reports.iter().any(|(_, it)| it.is_past_retention),
        deletion: Deletion::of(topic),
        best_copies,
    }
}

/// The best copies of a partition.
struct Best {
    replicas: Vec<i32>,
    records: i64,
    /// The end of their committed records, if they may lack the last ones.
    truncated_at: Option<i64>,
    /// What they lack.
    gap: Option<String>,
}

/// Prefers the most committed records, and then a replica that was eligible to lead.
fn choose(copies: &[(i32, &DeletedLog)], eligible: &[i32]) -> Best {
    let start = copies.iter().map(|(_, it)| it.log_start_offset).max().unwrap_or(0);
    let committed = copies.iter().map(|(_, it)| it.high_watermark).max().unwrap_or(0);
    let kept = |(node, copy): &(i32, &DeletedLog)| {
        // Above its own high watermark, a replica outside the ISR may have diverged.
        let end = if eligible.contains(node) { committed } else { copy.high_watermark };
        copy.kept_start_offset.max(start)..copy.kept_end_offset.min(end)
    };
    let rank =
        |copy: &(i32, &DeletedLog)| (kept(copy).end.saturating_sub(kept(copy).start), eligible.contains(&copy.0));
    let Some(best) = copies.iter().max_by_key(|it| (rank(it), it.1.kept_end_offset)) else {
        return Best {
            replicas: Vec::new(),
            records: 0,
            truncated_at: Some(0),
            gap: Some("has no intact copy on a running broker".to_owned()),
        };
    };
    let (offsets, mut gaps) = (kept(best), Vec::new());
    for gap in [start..offsets.start, offsets.end..committed].into_iter().filter(|gap| !gap.is_empty()) {
        gaps.push(format!("lacks offsets {} to {}", gap.start, gap.end - 1));
    }
    if !eligible.contains(&best.0) && offsets.end >= committed {
        gaps.push(format!("may lack the offsets from {}, because its copy was not in the ISR", offsets.end));
    }
    Best {
        replicas: copies.iter().filter(|it| rank(it) == rank(best)).map(|(node, _)| *node).collect(),
        records: best.1.kept_end_offset.saturating_sub(offsets.start).max(0),
        truncated_at: (offsets.end < committed || !eligible.contains(&best.0)).then_some(offsets.end),
        gap: (!gaps.is_empty()).then(|| gaps.join(", and ")),
    }
}

/// Brings a topic back as `name`, even an incomplete one. Its partitions get their leaders afterwards.
pub async fn undelete(
    client: &Client,
    topic: &DeletedTopic,
    name: &str,
    validate_only: bool,
) -> Result<(), ClientError> {
    let request = AlterDeletedTopicRequest::default()
        .with_action(text("undelete"))
        .with_topic_id(topic.deletion.uuid)
        .with_name(topic_name(name))
        .with_partitions(topic.best_copies.clone())
        .with_validate_only(validate_only);
    let response = client.controller().await?.send(&request).await?;
    ClientError::check(format!("topic {name}"), response.error_code, response.error_message.as_deref())
}

/// Erases a deleted topic.
pub async fn purge(client: &Client, topic: &Deletion) -> Result<(), ClientError> {
    if client.controller().await?.purge_topic(topic.uuid).await? {
        return Ok(());
    }
    let (what, code) = (format!("topic {}", topic.name), ResponseError::UnknownTopicId.code());
    Err(ClientError::kafka(what, code, Some("it was undeleted or purged meanwhile")))
}

#[cfg(test)]
mod tests;
