//! Sparse indexes of a segment, in Kafka's formats. All are rebuildable from the data.

mod offset;
mod time;
mod txn;

pub(crate) use offset::{
    OffsetIndex, Place, ceiling_by_offset_in, entries_of, floor_by_offset_in, floor_by_position_in,
};
pub(crate) use time::{TimeEntry, TimeIndex};
pub use txn::AbortedTxn;
pub(crate) use txn::{TXN_LEN, collect_txns, decode_txns, encode_txns, txns_between};
