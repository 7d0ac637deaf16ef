//! Sends a plan in batches, and finds the line that a broker's error refers to.

use std::collections::BTreeMap;

use jackdaw_client::configs::alter_resource;
use jackdaw_client::topics::{NewTopic, TIMEOUT_MS};
use jackdaw_client::{ClientError, Connection, RESOURCE_TOPIC, topic_name};
use jackdaw_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use jackdaw_protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreatePartitionsRequest, DeleteAclsRequest,
    IncrementalAlterConfigsRequest, ResponseError,
};
use jackdaw_security::acl::{Acl, Filter, PatternFilter, Permission};

use super::declared::Declared;
use super::plan::Plan;
use crate::user::Mechanism;
use crate::{acl, quota, user};

/// The most topics or users in a request. With their configs, they stay below the 10,000 records of one change in Kafka.
const PER_REQUEST: usize = 200;
/// What a topic counts for in [`acl::split`], besides its declared partitions and configs.
const RECORDS_PER_TOPIC: usize = 100;

/// Why a plan was not applied, or not all of it.
#[derive(Debug, Default)]
pub(super) struct Failure {
    pub(super) messages: Vec<String>,
    /// Whether waiting for brokers cannot help.
    pub(super) is_permanent: bool,
}

impl Failure {
    pub(super) fn permanent(messages: Vec<String>) -> Failure {
        Failure { messages, is_permanent: true }
    }

    /// Whether waiting for brokers can help.
    pub(super) fn is_temporary(error: &ClientError) -> bool {
        error.is_retriable() || error.code() == Some(ResponseError::InvalidReplicationFactor)
    }

    fn add(&mut self, error: &ClientError) {
        self.is_permanent |= !Failure::is_temporary(error);
        self.messages.push(error.to_string());
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        let mut failure = Failure::default();
        failure.add(&error);
        failure
    }
}

pub(super) struct Sender<'a> {
    controller: &'a Connection,
    declared: &'a Declared,
    plan: &'a Plan<'a>,
    rejected: Failure,
}

