//! Released paths and names of items that have moved or were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module of the same name.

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
