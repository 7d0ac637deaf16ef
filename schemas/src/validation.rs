//! Checks produced keys and values against the registry.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};

use crate::budget::Budget;
use crate::error::Error;
use crate::framing::{Framed, SchemaId};
use crate::registry::definition::Stored;
use crate::registry::subject::Subject;
use crate::registry::{Registry, Version};
use crate::schema::{Format, Purpose, Schema};

/// The most bytes of parsed schemas that are kept.
const CACHE_BYTES: usize = 128 << 20;
/// The steps of a [`Budget`] that a search in the registry takes.
const LOOKUP_STEPS: u64 = 100;

/// The subject that a schema must be registered in. It is in the default context.
pub enum SubjectRule {
    Exactly(String),
    /// The name of the record type, after this prefix.
    RecordName(String),
}

/// Why a key or value is not accepted. The text follows "its key" or "its value".
#[derive(Debug, PartialEq, Eq)]
pub enum Violation {
    Invalid(String),
    /// A later state of the registry may accept it.
    Unregistered(String),
    /// A budget has ended before the check.
    TooExpensive,
}

/// The budgets of a batch.
pub struct Budgets {
    pub records: Budget,
    /// For schemas that are not in the cache.
    pub parsing: Budget,
}

/// Parsed schemas, by the address of the stored one, which each entry keeps alive.
#[derive(Default)]
pub struct SchemaCache(RwLock<Cached>);

#[derive(Default)]
struct Cached {
    schemas: HashMap<usize, (Arc<Stored>, Arc<Schema>)>,
    bytes: usize,
}

impl SchemaCache {
    fn get(&self, registry: &Registry, version: &Version, budget: &mut Budget) -> Result<Arc<Schema>, Error> {
        let key = Arc::as_ptr(&version.schema).addr();
        if let Some((_, known)) = self.0.read().unwrap_or_else(PoisonError::into_inner).schemas.get(&key) {
            return Ok(known.clone());
        }
        budget.spend(LOOKUP_STEPS)?;
        let schema =
            Arc::new(registry.parse(&version.subject, &version.schema.definition, Purpose::Records, budget)?);
        let bytes = schema.footprint() + version.bytes();
        let mut cached = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let evicted = (cached.bytes + bytes > CACHE_BYTES).then(|| std::mem::take(&mut *cached));
        cached.bytes += bytes;
        cached.schemas.insert(key, (version.schema.clone(), schema.clone()));
        // Request workers wait for the lock, so it is released first.
        drop(cached);
        drop(evicted);
        Ok(schema)
    }
}

/// Checks the keys or the values of one batch.
pub struct Validator<'a> {
    registry: &'a Registry,
    cache: &'a SchemaCache,
    subject: SubjectRule,
    checks_payload: bool,
    /// The last schema that was found in its subject.
    last: Option<Accepted>,
    /// The prefix of that schema, if it is all that has to be checked.
    sufficient_prefix: Option<[u8; 5]>,
}

struct Accepted {
    id: SchemaId,
    format: Format,
    /// The message that names the subject, if one does.
    message: Option<Vec<u32>>,
    /// `None` if payloads are not checked.
    schema: Option<Arc<Schema>>,
}

impl<'a> Validator<'a> {
    pub fn new(registry: &'a Registry, cache: &'a SchemaCache, subject: SubjectRule, checks_payload: bool) -> Self {
        Validator { registry, cache, subject, checks_payload, last: None, sufficient_prefix: None }
    }

    /// Whether [`Validator::check`] would accept this data in a record without headers, judged only by its first bytes.
    #[inline]
    pub fn has_accepted_prefix(&self, data: &[u8]) -> bool {
        self.sufficient_prefix.is_some_and(|prefix| data.first_chunk() == Some(&prefix))
    }

    /// `header` is as for [`Framed::parse`].
    pub fn check(&mut self, data: &[u8], header: Option<&[u8]>, budgets: &mut Budgets) -> Result<(), Violation> {
        let framed = Framed::parse(data, header).ok_or_else(|| {
            Violation::Invalid("has no schema id: write it with a serializer for the Schema Registry".to_owned())
        })?;
        let is_same = |it: &Accepted| {
            let has_message =
                |known: &Vec<u32>| framed.payload(it.format).is_ok_and(|(message, _)| *message == **known);
            it.id == framed.id && it.message.as_ref().is_none_or(has_message)
        };
        if !self.last.as_ref().is_some_and(is_same) {
            let accepted = self.find(&framed, budgets)?;
            let is_sufficient = accepted.schema.is_none() && accepted.message.is_none();
            let is_prefixed = header.is_none() && matches!(framed.id, SchemaId::Number(_));
            self.sufficient_prefix = data.first_chunk().copied().filter(|_| is_sufficient && is_prefixed);
            self.last = Some(accepted);
        }
        let Some(Accepted { format, schema: Some(schema), .. }) = &self.last else { return Ok(()) };
        let checked =
            framed.payload(*format).and_then(|(it, payload)| schema.check(&it, payload, &mut budgets.records));
        checked.map_err(|error| mismatch(framed.id, error))
    }

    fn find(&self, framed: &Framed<'_>, budgets: &mut Budgets) -> Result<Accepted, Violation> {
        let (registry, id) = (self.registry, framed.id);
        let failed = |error| mismatch(id, error);
        budgets.records.spend(LOOKUP_STEPS).map_err(failed)?;
        let version = match id {
            SchemaId::Number(id) => registry.with_id(Subject::default(), id).next(),
            SchemaId::Guid(guid) => registry.with_guid(guid).next(),
        };
        // The producer may lack the permission to read that schema, so this reveals nothing of it.
        let unregistered = || {
            let subject = match &self.subject {
                SubjectRule::Exactly(subject) => subject.clone(),
                SubjectRule::RecordName(prefix) => format!("{prefix}<record name>"),
            };
            Violation::Unregistered(format!("has the schema id {id}, which is not registered in subject {subject}"))
        };
        let version = version.ok_or_else(unregistered)?;
        let format = version.schema.definition.format;
        let mut parsed = || self.cache.get(registry, version, &mut budgets.parsing).map_err(failed);
        let (subject, message) = match &self.subject {
            SubjectRule::Exactly(subject) => (Subject::new(subject), None),
            SubjectRule::RecordName(prefix) => {
                let (message, _) = framed.payload(format).map_err(failed)?;
                let name = parsed()?.record_name(&message).ok_or_else(unregistered)?;
                (Subject::new(&format!("{prefix}{name}")), (format == Format::Protobuf).then(|| message.into_owned()))
            }
        };
        let subject = registry.alias(&subject).unwrap_or(subject);
        let is_registered = match id {
            SchemaId::Number(id) => registry.has_id(&subject, id),
            SchemaId::Guid(guid) => registry.has_guid(&subject, guid),
        };
        if !is_registered || !subject.context_prefix().is_empty() {
            return Err(unregistered());
        }
        Ok(Accepted { id, format, message, schema: self.checks_payload.then(parsed).transpose()? })
    }
}

fn mismatch(id: SchemaId, error: Error) -> Violation {
    match error {
        Error::Invalid(reason) => Violation::Invalid(format!("cannot be read with schema {id}: {reason}")),
        Error::TooExpensive => Violation::TooExpensive,
    }
}
