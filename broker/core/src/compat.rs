//! Released paths and names of items that have moved or were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module of the same name.

pub(crate) mod limits {
    /// Not used: an idle broker runs its periodic tasks at their usual intervals.
    pub const QUIET_CHECK: std::time::Duration = std::time::Duration::from_secs(5);
}

pub(crate) mod metadata {
    pub mod reads {
        pub use crate::metadata::record_versions::*;
    }
}

pub(crate) mod quota {
    pub mod book {
        pub use crate::quota::meter_table::*;
    }
}
