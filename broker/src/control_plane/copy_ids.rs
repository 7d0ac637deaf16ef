//! Both sides of the request that records [which copy of a log is current](jackdaw_broker_core::metadata::copy_ids).

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::copy_ids::{CHANGED_AT_ONCE, Change, Copies};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::extensions::values::CopyIds;
use jackdaw_protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, BrokerId, ResponseError};

use super::call::call_controller;
use crate::broker::Broker;
use crate::spawn;
use crate::topics::{ChangeError, CopyIdEntries};

const TIMEOUT: Duration = Duration::from_secs(5);
/// After a request that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// After a request that a controller of an earlier release has ignored.
const IGNORED_PAUSE: Duration = Duration::from_secs(10);
/// Between two checks of this node's state.
const POLL: Duration = Duration::from_millis(2);
/// How long a shutdown waits for the last requests.
const PATIENCE: Duration = Duration::from_secs(2);

enum Outcome {
    /// In the metadata of this version.
    Recorded(u64),
    Ignored,
    Failed,
}

/// Sends this broker's requests, until its task is dropped. Must follow the registration.
pub(crate) async fn run(broker: Arc<Broker>) {
    let topics = &broker.topics;
    wait_until(|| is_registered(&broker)).await;
    topics.undo_late_copy_ids();
    loop {
        let entries = topics.copy_id_requests();
        if entries.is_empty() {
            topics.copy_id_requested().await;
            continue;
        }
        let are_recorded = match send(&broker, &entries).await {
            Outcome::Recorded(version) => {
                wait_until(|| topics.image().version >= version).await;
                true
            }
            Outcome::Ignored => false,
            Outcome::Failed => {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
        };
        let waiting = topics.clone();
        // The panic hook has reported any panic.
        let _ = spawn::blocking(move || waiting.end_copy_id_requests(entries, are_recorded)).await;
        if !are_recorded && !topics.awaits_copy_ids() {
            let _ = tokio::time::timeout(IGNORED_PAUSE, topics.copy_id_requested()).await;
        }
    }
}

/// At startup, waits until the metadata names the copies that are in use. Must precede the first heartbeat, after which they may lead.
pub(crate) async fn wait_until_recorded(broker: &Broker) {
    let are_recorded = || wait_until(|| is_registered(broker) && !broker.topics.awaits_copy_ids());
    if tokio::time::timeout(TIMEOUT, are_recorded()).await.is_err() {
        tracing::warn!("startup waits for the active controller to record the copy ids of moved or replaced logs");
        are_recorded().await;
    }
}

/// At shutdown, lets the moves that have just ended be recorded. Otherwise the next startup needs both of their disks.
pub(crate) async fn finish(broker: &Broker) {
    let _ = tokio::time::timeout(PATIENCE, wait_until(|| !broker.topics.awaits_copy_ids())).await;
}

fn is_registered(broker: &Broker) -> bool {
    broker.topics.image().broker_of_epoch(broker.node_id(), broker.lifecycle.epoch()).is_some()
}

async fn wait_until(holds: impl Fn() -> bool) {
    let mut pause = POLL;
    while !holds() {
        tokio::time::sleep(pause).await;
        pause = RETRY_PAUSE.min(pause * 2);
    }
}

async fn send(broker: &Arc<Broker>, entries: &CopyIdEntries) -> Outcome {
    let ids: Vec<_> = entries.iter().map(|&(partition, it)| CopyIds { partition, id: it.id, next: it.next }).collect();
    let request = AlterPartitionRequest::default()
        .with_broker_id(BrokerId(broker.node_id()))
        .with_broker_epoch(broker.lifecycle.epoch())
        .with_field(fields::COPY_IDS, ids)
        .with_field(fields::COPY_IDS_BASE, broker.topics.image().version);
    match call_controller(broker, &request, TIMEOUT).await {
        Ok(response) if response.error_code == 0 => {
            response.field(fields::COPY_IDS_VERSION).map_or(Outcome::Ignored, Outcome::Recorded)
        }
        response => {
            let response = response.map(|it| it.error_code);
            tracing::debug!(?response, "cannot record the copy ids of logs; retrying");
            Outcome::Failed
        }
    }
}

/// On the active controller, commits the `entries` of a request. Blocks.
///
/// # Errors
/// They may not be committed.
pub(crate) fn record(
    broker: &Broker,
    request: &AlterPartitionRequest,
    entries: &[CopyIds],
) -> Result<AlterPartitionResponse, ChangeError> {
    let response = AlterPartitionResponse::default();
    let Some(base) = request.field(fields::COPY_IDS_BASE).filter(|_| entries.len() <= CHANGED_AT_ONCE) else {
        return Ok(response.with_error_code(ResponseError::InvalidRequest.code()));
    };
    let entries = entries.iter().map(|it| (it.partition, Copies::new(it.id, it.next))).collect();
    let change = Change { broker: request.broker_id.0, entries };
    Ok(match broker.topics.store().change_copy_ids(&change, request.broker_epoch, base)? {
        Some(version) => response.with_field(fields::COPY_IDS_VERSION, version),
        None => response.with_error_code(ResponseError::InvalidUpdateVersion.code()),
    })
}
