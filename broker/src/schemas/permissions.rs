//! The ACLs of subjects.
//!
//! Kafka's tools reject unknown resource types, so a subject is the topic resource `_schemas:SUBJECT`. No topic can have that
//! name, and a pattern that matches it by accident also matches `_schemas`, which has all schemas.

use std::net::IpAddr;

use jackdaw_broker_core::config::schemas::TOPIC;
use jackdaw_schemas::api::{self, Permissions};
use jackdaw_security::Principal;
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use crate::authorizer::{Action, Authorizer, Requester, SCHEMA_REGISTRY_KEY};
use crate::topics::Topics;

pub(super) struct Caller {
    pub(super) principal: Principal,
    pub(super) host: IpAddr,
}

pub(super) struct SubjectAcls<'a> {
    pub(super) authorizer: &'a Authorizer,
    pub(super) topics: &'a Topics,
    pub(super) caller: &'a Caller,
}

type Check = fn(&Authorizer, &Topics, Requester<'_>, Action<'_>) -> bool;

impl SubjectAcls<'_> {
    fn check(&self, check: Check, operation: api::Operation, subject: &str) -> bool {
        let operation = match operation {
            api::Operation::Read => Operation::Read,
            api::Operation::Write => Operation::Write,
            api::Operation::Delete => Operation::Delete,
            api::Operation::Describe => Operation::Describe,
            api::Operation::DescribeConfigs => Operation::DescribeConfigs,
            api::Operation::AlterConfigs => Operation::AlterConfigs,
        };
        let action = match (operation, subject) {
            (Operation::DescribeConfigs | Operation::AlterConfigs, "") => {
                Action { operation, resource_type: ResourceType::Cluster, name: CLUSTER }
            }
            _ => Action { operation, resource_type: ResourceType::Topic, name: &format!("{TOPIC}:{subject}") },
        };
        let Caller { principal, host } = self.caller;
        check(self.authorizer, self.topics, Requester { principal, host: *host, api_key: SCHEMA_REGISTRY_KEY }, action)
    }
}

impl Permissions for SubjectAcls<'_> {
    fn is_allowed(&self, operation: api::Operation, subject: &str) -> bool {
        self.check(Authorizer::is_allowed, operation, subject)
    }

    fn would_allow(&self, operation: api::Operation, subject: &str) -> bool {
        self.check(Authorizer::would_allow, operation, subject)
    }
}
