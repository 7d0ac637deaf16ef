//! Released paths and names of items that have moved or were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module of the same name.

mod methods;

pub use jackdaw_broker_core::{clock, config, controller, fetch, group, limits, metadata, quota, txn};

pub mod dirs {
    pub use crate::topics::log_dirs::*;
}

pub(crate) mod api {
    pub mod forward {
        pub use crate::api::shared::forward::*;
    }
    pub mod here {}
}

pub(crate) mod authentication {
    pub mod key_refresh {
        pub use crate::tasks::key_refresh::*;
    }
    pub mod upkeep {
        pub use crate::tasks::credential_upkeep::*;
    }
}

pub(crate) mod cluster {
    pub mod call {
        pub use crate::control_plane::call::*;
    }
    pub mod confirm {
        pub use crate::control_plane::confirm_coordinator::*;
    }
    pub mod creation {
        pub use crate::control_plane::auto_create::*;
    }
    pub mod fit {
        pub use crate::cluster::preflight::*;
    }
    pub mod lifecycle {}
    pub mod members {
        pub use crate::control_plane::members::*;
    }
    pub mod producer_ids {
        pub use crate::control_plane::producer_ids::*;
    }
}

pub(crate) mod coordinator_transactions {
    pub mod marker {
        pub use crate::transactions::write_marker::*;
    }
}

pub(crate) mod metrics {
    pub mod text {
        pub use crate::http::metrics::*;
    }
}

pub(crate) mod net {
    pub use crate::http::client::fetch;
    pub use crate::peer::{Peer, PeerConfig, PeerError};
    pub use crate::server::response_queue::{Answers, LaterAnswer};
    pub mod early {
        pub use crate::server::startup_listener::*;
    }
    pub mod listener {
        pub use crate::net::bind::*;
        pub use crate::server::listener::*;
    }
    pub mod metrics {
        pub use crate::http::server::*;
    }
}

pub(crate) mod partition {
    pub use super::methods::{Duty, Wish};
    pub mod intake {
        pub use crate::partition::validation::*;
    }
}

pub mod verification {
    pub use crate::transactions::verification::*;
    pub mod state {
        pub use crate::broker::verification_state::*;
    }
}
