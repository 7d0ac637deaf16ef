//! StreamsGroupTopologyDescriptionUpdate, 0: a member uploads its processor graph for a broker plugin to store (KIP-1331).
//!
//! The plugin is a Java class, and Kafka has none by default. As there, no heartbeat requests the graph, and an upload is
//! rejected.

use jackdaw_broker_core::metadata::features::STREAMS_VERSION;
use jackdaw_protocol::messages::{
    ResponseError, StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse,
};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::Failure;
use super::shared::group::wire;
use super::{Context, Handler, Reply};

const NO_PLUGIN: &str = "The broker has no streams group topology description plugin configured.";

impl Handler for StreamsGroupTopologyDescriptionUpdateRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<StreamsGroupTopologyDescriptionUpdateResponse> {
        let denied = admit(&self.group_id, ctx).err();
        let failure = denied.unwrap_or_else(|| Failure::with(ResponseError::UnsupportedVersion, NO_PLUGIN));
        let response = StreamsGroupTopologyDescriptionUpdateResponse::default().with_error_code(failure.error.code());
        Reply::Now(response.with_error_message(failure.message.map(|message| wire(&message))))
    }
}

fn admit(group: &str, ctx: &Context<'_>) -> Result<(), Failure> {
    ctx.check_feature(&STREAMS_VERSION)?;
    ctx.check(Operation::Read, ResourceType::Group, group)
}
