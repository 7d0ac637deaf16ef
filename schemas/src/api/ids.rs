//! Reads a schema by its id or GUID.

use serde_json::json;
use serde_json::value::RawValue;

use super::request::View;
use super::response::NamedBy;
use super::{ApiError, Call, Code, Operation, Result};
use crate::framing::SchemaId;
use crate::registry::Version;
use crate::registry::record::to_json;
use crate::registry::subject::Subject;

impl<'a> Call<'a> {
    /// Needs the permission to read one of the schema's subjects.
    pub(super) fn by_id(&mut self, id: SchemaId, view: View) -> Result<String> {
        let registry = self.registry;
        let mut versions: Box<dyn Iterator<Item = &Version>> = match id {
            SchemaId::Number(id) => Box::new(registry.with_id(self.context_of(id), id)),
            SchemaId::Guid(guid) => Box::new(registry.with_guid(guid)),
        };
        let is_readable = |it: &&Version| self.would_allow(Operation::Read, &it.subject);
        let first = versions.find(is_readable).ok_or_else(|| self.not_found(id))?;
        let readable = [first].into_iter().chain(versions.filter(is_readable));
        let listed = readable.filter(|it| !it.is_deleted || self.request.flag("deleted"));
        match view {
            View::Definition => {
                // Karapace's REST proxy compares the topic's subject with this list.
                let (live, subjects) = if self.request.flag("includeSubjects") {
                    let listed = Vec::from_iter(listed);
                    (listed.iter().copied().find(|it| !it.is_deleted), Some(self.subjects_of(listed)?))
                } else {
                    ({ listed }.find(|it| !it.is_deleted), None)
                };
                let mut response = match id {
                    SchemaId::Number(_) => {
                        self.response(self.in_named_subject(first).or(live).unwrap_or(first), NamedBy::Id)?
                    }
                    SchemaId::Guid(_) => self.response(first, NamedBy::Guid)?,
                };
                response.max_id =
                    self.request.flag("fetchMaxId").then(|| registry.highest_id(&first.subject.context()));
                let subjects = subjects.map(RawValue::from_string).transpose();
                response.subjects = subjects.map_err(|error| Code::Store.because(error.to_string()))?;
                Ok(to_json(&response))
            }
            View::Text => {
                drop(listed);
                Ok(self.formatted(first)?.into_owned().text)
            }
            View::Subjects => self.subjects_of(Vec::from_iter(listed)),
            View::Versions => self
                .page(&Vec::from_iter(listed), |it| json!({ "subject": it.subject, "version": it.number }).to_string()),
            View::Ids => {
                let mut ids = Vec::from_iter(listed.map(|it| (it.subject.context_name(), it.schema.id)));
                ids.sort_unstable();
                ids.dedup();
                self.page(&ids, |(context, id)| json!({ "context": context, "id": id }).to_string())
            }
        }
    }

    /// The JSON list of the subjects of these versions, which are in order.
    fn subjects_of(&self, mut versions: Vec<&Version>) -> Result<String> {
        versions.dedup_by_key(|it| &it.subject);
        self.page(&versions, |it| to_json(&it.subject))
    }

    /// The latest version with the id of `other` in the subject that the request names.
    fn in_named_subject(&self, other: &Version) -> Option<&'a Version> {
        let subject = other.subject.sibling(self.request.parameter("subject")?);
        let found = self.registry.versions_with_id(&subject, other.schema.id).max_by_key(|it| !it.is_deleted);
        found
            .filter(|it| it.subject.context() == other.subject.context() && self.would_allow(Operation::Read, &subject))
    }

    /// The context of the parameter `subject`. Deserializers send it without a context, and then it is one in which a subject
    /// of that name has the id. The default context comes first, so that a writer of another cannot replace its schemas.
    fn context_of(&self, id: i32) -> Subject {
        let subject = self.request.context.sibling(self.request.parameter("subject").unwrap_or_default());
        let named = subject.context();
        if subject.is_empty() || !named.is_empty() || self.registry.with_id(named.clone(), id).next().is_some() {
            return named;
        }
        self.registry.contexts().find(|it| self.registry.has_id(&it.sibling(&subject), id)).cloned().unwrap_or(named)
    }

    /// A hidden schema and a missing one get the same response.
    fn not_found(&self, id: SchemaId) -> ApiError {
        match self.authorize(Operation::Read, &Subject::default()) {
            Ok(()) => Code::SchemaNotFound.because(format!("Schema {id} not found")),
            Err(_) => Code::Forbidden.because(format!("Schema {id} is in no subject that an ACL allows you to read.")),
        }
    }
}
