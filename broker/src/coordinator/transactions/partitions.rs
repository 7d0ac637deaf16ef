//! Adds partitions to a transaction, or verifies that it contains them.

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::txn::{TransactionalId, TxnError, TxnVersion};
use jackdaw_protocol::messages::ResponseError;

use super::Transactions;
use crate::coordinator::outcome::Outcome;

/// Why a partition was not added to a transaction, or failed its verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NotAdded {
    /// The coordinator's state machine rejected the request.
    Rejected(TxnError),
    /// The partition does not exist, or the client may not write to it.
    NoPartition(ResponseError),
    /// The partition itself may be valid, but another partition of the request is not, so none was added.
    NotAttempted,
}

impl Transactions {
    /// Adds partitions to a transaction that this broker coordinates, or with `verify_only` checks that it contains them.
    /// Returns one result for each partition, in order.
    pub(crate) fn add_or_verify_partitions(
        &self,
        image: &Image,
        id: &TransactionalId,
        producer: (i64, i16),
        partitions: Vec<TopicPartition>,
        version: TxnVersion,
        verify_only: bool,
    ) -> Outcome<Vec<Result<(), NotAdded>>> {
        let count = partitions.len();
        let rejected = move |error| vec![Err(NotAdded::Rejected(error)); count];
        if verify_only {
            // The leader may have learned of a topic's undeletion before this coordinator, which would send that topic no
            // marker.
            let is_deleted =
                |name: &str| image.topic(name).is_none() && deleted_topics::named(image, name).next().is_some();
            if deleted_topics::has_any(image) && partitions.iter().any(|it| is_deleted(&it.topic)) {
                return Outcome::Now(vec![Err(NotAdded::NotAttempted); count]);
            }
            return self.verify_partitions(id, producer, &partitions).map(move |result| match result {
                Ok(verified) => verified.into_iter().map(|one| one.map_err(NotAdded::Rejected)).collect(),
                Err(error) => rejected(error),
            });
        }
        let from_client = version < TxnVersion::V2;
        let missing: Vec<_> =
            partitions.iter().map(|it| missing(image, &it.topic, it.partition, from_client)).collect();
        if missing.iter().any(Option::is_some) {
            let result = |missing: Option<_>| Err(missing.map_or(NotAdded::NotAttempted, NotAdded::NoPartition));
            return Outcome::Now(missing.into_iter().map(result).collect());
        }
        let added = self.add_partitions_to_txn(id, producer, partitions, version);
        added.map(move |result| result.map_or_else(rejected, |()| vec![Ok(()); count]))
    }
}

/// The error for a partition that cannot be added to any transaction; `None` if it can be added.
pub(crate) fn missing(image: &Image, topic: &str, index: i32, from_client: bool) -> Option<ResponseError> {
    let partitions = image.topic(topic).map_or(0, |topic_image| topic_image.partitions.len());
    if usize::try_from(index).is_ok_and(|index| index < partitions) {
        // Clients may not add internal topics directly. They add `__consumer_offsets` with AddOffsetsToTxn.
        return (from_client && is_internal(topic)).then_some(ResponseError::TopicAuthorizationFailed);
    }
    Some(ResponseError::UnknownTopicOrPartition)
}
