//! Registers a version, with an id that the registry assigns or, in the mode IMPORT, that the caller gives.

use std::sync::Arc;

use serde_json::json;
use uuid::Uuid;

use super::body::{SchemaBody, unsupported};
use super::candidate::{Candidate, Search};
use super::response::NamedBy;
use super::{Call, Code, Operation, Result};
use crate::error::{Error, excerpt};
use crate::registry::definition::{Annotation, Definition, Match, Stored, secure_hash};
use crate::registry::record::to_json;
use crate::registry::settings::Mode;
use crate::registry::subject::{GLOBAL_CONTEXT, Subject};
use crate::registry::{Record, Version};
use crate::schema::Format;

const MAX_SUBJECT_BYTES: usize = 1_024;
/// A context is never removed, because its ids stay reserved.
const MAX_CONTEXTS: usize = 1_000;

pub(super) fn check_name(subject: &Subject) -> Result<()> {
    if subject.len() <= MAX_SUBJECT_BYTES && !subject.contains(char::is_control) {
        return Ok(());
    }
    let rule = format!("at most {MAX_SUBJECT_BYTES} bytes, and no control characters");
    Err(Code::InvalidSubject.because(format!("The specified subject {:?} must have {rule}.", subject.to_string())))
}

impl Call<'_> {
    pub(super) fn register(&mut self, subject: &Subject) -> Result<String> {
        check_name(subject)?;
        if subject.is_context() || subject.starts_with(GLOBAL_CONTEXT) || subject.starts_with(":*:") {
            return Err(
                Code::InvalidSubject.because(format!("The specified subject '{subject}' is reserved for contexts."))
            );
        }
        let body = SchemaBody::parse(self.request.json()?)?;
        if body.deleted == Some(true) {
            return Err(unsupported("deleted"));
        }
        let submission = self.submission(subject, &body)?;
        let live = Vec::from_iter(self.registry.live_versions(subject));
        let [id, number] = [body.id, body.version].map(|number| number.filter(|it| *it > 0));
        // With the version -1, the schema becomes the latest version even if an older one has it.
        let wanted = if body.version == Some(-1) { live.last().map(|it| it.number) } else { number };
        let is_requested =
            |it: &&Version| id.is_none_or(|id| id == it.schema.id) && wanted.is_none_or(|number| number == it.number);
        let requested = Vec::from_iter(live.iter().copied().filter(is_requested));
        let mut candidate = match self.search(subject, &submission, &requested)? {
            Search::Found(existing) => return self.registered(existing, &submission.given),
            Search::New(candidate) => candidate,
        };
        if let Err(error) = self.check_writable(subject) {
            // Clients spell one Protobuf file in ways that are separate versions, and a read-only subject cannot add those.
            let versions = if candidate.definition.format == Format::Protobuf { &requested[..] } else { &[] };
            let similar = self.find(&candidate, versions, Match::Lenient)?.ok_or(error)?;
            return self.registered(similar, &submission.given);
        }
        self.declare(&subject.context())?;
        let last = self.registry.last_number(subject);
        let number = number.or(last.checked_add(1));
        let number = number.ok_or_else(|| Code::InvalidVersion.because("The subject has no higher version number."))?;
        let schema = match (self.registry.mode(subject) == Mode::Import, id) {
            (true, Some(id)) => self.import(subject, number, id, body.guid.as_deref(), &candidate)?,
            (false, None) if number - 1 != last => {
                return Err(Code::InvalidSchema.because(format!(
                    "Version is not one more than previous version: {number} does not follow {last}."
                )));
            }
            (false, None) => {
                self.check_new(subject, &candidate, &live)?;
                let definition = &mut candidate.definition;
                if body.version.is_some_and(|it| it != 0) || definition.version_property().is_some() {
                    definition.metadata = Some(Annotation::with_version(definition.metadata.as_ref(), Some(number)));
                }
                self.assign_id(subject, candidate.definition)?
            }
            (is_import, _) => {
                let problem = if is_import { "read-write mode: give an id" } else { "import mode: give no id" };
                return Err(
                    Code::NotPermitted.because(format!("Subject {subject} is not in {problem}, or change the mode."))
                );
            }
        };
        let version = Version { subject: subject.clone(), number, schema, is_deleted: false, timestamp_ms: None };
        self.check_capacity(version.bytes())?;
        self.records.push(Record::of_version(&version));
        self.registered(&version, &submission.given)
    }

    /// Clients replace their schema with one in the response. So without a `format`, it has one only to add metadata or rules,
    /// with their own text.
    fn registered(&mut self, version: &Version, given: &Definition) -> Result<String> {
        let Version { subject, number, schema, .. } = version;
        if self.request.has_strict_client {
            return Ok(json!({ "id": schema.id }).to_string());
        }
        if self.request.parameter("format").is_some() {
            return self.describe(version);
        }
        if schema.definition.annotations().eq(given.annotations()) {
            return Ok(
                json!({ "id": schema.id, "guid": schema.guid, "subject": subject, "version": number }).to_string()
            );
        }
        let mut response = self.response(version, NamedBy::Subject)?;
        let definition = response.definition.to_mut();
        definition.text.clone_from(&given.text);
        if given.references.is_empty() {
            definition.references.clear();
        }
        Ok(to_json(&response))
    }

    /// Adds the record of a new context.
    fn declare(&mut self, context: &Subject) -> Result<()> {
        if self.registry.contexts().len() >= MAX_CONTEXTS && self.registry.contexts().all(|it| it != context) {
            return Err(Code::TooLarge.because(format!("The registry has {MAX_CONTEXTS} contexts: use one of those.")));
        }
        if !context.is_empty() && !self.registry.is_declared(context) {
            self.records.push(Record::of_context(context));
        }
        Ok(())
    }

    fn check_new(&mut self, subject: &Subject, candidate: &Candidate<'_>, live: &[&Version]) -> Result<()> {
        candidate.validate()?;
        let dependencies = self.registry.dependencies(subject, &candidate.definition)?;
        // Not every client can resolve a soft-deleted reference.
        if let Some((_, Version { subject, number, .. })) = dependencies.iter().find(|(_, it)| it.is_deleted) {
            return Err(Error::invalid(format!("the referenced version {number} of '{subject}' is deleted")).into());
        }
        match self.check_compatible(subject, candidate, live) {
            // That permission could also set the level NONE.
            Err(_) if self.request.flag("force") => self.authorize(Operation::AlterConfigs, subject),
            result => result,
        }
    }

    fn check_compatible(&mut self, subject: &Subject, candidate: &Candidate<'_>, live: &[&Version]) -> Result<()> {
        let reasons = self.incompatibilities(candidate, live)?;
        if reasons.is_empty() {
            return Ok(());
        }
        let level = to_json(&self.registry.config(subject).compatibility_level.unwrap_or_default());
        Err(Code::Incompatible.because(format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{}] \
             at the level {level}",
            reasons.join("; ")
        )))
    }

    /// The same definition has the same id in every subject of a context.
    fn assign_id(&self, subject: &Subject, definition: Definition) -> Result<Arc<Stored>> {
        let context = subject.context();
        if let Some(known) = self.registry.with_definition(&definition).find(|it| it.subject.context() == context) {
            return Ok(known.schema.clone());
        }
        let id = self.registry.highest_id(&context).checked_add(1);
        let id = id.ok_or_else(|| Code::NotPermitted.because("The context has no higher id: use another context."))?;
        Ok(self.stored(&context, id, None, definition))
    }

    fn import(
        &mut self,
        subject: &Subject,
        number: i32,
        id: i32,
        guid: Option<&str>,
        candidate: &Candidate<'_>,
    ) -> Result<Arc<Stored>> {
        let invalid = |text| Code::BadRequest.because(format!("The member 'guid' is not a UUID: {}", excerpt(text)));
        let guid =
            guid.filter(|it| !it.is_empty()).map(|it| Uuid::parse_str(it).map_err(|_| invalid(it))).transpose()?;
        if let Some(other) = self.registry.version(subject, number).filter(|it| it.schema.id != id) {
            let dependencies = self.registry.dependencies(subject, &candidate.definition)?;
            if !other.is_deleted || dependencies.iter().any(|(_, it)| (&it.subject, it.number) == (subject, number)) {
                let other = other.schema.id;
                return Err(
                    Code::IdMismatch.because(format!("Version {number} of '{subject}' has the id {other}, not {id}."))
                );
            }
            self.displace(other)?;
        }
        let Some(known) = self.registry.with_id(subject.context(), id).next() else {
            return Ok(self.stored(&subject.context(), id, guid, candidate.definition.clone()));
        };
        let is_annotated_alike = known.schema.definition.annotations().eq(candidate.definition.annotations());
        if is_annotated_alike && self.find(candidate, &[known], Match::Strict)?.is_some() {
            return Ok(known.schema.clone());
        }
        Err(Code::NotPermitted.because(format!(
            "Overwrite new schema with id {id} is not permitted: import into another context, or delete the schema \
             that has this id permanently."
        )))
    }

    /// The digest omits the format and the context of references, so it may already be the GUID of another schema.
    fn stored(&self, context: &Subject, id: i32, guid: Option<Uuid>, definition: Definition) -> Arc<Stored> {
        let stored = Stored::new(id, guid, None, definition);
        let definition = &stored.definition;
        let is_taken = stored.guids().filter_map(|it| self.registry.with_guid(it).next()).any(|it| {
            it.schema.definition != *definition
                || (!definition.references.is_empty() && it.subject.context() != *context)
        });
        if !is_taken {
            return Arc::new(stored);
        }
        let guid = Uuid::from_u128(secure_hash(&format!("{context:?}{definition:?}")));
        Arc::new(Stored::new(id, Some(guid), None, stored.definition))
    }
}
