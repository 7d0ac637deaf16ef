//! Registers a version, with an id that the registry assigns or, in the mode IMPORT, that the caller gives.

use std::sync::Arc;

use serde_json::json;
use uuid::Uuid;

use super::candidate::Candidate;
use super::response::SchemaResponse;
use super::{Call, Code, Result};
use crate::registry::definition::{Definition, Stored, secure_hash};
use crate::registry::record::to_json;
use crate::registry::settings::Mode;
use crate::registry::subject::{GLOBAL_CONTEXT, Subject};
use crate::registry::{Record, Version};

const MAX_SUBJECT_BYTES: usize = 1_024;
/// A context is never removed, because its ids stay reserved.
const MAX_CONTEXTS: usize = 1_000;

pub(super) fn check_name(subject: &Subject) -> Result<()> {
    if subject.len() <= MAX_SUBJECT_BYTES && !subject.contains(char::is_control) {
        return Ok(());
    }
    let rule = format!("at most {MAX_SUBJECT_BYTES} bytes, and no control characters");
    Err(Code::InvalidSubject.because(format!("The subject {:?} must have {rule}.", subject.to_string())))
}

/// Clients replace their schema with one in the response. So it has one only to add metadata or rules, with their own text.
fn registered(version: &Version, Candidate { submitted, .. }: &Candidate) -> String {
    let Version { subject, number, schema, .. } = version;
    if schema.definition.annotations().eq(submitted.annotations()) {
        return json!({ "id": schema.id, "guid": schema.guid, "subject": subject, "version": number }).to_string();
    }
    to_json(&SchemaResponse { text: submitted.text.as_str().into(), ..SchemaResponse::of(version) })
}

impl Call<'_> {
    pub(super) fn register(&mut self, subject: &Subject) -> Result<String> {
        check_name(subject)?;
        if subject.is_context() || subject.starts_with(GLOBAL_CONTEXT) || subject.starts_with(":*:") {
            return Err(Code::InvalidSubject.because(format!("The name '{subject}' is reserved for contexts.")));
        }
        let candidate = self.candidate(subject)?;
        let live = Vec::from_iter(self.registry.live_versions(subject));
        let is_requested = |it: &&Version| {
            candidate.id.is_none_or(|id| id == it.schema.id)
                && candidate.version.is_none_or(|number| number == it.number)
        };
        let requested = Vec::from_iter(live.iter().copied().filter(is_requested));
        if let Some(existing) = self.find(&candidate, &requested, |it| it.strict)? {
            return Ok(registered(existing, &candidate));
        }
        self.check_writable(subject)?;
        if self.registry.contexts().len() >= MAX_CONTEXTS
            && self.registry.contexts().all(|it| &**it != subject.context_prefix())
        {
            return Err(Code::TooLarge.because(format!("The registry has {MAX_CONTEXTS} contexts: use one of those.")));
        }
        let last = self.registry.last_number(subject);
        let number = candidate.version.or(last.checked_add(1));
        let number = number.ok_or_else(|| Code::InvalidVersion.because("The subject has no higher version number."))?;
        let schema = match (self.registry.mode(subject) == Mode::Import, candidate.id) {
            (true, Some(id)) => self.import(subject, number, id, &candidate)?,
            (false, None) if number - 1 != last => {
                return Err(
                    Code::InvalidSchema.because(format!("Version {number} does not follow the last one, {last}."))
                );
            }
            (false, None) => {
                self.check_compatible(subject, &candidate, &live)?;
                self.assign_id(subject, candidate.definition.clone())?
            }
            (is_import, _) => {
                let problem =
                    if is_import { "is in import mode: give an id" } else { "is not in import mode: give no id" };
                return Err(Code::NotPermitted.because(format!("Subject '{subject}' {problem}, or change the mode.")));
            }
        };
        let version = Version { subject: subject.clone(), number, schema, is_deleted: false };
        self.check_capacity(version.bytes())?;
        self.records.push(Record::of_version(&version));
        Ok(registered(&version, &candidate))
    }

    fn check_compatible(&mut self, subject: &Subject, candidate: &Candidate, live: &[&Version]) -> Result<()> {
        let dependencies = self.registry.dependencies(subject, &candidate.definition)?;
        // Not every client can resolve a soft-deleted reference.
        if let Some((_, Version { subject, number, .. })) = dependencies.iter().find(|(_, it)| it.is_deleted) {
            return Err(
                Code::InvalidSchema.because(format!("The referenced version {number} of '{subject}' is deleted."))
            );
        }
        let reasons = self.incompatibilities(candidate, live)?;
        if reasons.is_empty() {
            return Ok(());
        }
        let level = to_json(&self.registry.config(subject).compatibility_level.unwrap_or_default());
        Err(Code::Incompatible.because(format!(
            "The schema is incompatible with an earlier schema of subject '{subject}' at the level {level}: {}",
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
        Ok(self.stored(&context, id, definition))
    }

    fn import(&mut self, subject: &Subject, number: i32, id: i32, candidate: &Candidate) -> Result<Arc<Stored>> {
        if let Some(other) = self.registry.version(subject, number).map(|it| it.schema.id).filter(|it| *it != id) {
            return Err(
                Code::IdMismatch.because(format!("Version {number} of '{subject}' has the id {other}, not {id}."))
            );
        }
        let Some(known) = self.registry.with_id(subject.context(), id).next() else {
            return Ok(self.stored(&subject.context(), id, candidate.definition.clone()));
        };
        let is_annotated_alike = known.schema.definition.annotations().eq(candidate.definition.annotations());
        if is_annotated_alike && self.find(candidate, &[known], |it| it.strict)?.is_some() {
            return Ok(known.schema.clone());
        }
        Err(Code::NotPermitted.because(format!("The id {id} names another schema: import into another context.")))
    }

    /// The digest omits the format and the context of references, so it may already be the GUID of another schema.
    fn stored(&self, context: &Subject, id: i32, definition: Definition) -> Arc<Stored> {
        let is_taken = self.registry.with_guid(definition.digest()).next().is_some_and(|it| {
            it.schema.definition != definition
                || (!definition.references.is_empty() && it.subject.context() != *context)
        });
        let guid = is_taken.then(|| Uuid::from_u128(secure_hash(&format!("{context:?}{definition:?}"))));
        Arc::new(Stored::new(id, guid, definition))
    }
}
