//! The checks of the requests that alter and delete the offsets of a share group.

use std::sync::Arc;

use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::acl::{Operation, ResourceType};

use super::group::ensure_open;
use crate::api::Context;
use crate::errors::{self, Failure};

/// Checks that share groups are enabled, and that the client has the permission `operation` on the group.
pub(crate) fn check_group(ctx: &Context<'_>, operation: Operation, group: &str) -> Result<(), Failure> {
    ctx.check_feature(&SHARE_VERSION)?;
    ctx.check(operation, ResourceType::Group, group)?;
    let ready = if group.is_empty() { Err(GroupError::InvalidGroupId) } else { ensure_open(ctx) };
    ready.map_err(|error| errors::group(&error))
}

/// The topic, if the client may read it.
pub(crate) fn readable_topic(ctx: &Context<'_>, name: &str) -> Result<Arc<TopicImage>, Failure> {
    ctx.check(Operation::Read, ResourceType::Topic, name)?;
    ctx.broker.topics.image().topic(name).cloned().ok_or_else(|| ResponseError::UnknownTopicOrPartition.into())
}
