//! The cluster metadata: topics, brokers, configs and ACLs. Pure: records in, one immutable image out.
//!
//! Reading order: `record` (the possible changes), `image` (the state that they produce), `brokers` (partition changes when
//! brokers join or leave), `election` and `eligibility` (which replica leads, and which may), `access` (security metadata and quotas), `mirrors`
//! (topics that are copied from another cluster), `read_only` (what clients may not change of those), `rewinds` (their truncations),
//! `losses` (the epochs after which partitions may have lost records), `write_times` (the last write of each log directory),
//! `copy_ids` (the current copy of each log that was moved or replaced), `tiered` (what each partition has in the object store), `checkpoint` (the copy of the metadata in that store),
//! `deleted_topics` (those that can be undeleted), `names` (valid topic names), `placement` (replica assignment for new partitions), `catalog` (commands in, records or errors out),
//! `machine` (the catalog as the quorum's state machine), `codec` and `snapshot` (the stored form), `record_versions` (records that
//! earlier releases cannot read), `growth` (limits on what clients can add), `footprint` (the sizes that those limits
//! count), `persistent_map` (the map type of everything that clients can add, other than topics).
//!
//! # Invariants
//!
//! - **A change costs what it changes.** Whatever clients can add is in persistent maps (`imbl`,
//!   `metadata/persistent_map.rs`), so an image shares its memory with the next one. The ACL index and the totals for
//!   the memory limits change with each record; quota rules follow the difference between two images. Applying a record
//!   scans all topics only for a broker's state, or for the cluster's `min.insync.replicas`.
//! - **A new feature is off until a record enables it** (`controller/features.rs`). The active controller writes that
//!   record with the registration or the periodic check that finds support on every node. Nodes report one number,
//!   their generation (`metadata/record_versions.rs`). A broker below the highest generation ever written cannot
//!   register.
//! - **One record fences or unfences a broker.** Every node that applies it computes the new leaders itself
//!   (`metadata/brokers.rs`, `metadata/election.rs`).

pub mod access;
pub mod backups;
pub mod balancer;
pub(crate) mod brokers;
pub mod catalog;
pub mod checkpoint;
pub mod codec;
pub mod copy_ids;
pub mod deleted_topics;
pub mod election;
pub mod eligibility;
pub mod features;
mod footprint;
pub mod growth;
pub mod image;
pub mod lineage;
pub mod losses;
pub mod machine;
pub mod mirrors;
pub mod names;
mod not_changed;
pub(crate) mod persistent_map;
pub mod placement;
pub mod read_only;
pub mod record;
pub mod record_versions;
pub mod rewinds;
pub mod snapshot;
pub mod stamps;
pub mod tiered;
pub mod write_times;

pub use not_changed::{NotChanged, NotChangedCause};
