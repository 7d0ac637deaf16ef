//! The result of a run: the comparison of replicas, the availability timeline and the verdict.

pub(super) mod loss;
pub(super) mod plot;
pub(super) mod replicas;
pub(super) mod timeline;
pub(super) mod verdict;
