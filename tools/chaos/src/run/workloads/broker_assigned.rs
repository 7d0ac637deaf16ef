//! Prepares the groups whose partitions the broker assigns: the KIP-848 consumer group and the share group.

use std::time::Duration;

use jackdaw_client::{ClientError, group_id, text};
use jackdaw_protocol::messages::{ConsumerGroupHeartbeatRequest, Request, ResponseError, ShareGroupHeartbeatRequest};

use super::group_settings::{BrokerAssigned, DELIVERY_LIMIT, DELIVERY_LIMIT_SETTING};
use super::{consumer_group, share_group};
use crate::run::admin::Admin;
use crate::run::faults::cluster_changes::Whose;
use crate::run::random_config::Drawn;

const PATIENCE: Duration = Duration::from_secs(60);
/// A group that is never created: heartbeats of its unknown member show whether a protocol is enabled.
const PROBE: &str = "feature-probe";

/// Omits the groups that the cluster does not support, and adds a line for each to `not_run`. `settings` are the
/// user's broker settings.
///
/// Call this before the topic is created: a leader that knows the topic then also knows the share group's settings.
pub(crate) async fn prepare(
    admin: &mut Admin,
    drawn: &Drawn,
    settings: &[String],
    not_run: &mut Vec<String>,
) -> Result<BrokerAssigned, ClientError> {
    let overridden = settings.iter().rev().find_map(|line| line.strip_prefix(DELIVERY_LIMIT_SETTING)?.parse().ok());
    let mut groups = BrokerAssigned {
        consumer_members: drawn.consumer_members,
        share_members: drawn.share_members,
        delivery_limit: overridden.unwrap_or(DELIVERY_LIMIT),
    };
    let mut skip = |group: &str, kind: &str| {
        not_run.push(format!("group {group} was not run because the cluster does not support {kind}"));
        0
    };
    let probe = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id(PROBE))
        .with_member_id(text(PROBE))
        .with_member_epoch(1);
    if groups.consumer_members > 0 && !is_enabled(admin, &probe, |response| response.error_code).await? {
        groups.consumer_members = skip(consumer_group::GROUP, "KIP-848 consumer groups");
    }
    let probe = ShareGroupHeartbeatRequest::default()
        .with_group_id(group_id(PROBE))
        .with_member_id(text(PROBE))
        .with_member_epoch(1);
    if groups.share_members > 0 && !is_enabled(admin, &probe, |response| response.error_code).await? {
        groups.share_members = skip(share_group::GROUP, "share groups");
    }
    if groups.share_members > 0 {
        let from_start = [("share.auto.offset.reset", Some("earliest".to_owned()))];
        admin.configure(&Whose::Group(share_group::GROUP), &from_start, PATIENCE).await?;
    }
    Ok(groups)
}

/// Whether the cluster serves a heartbeat. Kafka advertises the API even while its feature is off.
async fn is_enabled<R: Request>(
    admin: &mut Admin,
    probe: &R,
    error_code: fn(&R::Response) -> i16,
) -> Result<bool, ClientError> {
    let probed = admin.insist(PATIENCE, async |client| {
        let code = match client.get().await?.coordinator(PROBE).await?.send(probe).await {
            Err(ClientError::Unsupported { .. }) => return Ok(false),
            response => error_code(&response?),
        };
        match ResponseError::try_from_code(code) {
            Some(ResponseError::UnsupportedVersion) => Ok(false),
            None | Some(ResponseError::GroupIdNotFound | ResponseError::UnknownMemberId) => Ok(true),
            Some(_) => Err(ClientError::kafka(format!("heartbeat of group {PROBE}"), code, None)),
        }
    });
    probed.await
}
