//! The faults of the object store.

use std::time::Duration;

use jackdaw_tiered::mock::{Fault, Op};
use rand::RngExt;

use super::nemesis::Nemesis;
use super::schedule::Kind;

impl Nemesis {
    /// Injects a fault of the store; other kinds have no effect.
    pub(crate) fn disturb_store(&mut self, kind: Kind) {
        let Some(store) = &self.store else { return };
        let (requests, fault) = match kind {
            Kind::StoreDown => (Op::Any, Fault::Down),
            // Some delays exceed the nodes' timeout, so that a request takes effect after its node has given up.
            Kind::StoreSlow => (Op::Any, Fault::Slow(Duration::from_millis(self.random.random_range(200..5_000)))),
            Kind::StoreThrottle => (Op::Any, Fault::Throttle),
            Kind::StoreLostResponses => (Op::Any, Fault::LoseResponse),
            Kind::StoreCorrupt => (Op::Get, Fault::Corrupt),
            Kind::StoreMissing => (Op::Get, Fault::Missing),
            _ => return,
        };
        store.s3.inject(requests, "", fault);
    }

    pub(crate) fn heal_store(&self) {
        if let Some(store) = &self.store {
            store.s3.heal();
        }
    }

    /// The number of requests to the store that a fault has affected.
    pub(crate) fn affected_store_requests(&self) -> u64 {
        self.store.as_ref().map_or(0, |store| store.s3.faults_applied())
    }
}
