//! Released names of items that were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module that it is named after.

pub(crate) mod produce {
    pub use crate::produce::PartitionResponse as Outcome;
}
