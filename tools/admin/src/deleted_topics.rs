//! Deleted topics: what the brokers still have of them, and their undeletion.

use std::collections::HashMap;

use jackdaw_client::{Client, ClientError, text, topic_name};
use jackdaw_protocol::messages::alter_deleted_topic_request::UndeletedPartition;
use jackdaw_protocol::messages::describe_deleted_topics_response::{DeletedLog, DescribedDeletedTopic};
use jackdaw_protocol::messages::{AlterDeletedTopicRequest, DescribeDeletedTopicsRequest, ResponseError};
use serde::Serialize;
use uuid::Uuid;

use crate::survey::{Survey, Unknown};
use crate::topics::id_text;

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
    /// A sentence for each partition that would return without all of its records.
    pub incomplete: Vec<String>,
    #[serde(skip)]
    uuid: Uuid,
    #[serde(skip)]
    best_copies: Vec<UndeletedPartition>,
}

/// For how many milliseconds a topic that is deleted now can be undeleted; none if it is erased at once.
pub async fn undo_period(client: &Client) -> Result<Option<i64>, ClientError> {
    let response = match client.ask(&DescribeDeletedTopicsRequest::default()).await {
        Err(ClientError::Unsupported { .. }) => return Ok(None),
        response => response?,
    };
    ClientError::check("deleted topics", response.error_code, None)?;
    Ok(response.is_enabled.then_some(response.retention_ms))
}

/// Compares the copies of all running brokers.
pub async fn list(client: &Client) -> Result<DeletedTopics, ClientError> {
    let (survey, request) = (Survey::new(client), DescribeDeletedTopicsRequest::default().with_include_topics(true));
    let (mut responses, mut failure) = (Vec::new(), None);
    for (node, response) in survey.send_to_each(&client.nodes().await?, &request).await {
        match response.and_then(|it| ClientError::check("deleted topics", it.error_code, None).map(|()| it)) {
            Ok(response) => responses.push((node, response)),
            Err(error) => survey.failed(format!("the deleted topics of broker {node}"), failure.insert(error)),
        }
    }
    let no_broker = || ClientError::kafka("deleted topics", ResponseError::BrokerNotAvailable.code(), None);
    let newest = responses.iter().map(|(_, it)| it).max_by_key(|it| it.metadata_version);
    let newest = newest.ok_or_else(|| failure.unwrap_or_else(no_broker))?;
    let mut reports = HashMap::<_, Vec<_>>::new();
    for (node, response) in &responses {
        response
            .topics
            .iter()
            .for_each(|it| reports.entry((it.topic_id, it.deleted_ms)).or_default().push((*node, it)));
    }
    let topics = newest.topics.iter().map(|it| merge(it, newest.retention_ms, &reports[&(it.topic_id, it.deleted_ms)]));
    Ok(DeletedTopics { topics: topics.collect(), unknown: survey.take_unknown() })
}

fn merge(topic: &DescribedDeletedTopic, retention_ms: i64, reports: &[(i32, &DescribedDeletedTopic)]) -> DeletedTopic {
    let (mut records, mut incomplete, mut best_copies) = (0_i64, Vec::new(), Vec::new());
    for (index, partition) in topic.partitions.iter().enumerate() {
        let copies = reports.iter().filter_map(|(node, it)| Some((*node, it.partitions.get(index)?.copies.first()?)));
        let best = choose(&Vec::from_iter(copies), &partition.eligible_replicas);
        if let Some(gap) = best.gap {
            let absent = partition.eligible_replicas.iter().find(|it| !reports.iter().any(|(node, _)| node == *it));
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
        incomplete,
        uuid: topic.topic_id,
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
        .with_topic_id(topic.uuid)
        .with_name(topic_name(name))
        .with_partitions(topic.best_copies.clone())
        .with_validate_only(validate_only);
    let response = client.controller().await?.send(&request).await?;
    ClientError::check(format!("topic {name}"), response.error_code, response.error_message.as_deref())
}

/// Erases a deleted topic.
pub async fn purge(client: &Client, topic: &DeletedTopic) -> Result<(), ClientError> {
    if client.controller().await?.purge_topic(topic.uuid).await? {
        return Ok(());
    }
    let (what, code) = (format!("topic {}", topic.name), ResponseError::UnknownTopicId.code());
    Err(ClientError::kafka(what, code, Some("it was undeleted or purged meanwhile")))
}

#[cfg(test)]
mod tests;
