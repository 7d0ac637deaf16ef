//! Released methods that take `(topic, partition)` pairs.

use std::sync::Arc;

use jackdaw_broker_core::group::shard::FetchedOffset;
use jackdaw_broker_core::group::{GroupError, GroupId};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::txn::{TransactionalId, TxnError, TxnVersion};
use jackdaw_protocol::messages::ResponseError;

use crate::broker::Broker;
use crate::coordinator::{Groups, NotAdded, Outcome, Transactions, Verdicts};
use crate::transactions::write_marker::{Marker, write_markers};

impl Groups {
    /// `Self::fetch_offsets`.
    pub fn fetch(
        &self,
        group: &GroupId,
        partitions: &[(Arc<str>, i32)],
        require_stable: bool,
    ) -> Outcome<Result<Vec<FetchedOffset>, GroupError>> {
        self.fetch_offsets(group, partitions, require_stable)
    }

    /// `Self::delete_partition_offsets`.
    pub fn delete_offsets(
        &self,
        group: &GroupId,
        partitions: &[(Arc<str>, i32)],
    ) -> Outcome<Result<Verdicts, GroupError>> {
        self.delete_partition_offsets(group, partitions)
    }
}

impl Transactions {
    /// `Self::add_partitions_to_txn`.
    pub fn add_partitions(
        &self,
        id: &TransactionalId,
        producer: (i64, i16),
        partitions: Vec<(Arc<str>, i32)>,
        version: TxnVersion,
    ) -> Outcome<Result<(), TxnError>> {
        self.add_partitions_to_txn(id, producer, partitions, version)
    }

    /// `Self::verify_partitions`.
    pub fn verify(
        &self,
        id: &TransactionalId,
        producer: (i64, i16),
        partitions: &[(Arc<str>, i32)],
    ) -> Outcome<Result<Vec<Result<(), TxnError>>, TxnError>> {
        self.verify_partitions(id, producer, partitions)
    }

    /// `Self::add_or_verify_partitions`.
    pub fn add_or_verify(
        &self,
        image: &Image,
        id: &TransactionalId,
        producer: (i64, i16),
        partitions: Vec<(Arc<str>, i32)>,
        version: TxnVersion,
        verify_only: bool,
    ) -> Outcome<Vec<Result<(), NotAdded>>> {
        self.add_or_verify_partitions(image, id, producer, partitions, version, verify_only)
    }
}

/// Writes a transaction marker to these partitions.
pub fn write(
    broker: Arc<Broker>,
    marker: Marker,
    partitions: Vec<(Arc<str>, i32)>,
) -> impl Future<Output = Vec<Result<(), ResponseError>>> + Send + use<> {
    write_markers(broker, marker, partitions)
}
