//! Released methods that take `(topic, partition)` pairs.

use std::sync::Arc;

use crate::group::shard::FetchedOffset;
use crate::group::{self, GroupError, GroupId};
use crate::txn::{self, Ending, TxnError, TxnVersion};

impl group::shard::Shard {
    /// [`Self::fetch_offsets_below`].
    pub fn fetch_below(
        &self,
        below: i64,
        group: &str,
        partitions: &[(Arc<str>, i32)],
        require_stable: bool,
    ) -> Vec<FetchedOffset> {
        self.fetch_offsets_below(below, group, partitions, require_stable)
    }

    /// [`Self::delete_partition_offsets`].
    pub fn delete_offsets(
        &mut self,
        group: &GroupId,
        partitions: &[(Arc<str>, i32)],
        step: &mut group::Step,
    ) -> Result<Vec<Result<(), GroupError>>, GroupError> {
        self.delete_partition_offsets(group, partitions, step)
    }
}

impl txn::Shard {
    /// [`Self::add_partitions_to_txn`].
    pub fn add_partitions(
        &mut self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[(Arc<str>, i32)],
        version: TxnVersion,
        step: &mut txn::Step,
    ) -> Result<(), TxnError> {
        self.add_partitions_to_txn(id, producer_id, producer_epoch, partitions, version, step)
    }

    /// [`Self::verify_partitions`].
    pub fn verify(
        &self,
        id: &str,
        producer_id: i64,
        producer_epoch: i16,
        partitions: &[(Arc<str>, i32)],
    ) -> Result<Vec<Result<(), TxnError>>, TxnError> {
        self.verify_partitions(id, producer_id, producer_epoch, partitions)
    }

    /// [`Self::markers_written`].
    pub fn partition_ended(&mut self, ending: &Ending, partitions: &[(Arc<str>, i32)], step: &mut txn::Step) {
        self.markers_written(ending, partitions, step)
    }
}
