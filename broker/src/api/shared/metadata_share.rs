//! Keeps a principal within its share of the limits on partitions, topic configs and group configs.
//!
//! The metadata stores no creators, so a principal *holds* the topics and groups that its ACLs allow it to create or alter.
//! They are counted only when a limit is nearly reached. A principal that may raise the limits has no share.
//!
//! The check runs before the metadata's command lock is taken. Growth therefore stays reserved until its request ends, or
//! concurrent requests could exceed the share together.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::budget::{LogThrottle, SHARE_FACTOR};
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_broker_core::metadata::growth::SharedLimit;
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::Principal;
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};
use parking_lot::Mutex;

use crate::api::Context;
use crate::errors::Failure;

/// Indexed by [`SharedLimit`].
type Amounts = [usize; 3];

/// The growth of the requests in flight.
static RESERVED: Mutex<BTreeMap<Principal, Amounts>> = Mutex::new(BTreeMap::new());
static LOG: LogThrottle = LogThrottle::new();

/// The growth of one request. Keep it until the change is committed.
pub(crate) struct MetadataShare<'a> {
    ctx: &'a Context<'a>,
    image: Arc<Image>,
    applies: bool,
    held: [Option<usize>; 3],
    reserved: Amounts,
}

impl<'a> MetadataShare<'a> {
    pub(crate) fn of(ctx: &'a Context<'a>) -> MetadataShare<'a> {
        let applies = !ctx.would_be_allowed(Operation::AlterConfigs, ResourceType::Cluster, CLUSTER);
        MetadataShare { ctx, image: ctx.broker.topics.image(), applies, held: [None; 3], reserved: [0; 3] }
    }

    /// Whether the principal is limited to a share.
    pub(crate) fn applies(&self) -> bool {
        self.applies
    }

    /// Reserves a new topic. One that exists passes, because clients rely on TOPIC_ALREADY_EXISTS.
    pub(crate) fn reserve_topic(&mut self, topic: CreateTopic) -> Result<(), Failure> {
        if !self.applies || self.image.topic(&topic.name).is_some() {
            return Ok(());
        }
        let count = if topic.partitions == -1 { self.ctx.broker.config().num_partitions } else { topic.partitions };
        let count =
            if topic.assignments.is_empty() { usize::try_from(count).unwrap_or(0) } else { topic.assignments.len() };
        self.reserve(SharedLimit::Partitions, count)?;
        let configs: Configs = topic.configs.into_iter().filter_map(|(key, value)| Some((key, value?))).collect();
        self.reserve(SharedLimit::TopicConfigs, SharedLimit::TopicConfigs.cost(&topic.name, &configs))
    }

    /// Reserves the growth of a topic to `count` partitions.
    pub(crate) fn reserve_partitions(&mut self, topic: &str, count: i32) -> Result<(), Failure> {
        let Some(before) = self.image.topic(topic).map(|topic| topic.partitions.len()) else { return Ok(()) };
        self.reserve(SharedLimit::Partitions, usize::try_from(count).unwrap_or(0).saturating_sub(before))
    }

    /// Reserves the growth of the configs of a topic or group. `change` returns None for an invalid request.
    pub(crate) fn reserve_configs(
        &mut self,
        limit: SharedLimit,
        name: &str,
        change: impl FnOnce(&Configs) -> Option<Configs>,
    ) -> Result<(), Failure> {
        let empty = Configs::new();
        let before = match limit {
            _ if !self.applies => None,
            SharedLimit::GroupConfigs => Some(self.image.group_configs.get(name).unwrap_or(&empty)),
            _ => self.image.topic(name).map(|topic| &topic.configs),
        };
        let growth = before.and_then(|before| limit.cost(name, &change(before)?).checked_sub(limit.cost(name, before)));
        self.reserve(limit, growth.unwrap_or(0))
    }

    fn reserve(&mut self, limit: SharedLimit, needed: usize) -> Result<(), Failure> {
        if !self.applies || needed == 0 {
            return Ok(());
        }
        let (ctx, index) = (self.ctx, limit as usize);
        let principal = ctx.connection.principal();
        // The first attempt assumes that the principal holds everything, which needs no scan.
        loop {
            let mut reserved = RESERVED.lock();
            // Read under the lock, so that the growth of other requests is either reserved or in this image.
            let (used, capacity) = limit.usage(&ctx.broker.topics.image(), &ctx.broker.config().memory);
            let in_flight: usize = reserved.values().map(|amounts| amounts[index]).sum();
            let held = self.held[index].unwrap_or(used) + reserved.get(principal).map_or(0, |amounts| amounts[index]);
            if held + needed <= capacity.saturating_sub(used + in_flight + needed).saturating_mul(SHARE_FACTOR) {
                reserved.entry(principal.clone()).or_default()[index] += needed;
                self.reserved[index] += needed;
                return Ok(());
            }
            drop(reserved);
            if self.held[index].is_some() {
                return Err(over_share(ctx, limit, held, needed));
            }
            self.held[index] = Some(ctx.broker.blocking(|| limit.held(&self.image, &|name| holds(ctx, limit, name))));
        }
    }
}

impl Drop for MetadataShare<'_> {
    fn drop(&mut self) {
        let (mut reserved, principal) = (RESERVED.lock(), self.ctx.connection.principal());
        let Some(amounts) = reserved.get_mut(principal) else { return };
        amounts.iter_mut().zip(self.reserved).for_each(|(amount, own)| *amount -= own);
        if *amounts == [0; 3] {
            reserved.remove(principal);
        }
    }
}

fn holds(ctx: &Context<'_>, limit: SharedLimit, name: &str) -> bool {
    if limit == SharedLimit::GroupConfigs {
        return ctx.would_be_allowed(Operation::AlterConfigs, ResourceType::Group, name);
    }
    let is_allowed = |operation| ctx.would_be_allowed(operation, ResourceType::Topic, name);
    [Operation::Create, Operation::Alter, Operation::AlterConfigs].into_iter().any(is_allowed)
        || ctx.would_be_allowed(Operation::Create, ResourceType::Cluster, CLUSTER)
}

fn over_share(ctx: &Context<'_>, limit: SharedLimit, held: usize, needed: usize) -> Failure {
    let (unit, setting) = match limit {
        SharedLimit::Partitions => ("partitions", "max.partitions.per.broker"),
        SharedLimit::TopicConfigs => ("bytes of topic configs", "metadata.max.bytes.per.type"),
        SharedLimit::GroupConfigs => ("bytes of group configs", "metadata.max.bytes.per.type"),
    };
    let error = format!("{needed} more {unit} exceed the principal's share: delete some, or raise {setting}");
    if LOG.is_due(ctx.broker.clock.coarse_ms()) {
        tracing::warn!(principal = %ctx.connection.principal(), held, %error, "rejected a metadata change");
    }
    Failure::with(ResponseError::PolicyViolation, error)
}
