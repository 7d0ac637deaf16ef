//! Allocates producer ids from blocks that the active controller assigns to each broker.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::mirrors::FIRST_SEPARATE_PRODUCER_ID;
use jackdaw_protocol::messages::{AllocateProducerIdsRequest, BrokerId, ResponseError};

use super::call::{ChannelError, call_controller};
use crate::broker::Broker;
use crate::topics::ChangeError;

/// Why there is no producer id.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProducerIdError {
    /// This broker is the controller, and cannot store what it gave.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// The controller did not answer.
    #[error(transparent)]
    Channel(#[from] ChannelError),
    /// The controller refuses.
    #[error("the controller did not allocate producer ids: {error:?} (broker epoch {epoch})")]
    Refused {
        /// Kafka's error.
        error: Option<ResponseError>,
        /// The broker epoch that was sent.
        epoch: i64,
    },
}

/// An id that no other producer has or had.
///
/// # Errors
/// None is left, and the controller gave no more.
pub(crate) async fn next(broker: &Arc<Broker>) -> Result<i64, ProducerIdError> {
    let mut left = broker.producer_ids.left.lock().await;
    // Ids of a block from before the first mirror may equal those of the source's producers.
    let is_obsolete = left.start < FIRST_SEPARATE_PRODUCER_ID
        && broker.topics.glance().image.next_producer_id >= FIRST_SEPARATE_PRODUCER_ID;
    if left.is_empty() || is_obsolete {
        *left = match broker.channel.is_active() {
            true => broker.blocking(|| broker.topics.allocate_producer_ids())?,
            false => ask_controller(broker).await?,
        };
    }
    Ok(left.next().expect("a block was just allocated"))
}

async fn ask_controller(broker: &Arc<Broker>) -> Result<Range<i64>, ProducerIdError> {
    let node = broker.node_id();
    let epoch = broker.topics.image().brokers.get(&node).map_or(-1, |known| known.registration.epoch);
    let request = AllocateProducerIdsRequest::default().with_broker_id(BrokerId(node)).with_broker_epoch(epoch);
    let within = Duration::from_millis(broker.config().request_timeout_ms);
    let answer = call_controller(broker, &request, within).await?;
    let first = answer.producer_id_start.0;
    let block = first..first.saturating_add(i64::from(answer.producer_id_len));
    if answer.error_code != 0 || block.is_empty() {
        return Err(ProducerIdError::Refused { error: ResponseError::try_from_code(answer.error_code), epoch });
    }
    Ok(block)
}
