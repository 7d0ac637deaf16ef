//! Background tasks: work that no request starts.
//!
//! - `retention`, `cleaner`, `sketches`, `producer_expiry`: log retention, compaction, key sketches, producer id
//!   expiration.
//! - `offset_expiry`: removes the old committed offsets that have no unread records.
//! - `discarded`: removes the records that logs have set aside. `checkpointer`: flushes logs in the background.
//! - `disk_round`: keeps a log directory that hangs from stopping these tasks for the others.
//! - `housekeeping`: the coarse clock, idle connections, full disks and checkpoints.
//! - `heap`: returns free memory to the system.
//! - `hot_keys`: reads the keys of sampled batches, for misuse detection.
//! - `leader_balance`: automatic leader elections.
//! - `state_change_log`: log lines for controller elections and fencing.
//! - `credential_upkeep`, `key_refresh`: SCRAM users, delegation tokens and OAUTHBEARER keys.
//!
//! The tasks of tiered storage, share groups and mirrors are in `tiering`, `share` and `mirror`.

pub(crate) mod checkpointer;
pub(crate) mod cleaner;
pub(crate) mod credential_upkeep;
pub(crate) mod discarded;
pub(crate) mod disk_round;
pub(crate) mod heap;
pub(crate) mod hot_keys;
pub(crate) mod housekeeping;
pub(crate) mod key_refresh;
pub(crate) mod leader_balance;
pub(crate) mod offset_expiry;
pub(crate) mod producer_expiry;
pub(crate) mod retention;
pub(crate) mod sketches;
pub(crate) mod state_change_log;
