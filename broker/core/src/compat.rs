//! Released paths and names of items that have moved or were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module that it is named after.

mod maps;
mod pairs;
pub(crate) mod records;
mod whole_session;

pub(crate) mod config_dynamic {
    use std::collections::BTreeMap;

    use crate::config::{ConfigErrors, load};

    /// Checks the type and the bounds of each value, independently of any broker's other settings.
    ///
    /// # Errors
    /// All values that have the wrong type or are out of bounds.
    pub fn check_types(settings: &BTreeMap<String, String>) -> Result<(), ConfigErrors> {
        let errors: Vec<_> = settings.iter().filter_map(|(name, value)| load::check_type(name, value).err()).collect();
        if errors.is_empty() { Ok(()) } else { Err(ConfigErrors(errors)) }
    }
}

pub(crate) mod controller {
    pub use crate::metadata::{election, placement};
}

pub(crate) mod controller_leaders {
    pub use crate::controller::disks::Offline;
}

pub(crate) mod controller_registration {
    pub use crate::controller::registration::HeartbeatReply as Verdict;
}

pub(crate) mod fetch_session {
    pub use super::whole_session::{Fetch, Finished, Request, Send};
    pub use crate::fetch::session::ReadSummary as Outcome;
}

pub(crate) mod limits {
    /// Not used: an idle broker runs its periodic tasks at their usual intervals.
    pub const QUIET_CHECK: std::time::Duration = std::time::Duration::from_secs(5);
    /// Not used: no commit waits for a sync of the whole file system.
    pub const SYNC_TOGETHER: usize = 32;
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
