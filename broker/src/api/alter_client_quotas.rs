//! AlterClientQuotas, 0 and 1 (KIP-546): sets and removes quotas of users, client ids and addresses. Refusals use Kafka's words;
//! entries that stand are carried out beside those that do not.

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::access::{AccessChange, Limit, QuotaEntity, Quotas};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::quota::Kind;
use jackdaw_broker_core::quota::rules::{CLIENT_ID, CONNECTION_RATE, IP, USER};
use jackdaw_protocol::messages::alter_client_quotas_request::{EntryData as Entry, OpData as Op};
use jackdaw_protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use jackdaw_protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse, ResponseError, StrBytes};
use jackdaw_security::acl::Operation;

use super::create_acls::check_count;
use super::errors::{self, Failure};
use super::shared::response_budget::Room;
use super::{Context, Forwarded, Handler, Reply};
use crate::net::is_known;

/// What became of the entries, each entity once.
type Results = Vec<(QuotaEntity, Option<Failure>)>;

impl Handler for AlterClientQuotasRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterClientQuotasResponse> {
        if let Err(failure) = ctx.check_cluster(Operation::AlterConfigs).and_then(|()| check_count(self.entries.len()))
        {
            return Reply::Now(refused(&self.entries, &failure));
        }
        let checked = ctx.broker.blocking(|| {
            let checked: Vec<_> = self.entries.iter().map(check).collect();
            ctx.broker.topics.change(|catalog| {
                let (changes, results) = alter(&catalog.image().access.quotas, &self.entries, checked);
                let changes = if self.validate_only { Vec::new() } else { changes };
                let (records, changed): (Vec<Record>, Vec<&Entry>) = changes.into_iter().unzip();
                (records, (changed, results))
            })
        });
        Reply::Now(match checked {
            Ok((changed, results)) => {
                changed.into_iter().for_each(|entry| tell(ctx, entry));
                answer(results)
            }
            Err(error) => refused(&self.entries, &errors::change(&error)),
        })
    }
}

/// The audit log has which quotas changed, and whose.
fn tell(ctx: &Context<'_>, entry: &Entry) {
    let whose = in_java(&entity(entry));
    entry.ops.iter().for_each(|op| ctx.tell_set(if op.remove { "removed" } else { "set" }, &op.key, &whose));
}

impl Forwarded for AlterClientQuotasRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> AlterClientQuotasResponse {
        refused(&self.entries, &Failure::with(error, message.to_owned()))
    }
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::with(ResponseError::InvalidRequest, message.into())
}

fn entity(entry: &Entry) -> QuotaEntity {
    let named = entry.entity.iter();
    named
        .map(|named| (named.entity_type.to_string(), named.entity_name.as_ref().map(|name| name.to_string())))
        .collect()
}

