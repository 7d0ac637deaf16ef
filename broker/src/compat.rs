//! Released paths and names of items that have moved or were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module that it is named after.

mod maps;
mod methods;
mod pairs;

pub use jackdaw_broker_core::{clock, config, controller, fetch, group, limits, metadata, quota, txn};

pub mod dirs {
    pub use crate::topics::log_dirs::*;
}

pub(crate) mod api {
    pub use crate::cluster::channel::CONTROLLER_ENDPOINTS;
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

pub(crate) mod authentication_tokens {
    pub use super::maps::Known;
}

pub(crate) mod broker {
    pub use crate::start::Running;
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
        pub use crate::compat::pairs::write;
        pub use crate::transactions::write_marker::*;
    }
}

pub(crate) mod metrics {
    pub mod text {
        pub use crate::http::metrics::*;
    }
}

pub(crate) mod net {
    pub use jackdaw_oauth::fetch;

    pub use crate::http::server::serve as serve_metrics;
    pub use crate::net::response_queue::{Answers, LaterAnswer};
    pub use crate::peer::{Peer, PeerConfig, PeerError};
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
    pub mod head_check {
        pub use crate::tiering::head_check::*;
    }
    pub mod intake {
        use jackdaw_broker_core::config::TopicConfig;
        use jackdaw_protocol::records::Batch;
        use jackdaw_storage::TimestampType;

        pub use crate::partition::validation::*;

        /// Whether the topic's settings require checks of each record's key or timestamp, or recompression of the batch.
        pub fn needs_look(batch: &Batch, config: &TopicConfig) -> bool {
            let bounds_timestamps = config.message_timestamp_type == TimestampType::CreateTime
                && config.message_timestamp_before_max_ms != i64::MAX;
            config.compact || bounds_timestamps || target(batch, config).is_some()
        }
    }
}

pub(crate) mod partition_follower {
    pub use crate::partition::follower::NextStep as Verdict;
}

pub(crate) mod replication {
    pub use super::methods::Wish;
    pub use crate::partition::{BrokerView, Brokers, IsrRequest, View, follower, leader, throttle};
}

pub(crate) mod topics {
    pub use jackdaw_broker_core::metadata::{
        NotChanged, NotChangedCause, catalog, features, image, names, record, snapshot,
    };

    pub use super::topics_store::StoreError;
}

pub(crate) mod topics_store {
    pub use crate::topics::store::MetadataError as StoreError;
}

pub mod verification {
    pub use crate::transactions::verification::*;
    pub mod state {
        pub use crate::coordinator::verification_state::*;
    }
}
