//! The check that a request's kind of groups is enabled.

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::metadata::features::{Feature, GROUP_VERSION, STREAMS_VERSION};
use jackdaw_protocol::messages::ResponseError;

use super::context::Context;
use crate::errors::Failure;

impl Context<'_> {
    /// Checks that the cluster's level of `feature` is above 0, and that this broker's settings enable its protocol.
    ///
    /// # Errors
    /// UNSUPPORTED_VERSION, with a message that says how to enable the feature.
    pub(crate) fn check_feature(&self, feature: &Feature) -> Result<(), Failure> {
        let name = feature.name;
        let config = self.broker.config();
        let message = if !feature.is_enabled(&self.broker.topics.image()) {
            format!(
                "This group protocol is disabled, because the cluster's {name} is 0. Finish the upgrade of all nodes, or run \
                 jackdaw feature upgrade {name}={}.",
                feature.max
            )
        } else if name == GROUP_VERSION.name && !config.consumer_groups.is_enabled
            || name == STREAMS_VERSION.name && !config.streams_groups.is_enabled
        {
            "This group protocol is disabled: add it to the broker's group.coordinator.rebalance.protocols.".to_owned()
        } else {
            return Ok(());
        };
        Err(Failure::with(ResponseError::UnsupportedVersion, message))
    }

    /// Like [`check_feature`](Self::check_feature), but logs the message instead of sending it. Java clients discard the
    /// message of this error in a heartbeat, and Kafka sends none.
    pub(crate) fn check_heartbeat_feature(&self, feature: &Feature) -> Result<(), Failure> {
        static LOG: LogThrottle = LogThrottle::new();
        self.check_feature(feature).map_err(|failure| {
            if LOG.is_due(self.broker.clock.coarse_ms()) {
                let reason = failure.message.as_deref().unwrap_or_default();
                tracing::warn!(feature = feature.name, reason, "rejected a group heartbeat");
            }
            failure.error.into()
        })
    }
}
