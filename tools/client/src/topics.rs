//! Creates and deletes topics. The caller selects the connection, usually `Client::controller`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jackdaw_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use jackdaw_protocol::messages::create_topics_response::CreatableTopicResult;
use jackdaw_protocol::messages::delete_topics_request::DeleteTopicState;
use jackdaw_protocol::messages::{
    AlterDeletedTopicRequest, BrokerId, CreateTopicsRequest, DeleteTopicsRequest, DescribeDeletedTopicsRequest,
    ResponseError,
};
use uuid::Uuid;

use crate::{Client, ClientError, Connection, QUICK, escape, human, text, topic_name};

/// The usual time that a controller gets for a change to a topic.
pub const TIMEOUT_MS: i32 = 30_000;

/// A topic to create. What is not set comes from the assignment, or else from the broker's defaults.
#[derive(Debug, Clone, Default)]
pub struct NewTopic {
    pub name: String,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    /// The replicas of each partition, with the preferred leader first.
    pub assignment: Vec<Vec<i32>>,
    pub configs: Vec<(String, String)>,
}

impl NewTopic {
    pub fn named(name: &str) -> NewTopic {
        NewTopic { name: name.to_owned(), ..NewTopic::default() }
    }

    fn to_request(&self) -> CreatableTopic {
        let assignments = (0..).zip(&self.assignment).map(|(index, replicas)| {
            let replicas = replicas.iter().copied().map(BrokerId).collect();
            CreatableReplicaAssignment::default().with_partition_index(index).with_broker_ids(replicas)
        });
        let config = |(key, value): &(String, String)| {
            CreatableTopicConfig::default().with_name(text(key)).with_value(Some(text(value)))
        };
        CreatableTopic::default()
            .with_name(topic_name(&self.name))
            .with_num_partitions(self.partitions.unwrap_or(-1))
            .with_replication_factor(self.replication_factor.unwrap_or(-1))
            .with_assignments(assignments.collect())
            .with_configs(self.configs.iter().map(config).collect())
    }
}

/// The error of one topic of [`Connection::create_topics`], if it has one.
pub fn check_created(result: &CreatableTopicResult) -> Result<(), ClientError> {
    ClientError::check(format!("topic {}", result.name.as_str()), result.error_code, result.error_message.as_deref())
}

/// A topic id as Kafka shows it: unpadded base64url of its 16 bytes.
pub fn id_text(id: Uuid) -> String {
    URL_SAFE_NO_PAD.encode(id.as_bytes())
}

/// How to undelete or purge a topic, which the text calls `subject`. The commands have its id, because its name may also mean
/// earlier topics.
pub fn undo_commands(id: Uuid, subject: &str, until_ms: i64) -> String {
    let (id, until) = (escape::last_argument(&id_text(id)), human::time_text(until_ms / 1000 * 1000));
    format!(
        "until {until}, while the brokers have disk space, `jackdaw topic undelete {id}` brings {subject} back; \
         `jackdaw topic purge {id}` erases it and frees that space"
    )
}

impl Client {
    /// The error for a missing topic that can be undeleted. It is only a better hint, so a failed request gives none.
    pub async fn if_deleted(&self, name: &str) -> Option<ClientError> {
        let request = DescribeDeletedTopicsRequest::default().with_include_topics(true).with_omit_partitions(true);
        let connection = self.any().await.ok()?;
        let response = connection.send_within(&request.with_names(vec![topic_name(name)]), QUICK).await;
        if let Err(ClientError::Timeout { .. }) = response {
            self.forget(&connection).await;
        }
        let response = response.ok()?;
        let deletions = Vec::from_iter(response.topics.iter().filter(|it| it.name.as_str() == name));
        let last = deletions.iter().max_by_key(|it| it.deleted_ms)?;
        let (times, which) = match deletions.len() {
            1 => (String::new(), "it"),
            count => (format!(" {count} times"), "the last one"),
        };
        let until = last.deleted_ms.saturating_add(response.retention_ms);
        let hint = format!("it was deleted{times}; {}", undo_commands(last.topic_id, which, until));
        Some(ClientError::kafka(format!("topic {name}"), ResponseError::UnknownTopicOrPartition.code(), Some(&hint)))
    }
}

impl Connection {
    /// Creates topics, and returns the result for each.
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
        timeout_ms: i32,
        validate_only: bool,
    ) -> Result<Vec<CreatableTopicResult>, ClientError> {
        let request = CreateTopicsRequest::default()
            .with_topics(topics.iter().map(NewTopic::to_request).collect())
            .with_timeout_ms(timeout_ms)
            .with_validate_only(validate_only);
        Ok(self.send(&request).await?.topics)
    }

    /// Creates one topic. It is an error if the topic exists.
    pub async fn create_topic(&self, topic: &NewTopic, timeout_ms: i32) -> Result<(), ClientError> {
        let results = self.create_topics(std::slice::from_ref(topic), timeout_ms, false).await?;
        check_created(results.first().ok_or_else(|| self.missing_result::<CreateTopicsRequest>())?)
    }

    /// Deletes topics, and returns the result for each.
    pub async fn delete_topics(
        &self,
        names: &[&str],
        timeout_ms: i32,
    ) -> Result<Vec<(String, Result<(), ClientError>)>, ClientError> {
        let request = DeleteTopicsRequest::default().with_timeout_ms(timeout_ms);
        let request = if self.version::<DeleteTopicsRequest>()? >= 6 {
            let state = |name: &&str| DeleteTopicState::default().with_name(Some(topic_name(name)));
            request.with_topics(names.iter().map(state).collect())
        } else {
            request.with_topic_names(names.iter().map(|name| topic_name(name)).collect())
        };
        let results = self.send(&request).await?.responses.into_iter().map(|it| {
            let name = it.name.map(|name| name.to_string()).unwrap_or_default();
            let result = ClientError::check(format!("topic {name}"), it.error_code, it.error_message.as_deref());
            (name, result)
        });
        Ok(results.collect())
    }

    /// Deletes a topic by its id, so that a topic that was recreated meanwhile is kept.
    pub async fn delete_topic_by_id(&self, id: Uuid, timeout_ms: i32) -> Result<(), ClientError> {
        let topic = DeleteTopicState::default().with_name(None).with_topic_id(id);
        let request = DeleteTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(timeout_ms);
        let result = self.send(&request).await?.responses.pop();
        let result = result.ok_or_else(|| self.missing_result::<DeleteTopicsRequest>())?;
        ClientError::check(format!("topic with id {id}"), result.error_code, result.error_message.as_deref())
    }

    /// Erases a deleted topic, so that it cannot be undeleted. Returns false if the cluster has not kept it.
    pub async fn purge_topic(&self, id: Uuid) -> Result<bool, ClientError> {
        let request = AlterDeletedTopicRequest::default().with_action(text("purge")).with_topic_id(id);
        match self.send(&request).await {
            Err(ClientError::Unsupported { .. }) => Ok(false),
            Err(error) => Err(error),
            Ok(it) if it.error_code == ResponseError::UnknownTopicId.code() => Ok(false),
            Ok(it) => {
                ClientError::check("the deleted topic", it.error_code, it.error_message.as_deref()).map(|()| true)
            }
        }
    }
}
