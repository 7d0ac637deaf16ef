//! AlterConfigs, 0 to 2: the settings of a resource are replaced by those given; the others go back to their defaults.
//! Deprecated since KIP-339 for that reason, and still what some tools speak.
//!
//! Version notes: 2 is flexible. It differs from IncrementalAlterConfigs in the types of the wire, and is served in the types
//! of that.

use jackdaw_broker_core::config::alter::Operation;
use jackdaw_protocol::messages::alter_configs_request::AlterConfigsResource;
use jackdaw_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use jackdaw_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    ResponseError, incremental_alter_configs_request as incremental,
};
use uuid::Uuid;

use super::errors::Failure;
use super::incremental_alter_configs::{Mode, alter_resources, disables_tiering, objection};
use super::{Context, Forwarded, Handler, Reply};

fn as_incremental(request: AlterConfigsRequest) -> IncrementalAlterConfigsRequest {
    let resource = |resource: AlterConfigsResource| {
        let configs = resource.configs.into_iter().map(|config| {
            incremental::AlterableConfig::default()
                .with_name(config.name)
                .with_config_operation(Operation::Set as i8)
                .with_value(config.value)
        });
        incremental::AlterConfigsResource::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name)
            .with_configs(configs.collect())
    };
    IncrementalAlterConfigsRequest::default()
        .with_resources(request.resources.into_iter().map(resource).collect())
        .with_validate_only(request.validate_only)
}

fn response(response: IncrementalAlterConfigsResponse) -> AlterConfigsResponse {
    let responses = response.responses.into_iter().map(|resource| {
        AlterConfigsResourceResponse::default()
            .with_error_code(resource.error_code)
            .with_error_message(resource.error_message)
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name)
    });
    AlterConfigsResponse::default().with_responses(responses.collect())
}

impl Handler for AlterConfigsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterConfigsResponse> {
        Reply::Now(response(alter_resources(as_incremental(self), ctx, Mode::Replace)))
    }
}

impl Forwarded for AlterConfigsRequest {
    fn refuse(self, version: i16, error: ResponseError, message: &str) -> AlterConfigsResponse {
        response(as_incremental(self).refuse(version, error, message))
    }

    fn objection(&self, ctx: &Context<'_>) -> Option<Failure> {
        objection(&as_incremental(self.clone()), ctx, Mode::Replace)
    }

    fn disables_tiering(&self, ctx: &Context<'_>) -> Vec<Uuid> {
        disables_tiering(&as_incremental(self.clone()), ctx, Mode::Replace)
    }
}
