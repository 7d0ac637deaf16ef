//! Background tasks: work that no request starts.
//!
//! - `retention`, `cleaner`, `sketches`, `producer_expiry`: log retention, compaction, key sketches, producer id
//!   expiration.
//! - `discarded`: removes the records that logs have set aside.
//! - `disk_round`: keeps a log directory that hangs from stopping these tasks for the others.
//! - `upload`: uploads to tiered storage.
//! - `bucket`: checkpoints in the bucket of tiered storage, and the sweeper.
//! - `housekeeping`: the coarse clock, idle connections, full disks and checkpoints.
//! - `share_partition`: loads and stores one share partition, and writes its dead letters.
//! - `hot_keys`: reads the keys of sampled batches, for misuse detection.
//! - `leader_balance`: automatic leader elections.
//! - `state_change_log`: log lines for controller elections and fencing.
//! - `credential_upkeep`, `key_refresh`: SCRAM users, delegation tokens and OAUTHBEARER keys.

pub(crate) mod bucket;
pub(crate) mod cleaner;
pub(crate) mod credential_upkeep;
pub(crate) mod discarded;
mod disk_round;
pub(crate) mod hot_keys;
pub(crate) mod housekeeping;
pub(crate) mod key_refresh;
pub(crate) mod leader_balance;
pub(crate) mod producer_expiry;
pub(crate) mod retention;
pub(crate) mod share_partition;
pub(crate) mod sketches;
pub(crate) mod state_change_log;
pub(crate) mod upload;
