//! The partitions of a transaction: added to it, or looked for in it.

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::is_internal;
use jackdaw_broker_core::txn::{TransactionalId, TxnError, TxnVersion};
use jackdaw_protocol::messages::ResponseError;

use super::Transactions;
use crate::coordinator::outcome::Outcome;

/// Why a partition is not part of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotAdded {
    /// The coordinator refuses.
    Refused(TxnError),
    /// There is no such partition, or clients may not write to it.
    NoPartition(ResponseError),
    /// Others are missing, so none was added.
    NotAttempted,
}

impl Transactions {
    /// Adds partitions to a transaction that this broker coordinates, or only says whether they belong to it: a result for each, in
    /// the order asked.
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
        let refused = move |error| vec![Err(NotAdded::Refused(error)); count];
        if verify_only {
            // The leader may know of an undeletion first. This coordinator would send it no marker.
            let is_deleted =
                |name: &str| image.topic(name).is_none() && deleted_topics::named(image, name).next().is_some();
            if deleted_topics::has_any(image) && partitions.iter().any(|it| is_deleted(&it.topic)) {
                return Outcome::Now(vec![Err(NotAdded::NotAttempted); count]);
            }
            return self.verify_partitions(id, producer, &partitions).map(move |answer| match answer {
                Ok(verified) => verified.into_iter().map(|one| one.map_err(NotAdded::Refused)).collect(),
                Err(error) => refused(error),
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
        added.map(move |answer| answer.map_or_else(refused, |()| vec![Ok(()); count]))
    }
}

/// Why a partition can be in no transaction, if so.
pub fn missing(image: &Image, topic: &str, index: i32, from_client: bool) -> Option<ResponseError> {
    let known = image.topic(topic).map_or(0, |known| known.partitions.len());
    if usize::try_from(index).is_ok_and(|index| index < known) {
        // Offsets have requests of their own.
        return (from_client && is_internal(topic)).then_some(ResponseError::TopicAuthorizationFailed);
    }
    Some(ResponseError::UnknownTopicOrPartition)
}
