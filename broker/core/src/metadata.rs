//! The cluster metadata: topics, brokers, configs and ACLs. Pure: records in, one immutable image out.
//!
//! Reading order: `record` (the possible changes), `image` (the state that they produce), `brokers` (partition changes when
//! brokers join or leave), `election` (leader election and eligibility), `access` (security metadata and quotas), `mirrors`
//! (topics that are copied from another cluster), `read_only` (what clients may not change of those),
//! `tiered` (what each partition has in the object store), `checkpoint` (the copy of the metadata in that store),
//! `names` (valid topic names), `placement` (replica assignment for new partitions), `catalog` (commands in, records or errors out),
//! `machine` (the catalog as the quorum's state machine), `snapshot` (the image as bytes), `record_versions` (records that
//! earlier releases cannot read), `growth` (limits on what clients can add), `footprint` (the sizes that those limits
//! count), `persistent_map` (the map type of everything that clients can add, other than topics).

pub mod access;
pub(crate) mod brokers;
pub mod catalog;
pub mod checkpoint;
pub mod election;
pub mod features;
mod footprint;
pub mod growth;
pub mod image;
pub mod machine;
pub mod mirrors;
pub mod names;
mod not_changed;
pub mod persistent_map;
pub mod placement;
pub mod read_only;
pub mod record;
pub mod record_versions;
pub mod snapshot;
pub mod tiered;

pub use not_changed::{NotChanged, NotChangedCause};

#[doc(hidden)]
pub use crate::compat::metadata::*;
