//! The faults: their seeded schedule, how each is injected and healed, and the check that it took effect.
//!
//! - `schedule` lists the kinds and orders them, `sequence` runs the schedule, and `nemesis` injects and heals one fault.
//! - `victim` selects the target nodes; `effect_check` verifies the effect; `cluster_changes` has the requests that faults send.
//! - `multi_step` has the helpers of the longer faults: `lossy_replica`, `min_isr`, `read_errors`, `reassignment`,
//!   `recreated_topic`, `replacement`, `resource_exhaustion`, `snapshot_install`, `throttled_reassignment` and `unmounted`.
//! - `object_store` has the faults of the store.
//! - `final_phase` follows the last fault.

pub(super) mod cluster_changes;
pub(super) mod effect_check;
pub(super) mod final_phase;
pub(super) mod lossy_replica;
pub(super) mod min_isr;
pub(super) mod multi_step;
pub(super) mod nemesis;
pub(super) mod object_store;
pub(super) mod read_errors;
pub(super) mod reassignment;
pub(super) mod recreated_topic;
pub(super) mod replacement;
pub(super) mod resource_exhaustion;
pub(super) mod schedule;
pub(super) mod sequence;
pub(super) mod snapshot_install;
pub(super) mod throttled_reassignment;
pub(super) mod unmounted;
pub(super) mod victim;
