//! DescribeClientQuotas, 0 and 1 (KIP-546): the quotas that a filter is for. One that makes no sense is refused in Kafka's words.

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::access::{Limit, QuotaEntity};
use jackdaw_broker_core::quota::rules::{CLIENT_ID, IP, USER};
use jackdaw_protocol::messages::describe_client_quotas_request::ComponentData;
use jackdaw_protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use jackdaw_protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse, ResponseError, StrBytes};
use jackdaw_security::acl::Operation;

use super::errors::Failure;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};

const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;
const KINDS: [&str; 3] = [USER, CLIENT_ID, IP];

impl Handler for DescribeClientQuotasRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeClientQuotasResponse> {
        let response = DescribeClientQuotasResponse::default();
        Reply::Now(match entries(&self, ctx) {
            Ok(entries) => response.with_entries(Some(entries)),
            Err(Failure { error, message, .. }) => response
                .with_error_code(error.code())
                .with_error_message(message.map(|message| StrBytes::from_string(message.into_owned())))
                .with_entries(None),
        })
    }
}

fn entries(request: &DescribeClientQuotasRequest, ctx: &Context<'_>) -> Result<Vec<EntryData>, Failure> {
    ctx.check_cluster(Operation::DescribeConfigs)?;
    check(&request.components)?;
    let quotas = ctx.broker.topics.image().access.quotas.clone();
    let meant = quotas.0.iter().filter(|(entity, _)| is_meant(entity, &request.components, request.strict));
    Ok(ResponseLimit::new(ctx).collect(meant.map(|(entity, limits)| entry(entity, limits)))?)
}

/// Whether an entity has all that the filter names and, if it is strict, nothing else.
fn is_meant(entity: &QuotaEntity, filter: &[ComponentData], is_strict: bool) -> bool {
    let fits = |component: &ComponentData| match (entity.get(component.entity_type.as_str()), component.match_type) {
        (None, _) => false,
        (Some(_), ANY) => true,
        (Some(name), _) => name.as_deref() == component._match.as_ref().map(|name| name.as_str()),
    };
    (!is_strict || entity.len() == filter.len()) && filter.iter().all(fits)
}

fn entry(entity: &QuotaEntity, limits: &BTreeMap<String, Limit>) -> EntryData {
    let text = |text: &String| StrBytes::from_string(text.clone());
    let named = |(kind, name): (&String, &Option<String>)| {
        EntityData::default().with_entity_type(text(kind)).with_entity_name(name.as_ref().map(text))
    };
    let value = |(key, limit): (&String, &Limit)| ValueData::default().with_key(text(key)).with_value(limit.0);
    EntryData::default().with_entity(entity.iter().map(named).collect()).with_values(limits.iter().map(value).collect())
}

fn check(filter: &[ComponentData]) -> Result<(), Failure> {
    let invalid = |message: String| Err(Failure::with(ResponseError::InvalidRequest, message));
    let mut seen = [false; KINDS.len()];
    for component in filter {
        let kind = component.entity_type.as_str();
        if kind.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        let Some(at) = KINDS.iter().position(|known| *known == kind) else {
            return Err(Failure::with(ResponseError::UnsupportedVersion, format!("Unsupported entity type {kind}")));
        };
        if std::mem::replace(&mut seen[at], true) {
            return invalid(format!("Entity type {kind} cannot appear more than once in the filter."));
        }
        match (component.match_type, &component._match) {
            (EXACT, None) => {
                return invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned());
            }
            (DEFAULT, Some(_)) => {
                return invalid("Request specified MATCH_TYPE_DEFAULT, but also specified a match string.".to_owned());
            }
            (ANY, Some(_)) => {
                return invalid(
                    "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.".to_owned(),
                );
            }
            (EXACT | DEFAULT | ANY, _) => {}
            (unknown, _) => return invalid(format!("Unknown match type {unknown}")),
        }
    }
    let [user, client, ip] = seen;
    if ip && (user || client) {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter \
             component."
                .to_owned(),
        );
    }
    Ok(())
}
