//! Authorization checks. A handler calls them before it acts, and before it checks whether the resource exists.
//!
//! Without an authorizer every operation is allowed and no ACL is looked up.

use std::sync::Arc;

use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};
use uuid::Uuid;

use crate::api::errors::{self, Failure};
use crate::api::{ConnectionInfo, Context};
use crate::authorizer::{self, Action, Authorizer, Requester};
use crate::broker::Broker;
use crate::topics::Topic;

impl Context<'_> {
    /// The authorizer; none for what this node asks itself.
    #[inline]
    fn authorizer(&self) -> Option<&Authorizer> {
        self.broker.authorizer.as_ref().filter(|_| !self.connection.is_this_node())
    }

    /// Who asks, for the audit log.
    pub(crate) fn requester(&self) -> Requester<'_> {
        Requester { principal: self.connection.principal(), host: self.connection.peer.ip(), api_key: self.api_key }
    }

    /// Notes in the audit log that the client `set` or `removed` something that has a name, and whose it is.
    pub(crate) fn tell_set(&self, what: &'static str, name: &str, whose: &str) {
        if self.authorizer().is_some() {
            authorizer::tell_set(self.requester(), what, name, whose);
        }
    }

    /// Whether the client may do that to the resource of that name. A denial is an attempt, which the audit log has.
    #[inline]
    pub fn is_allowed(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let action = Action { operation, resource_type, name };
            authorizer.is_allowed(&self.broker.topics, self.requester(), action)
        })
    }

    /// The same where a denial is no attempt: for what is left out of an answer, or may be done for another reason as well.
    pub(crate) fn would_be_allowed(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let action = Action { operation, resource_type, name };
            authorizer.would_allow(&self.broker.topics, self.requester(), action)
        })
    }

    /// [`Context::is_allowed`] with Kafka's error for a denial.
    #[inline]
    pub fn check(&self, operation: Operation, resource_type: ResourceType, name: &str) -> Result<(), Failure> {
        if self.is_allowed(operation, resource_type, name) { Ok(()) } else { Err(errors::denied(resource_type)) }
    }

    /// The same of the cluster as a whole.
    pub(crate) fn check_cluster(&self, operation: Operation) -> Result<(), Failure> {
        self.check(operation, ResourceType::Cluster, CLUSTER)
    }

    /// The same of a topic that is named by its id. A denial reveals that the id exists, but not the name. UNKNOWN_TOPIC_ID
    /// would hide that too, but clients retry it instead of reporting the missing permission.
    pub(crate) fn check_topic_id(&self, operation: Operation, id: Uuid) -> Result<(), Failure> {
        if self.authorizer().is_none() {
            return Ok(());
        }
        // The caller does its own lookup, which may find a topic that is created or deleted concurrently with this one.
        self.authorized_topic_by_id(operation, id).map(drop)
    }

    /// The topic with this id, if the operation on it is allowed. The errors are those of [`Context::check_topic_id`].
    pub(crate) fn authorized_topic_by_id(&self, operation: Operation, id: Uuid) -> Result<Arc<Topic>, Failure> {
        let topic = self.broker.topics.topic_by_id(id).ok_or(ResponseError::UnknownTopicId)?;
        self.check(operation, ResourceType::Topic, topic.name())?;
        Ok(topic)
    }

    /// The topic that a request identifies by `id` in the versions that have one, and by `name` in the others, if the
    /// operation on it is allowed.
    pub(crate) fn authorized_topic(
        &self,
        operation: Operation,
        name: &str,
        id: Option<Uuid>,
    ) -> Result<Arc<Topic>, ResponseError> {
        if let Some(id) = id {
            return self.authorized_topic_by_id(operation, id).map_err(|denied| denied.error);
        }
        self.check(operation, ResourceType::Topic, name).map_err(|denied| denied.error)?;
        self.broker.topics.topic(name).ok_or(ResponseError::UnknownTopicOrPartition)
    }

    /// Whether the client may do that to a topic by its rights on it, or on the cluster.
    pub(crate) fn is_allowed_here_or_everywhere(&self, operation: Operation, topic: &str) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let action = Action { operation, resource_type: ResourceType::Topic, name: topic };
            authorizer.is_allowed_here_or_everywhere(&self.broker.topics, self.requester(), action)
        })
    }

    /// Whether an idempotent producer may have an id: the right to write to any topic is enough.
    pub(crate) fn may_write_idempotently(&self) -> bool {
        self.would_be_allowed(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER)
            || self.authorizer().is_none_or(|authorizer| {
                let action =
                    Action { operation: Operation::Write, resource_type: ResourceType::Topic, name: "hardcode" };
                authorizer.allows_somewhere(&self.broker.topics, self.requester(), action)
            })
    }

    /// What the client may do to a resource, as the bits of the fields for authorized operations.
    pub fn operations(&self, resource_type: ResourceType, name: &str) -> i32 {
        let is_allowed = |operation: &&Operation| self.would_be_allowed(**operation, resource_type, name);
        let operations = resource_type.operations().iter().filter(is_allowed);
        operations.fold(0, |bits, operation| bits | 1 << operation.code())
    }

    /// The same for the cluster: nothing for who may not describe it.
    pub(crate) fn cluster_operations(&self) -> i32 {
        let may_know = self.is_allowed(Operation::Describe, ResourceType::Cluster, CLUSTER);
        if may_know { self.operations(ResourceType::Cluster, CLUSTER) } else { 0 }
    }

    /// What the client may see, for an answer that comes later.
    pub(crate) fn viewer(&self) -> Viewer {
        Viewer { broker: self.broker.clone(), connection: self.connection.clone(), api_key: self.api_key }
    }
}

/// Who is answered.
#[derive(Clone)]
pub(crate) struct Viewer {
    broker: Arc<Broker>,
    connection: Arc<ConnectionInfo>,
    api_key: i16,
}

impl Viewer {
    /// Whether a topic may be in the answer.
    pub(crate) fn sees_topic(&self, name: &str) -> bool {
        let Viewer { broker, connection, api_key } = self;
        let ctx = Context { broker, connection, client_id: None, api_key: *api_key, api_version: 0 };
        ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, name)
    }
}