/// Checks an entry by itself. May wait for the address of a host.
fn check(entry: &Entry) -> Result<(), Failure> {
    let entity = entity(entry);
    if entity.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    for (kind, name) in &entity {
        if ![USER, CLIENT_ID, IP].contains(&kind.as_str()) {
            return Err(invalid(format!("Unhandled client quota entity type: {kind}")));
        }
        if name.as_ref().is_some_and(String::is_empty) {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
    }
    let of_address = entity.get(IP);
    if of_address.is_some() && entity.len() > 1 {
        let message = "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
        return Err(invalid(message));
    }
    if let Some(host) = of_address.and_then(Option::as_ref).filter(|host| !is_known(host)) {
        return Err(invalid(format!("{host} is not a valid IP or resolvable host.")));
    }
    entry.ops.iter().filter(|op| !op.remove).try_for_each(|op| check_value(op, of_address.is_some()))
}

fn check_value(Op { key, value, .. }: &Op, of_address: bool) -> Result<(), Failure> {
    let key = key.as_str();
    let kind = Kind::ALL.into_iter().find(|kind| kind.key() == key);
    if !(if of_address { key == CONNECTION_RATE } else { kind.is_some() }) {
        return Err(invalid(format!("Invalid configuration key {key}")));
    }
    // No number is neither.
    if !value.is_finite() || *value <= 0.0 {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    let (most, name) = match kind {
        Some(Kind::Request | Kind::Mutation) => return Ok(()),
        Some(Kind::Produce | Kind::Fetch) => (i64::MAX as f64, "a LONG"),
        None => (f64::from(i32::MAX), "an INT"),
    };
    if *value > most {
        return Err(invalid(format!("Proposed value for {key} is too large for {name}.")));
    }
    if value.fract() > 1e-6 {
        return Err(invalid(format!("{key} cannot be a fractional value.")));
    }
    Ok(())
}

/// The records to be made, each with the entry that asks for it, and what became of all entries.
fn alter<'a>(
    quotas: &Quotas,
    entries: &'a [Entry],
    checked: Vec<Result<(), Failure>>,
) -> (Vec<(Record, &'a Entry)>, Results) {
    let (mut changes, mut results) = (Vec::new(), Results::new());
    let mut places: BTreeMap<QuotaEntity, usize> = BTreeMap::new();
    for (entry, checked) in entries.iter().zip(checked) {
        let entity = entity(entry);
        let names: BTreeMap<&str, &Op> = entry.ops.iter().map(|op| (op.key.as_str(), op)).collect();
        let ignored = || Some(invalid(format!("Ignoring duplicate entity {}", in_java(&entity))));
        if let Some(place) = places.get(&entity) {
            results[*place].1 = ignored();
            continue;
        }
        places.insert(entity.clone(), results.len());
        if names.len() < entry.ops.len() {
            results.push((entity.clone(), ignored()));
            continue;
        }
        if checked.is_ok() {
            changes.extend(change(quotas, &entity, &entry.ops).map(|record| (record, entry)));
        }
        results.push((entity, checked.err()));
    }
    (changes, results)
}

/// The record of a change; none where nothing changes.
fn change(quotas: &Quotas, entity: &QuotaEntity, ops: &[Op]) -> Option<Record> {
    let before = quotas.0.get(entity).cloned().unwrap_or_default();
    let mut limits = before.clone();
    for op in ops {
        match op.remove {
            true => limits.remove(op.key.as_str()),
            false => limits.insert(op.key.to_string(), Limit(op.value)),
        };
    }
    let entity = entity.clone().into_iter().collect();
    (limits != before).then_some(Record::AccessChanged { change: AccessChange::Quotas { entity, limits } })
}

/// As Kafka prints it.
fn in_java(entity: &QuotaEntity) -> String {
    let named = entity.iter().map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("null")));
    format!("ClientQuotaEntity(entries={{{}}})", named.collect::<Vec<_>>().join(", "))
}

fn refused(entries: &[Entry], failure: &Failure) -> AlterClientQuotasResponse {
    let mut room = Room::for_messages();
    let result = |entry: &Entry| {
        let entity = entry.entity.iter().map(|named| {
            EntityData::default()
                .with_entity_type(named.entity_type.clone())
                .with_entity_name(named.entity_name.clone())
        });
        let result = EntryData::default().with_entity(entity.collect());
        result.with_error_code(failure.error.code()).with_error_message(room.message(failure))
    };
    AlterClientQuotasResponse::default().with_entries(entries.iter().map(result).collect())
}

fn answer(results: Results) -> AlterClientQuotasResponse {
    let named = |(kind, name): (String, Option<String>)| {
        let data = EntityData::default().with_entity_type(StrBytes::from_string(kind));
        data.with_entity_name(name.map(StrBytes::from_string))
    };
    let entry = |(entity, failure): (QuotaEntity, Option<Failure>)| {
        let told = EntryData::default().with_entity(entity.into_iter().map(named).collect()).with_error_message(None);
        match failure {
            None => told,
            Some(Failure { error, message, .. }) => told
                .with_error_code(error.code())
                .with_error_message(message.map(|message| StrBytes::from_string(message.into_owned()))),
        }
    };
    AlterClientQuotasResponse::default().with_entries(results.into_iter().map(entry).collect())
}