impl<'a> Sender<'a> {
    pub(super) fn new(controller: &'a Connection, declared: &'a Declared, plan: &'a Plan<'a>) -> Sender<'a> {
        Sender { controller, declared, plan, rejected: Failure::default() }
    }

    /// Lets the brokers validate topics and quotas. They cannot do that for ACLs and credentials.
    pub(super) async fn validate(&mut self) -> Result<(), Failure> {
        self.topics(true).await?;
        self.quotas(true).await
    }

    /// Credentials come last, so that a new user never connects without its quotas and denials.
    pub(super) async fn apply(&mut self, passwords: &BTreeMap<&str, String>) -> Result<(), Failure> {
        self.topics(false).await?;
        self.quotas(false).await?;
        self.acls().await?;
        // A request may name a user only once.
        for mechanism in Mechanism::ALL {
            let users = self.plan.credentials.iter().filter(|(_, it, _)| *it == mechanism);
            let all = Vec::from_iter(
                users.map(|&(name, _, iterations)| user::credential(name, mechanism, &passwords[name], iterations)),
            );
            for batch in all.chunks(PER_REQUEST) {
                let request = AlterUserScramCredentialsRequest::default().with_upsertions(batch.to_vec());
                for it in self.controller.send(&request).await?.results {
                    self.check_user(&it.user, it.error_code, it.error_message.as_deref());
                }
            }
        }
        for &(name, mechanism) in &self.plan.removed_credentials {
            for it in self.controller.send(&user::deletion_request(name, mechanism)).await?.results {
                self.check_user(&it.user, it.error_code, it.error_message.as_deref());
            }
        }
        self.result()
    }

    async fn topics(&mut self, validate_only: bool) -> Result<(), ClientError> {
        let records = |it: &NewTopic| RECORDS_PER_TOPIC + it.partitions.unwrap_or(0) as usize + it.configs.len();
        for batch in acl::split(self.plan.new_topics.iter().map(|topic| (topic.clone(), records(topic)))) {
            for it in self.controller.create_topics(&batch, TIMEOUT_MS, validate_only).await? {
                self.check_topic(&it.name, it.error_code, it.error_message.as_deref());
            }
        }
        for batch in self.plan.configs.chunks(PER_REQUEST) {
            let resources = batch.iter().map(|(name, changes)| {
                let changes = Vec::from_iter(changes.iter().map(|it| (it.key.as_str(), it.to.as_deref())));
                alter_resource((RESOURCE_TOPIC, name), &changes)
            });
            let request = IncrementalAlterConfigsRequest::default().with_resources(resources.collect());
            for it in self.controller.send(&request.with_validate_only(validate_only)).await?.responses {
                self.check_topic(&it.resource_name, it.error_code, it.error_message.as_deref());
            }
        }
        let grown = self.plan.partitions.iter().map(|&(name, _, count)| {
            let topic = CreatePartitionsTopic::default().with_name(topic_name(name)).with_count(count);
            (topic.with_assignments(None), RECORDS_PER_TOPIC + count as usize)
        });
        for batch in acl::split(grown) {
            let request = CreatePartitionsRequest::default().with_topics(batch).with_timeout_ms(TIMEOUT_MS);
            for it in self.controller.send(&request.with_validate_only(validate_only)).await?.results {
                self.check_topic(&it.name, it.error_code, it.error_message.as_deref());
            }
        }
        Ok(())
    }

    async fn quotas(&mut self, validate_only: bool) -> Result<(), Failure> {
        for batch in self.plan.quotas.chunks(PER_REQUEST) {
            let entries = batch.iter().map(|(name, changes)| {
                quota::entry(
                    &[(quota::USER, Some(name))],
                    &Vec::from_iter(changes.iter().map(|it| (it.key.clone(), it.to))),
                )
            });
            let request = AlterClientQuotasRequest::default().with_entries(entries.collect());
            for it in self.controller.send(&request.with_validate_only(validate_only)).await?.entries {
                let name = it.entity.first().and_then(|entity| entity.entity_name.as_deref());
                self.check_user(name.unwrap_or_default(), it.error_code, it.error_message.as_deref());
            }
        }
        self.result()
    }

    /// Denials are added first and removed last, so no step allows what neither the old nor the new ACLs do.
    async fn acls(&mut self) -> Result<(), Failure> {
        let with =
            |acls: &[Acl], permission| Vec::from_iter(acls.iter().filter(|acl| acl.permission == permission).cloned());
        for permission in [Permission::Deny, Permission::Allow] {
            for batch in acl::creation_requests(&with(&self.plan.new_acls, permission)) {
                for (acl, it) in batch.iter().zip(self.controller.send(&acl::creation_request(&batch)).await?.results) {
                    self.check_user(&acl.principal.name, it.error_code, it.error_message.as_deref());
                }
                self.result()?;
            }
        }
        for permission in [Permission::Allow, Permission::Deny] {
            for batch in with(&self.plan.removed_acls, permission).chunks(PER_REQUEST) {
                let filters = batch.iter().map(|acl| acl::deletion_filter(&exact_filter(acl))).collect();
                let response = self.controller.send(&DeleteAclsRequest::default().with_filters(filters)).await?;
                for (acl, it) in batch.iter().zip(response.filter_results) {
                    self.check_user(&acl.principal.name, it.error_code, it.error_message.as_deref());
                }
                self.result()?;
            }
        }
        Ok(())
    }

    fn check_topic(&mut self, name: &str, code: i16, message: Option<&str>) {
        let Some(error) = ResponseError::try_from_code(code) else { return };
        let what = format!("topic {name}");
        let located = self.declared.topics.get(name).map(|topic| {
            let named = topic.configs.iter().filter(|(key, _)| message.is_some_and(|text| text.contains(*key)));
            let at = match error {
                ResponseError::InvalidPartitions => topic.partitions.as_ref().map(|(_, at)| at),
                ResponseError::InvalidReplicationFactor => topic.replicas.as_ref().map(|(_, at)| at),
                _ => named.max_by_key(|(key, _)| key.len()).map(|(_, (_, at))| at),
            };
            at.unwrap_or(&topic.at).message(&what)
        });
        self.rejected.add(&ClientError::kafka(located.unwrap_or(what), code, message));
    }

    fn check_user(&mut self, name: &str, code: i16, message: Option<&str>) {
        if code != 0 {
            let what = format!("user {name}");
            let located = self.declared.users.get(name).map(|user| user.at.message(&what));
            self.rejected.add(&ClientError::kafka(located.unwrap_or(what), code, message));
        }
    }

    fn result(&mut self) -> Result<(), Failure> {
        self.rejected.messages.dedup();
        if self.rejected.messages.is_empty() { Ok(()) } else { Err(std::mem::take(&mut self.rejected)) }
    }
}

fn exact_filter(acl: &Acl) -> Filter {
    Filter {
        resource_type: Some(acl.resource_type),
        resource: Some(acl.resource.clone()),
        pattern: PatternFilter::Is(acl.pattern),
        principal: Some(acl.principal.to_string()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}
