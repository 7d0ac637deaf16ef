//! The topics that every event is measured on.

pub(crate) const PARTITIONS: i32 = 6;

/// A column of the matrix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Topic {
    pub(crate) replicas: usize,
    pub(crate) min_isr: usize,
}

impl Topic {
    pub(crate) fn is_replicated(&self) -> bool {
        self.replicas > 1
    }

    pub(crate) fn name(self) -> String {
        format!("replicas-{}-min-{}", self.replicas, self.min_isr)
    }
}
