//! Lists subjects and reads their versions.

use super::request::Selector;
use super::response::SchemaResponse;
use super::{ApiError, Call, Code, Operation, Result};
use crate::registry::Version;
use crate::registry::record::to_json;
use crate::registry::subject::Subject;

/// Begins a `subjectPrefix` that applies in every context.
const ALL_CONTEXTS: &str = ":*:";

pub(super) fn subject_not_found(subject: &Subject) -> ApiError {
    Code::SubjectNotFound.because(format!("Subject '{subject}' not found."))
}

impl<'a> Call<'a> {
    pub(super) fn list_contexts(&self) -> Result<String> {
        let is_visible = |context: &&Subject| {
            let mut versions = self.registry.versions_with_prefix((*context).clone());
            !context.is_empty() && versions.any(|it| self.would_allow(Operation::Describe, &it.subject))
        };
        let others = self.registry.contexts().filter(is_visible).map(Subject::context_name);
        self.page(&Vec::from_iter(["."].into_iter().chain(others)), to_json)
    }

    pub(super) fn list_subjects(&self) -> Result<String> {
        let default = if self.request.context.is_empty() { ALL_CONTEXTS } else { "" };
        let mut versions = self.with_prefix(default, Operation::Describe);
        versions.dedup_by_key(|it| &it.subject);
        if self.request.flag("deletedOnly") {
            versions.retain(|it| self.registry.live_versions(&it.subject).next().is_none());
        }
        self.page(&versions, |it| to_json(&it.subject))
    }

    pub(super) fn list_schemas(&self) -> Result<String> {
        let mut versions = self.with_prefix("", Operation::Read);
        if self.request.flag("latestOnly") {
            let subjects = versions.chunk_by(|left, right| left.subject == right.subject);
            versions = subjects.filter_map(|it| it.last().copied()).collect();
        }
        self.page(&versions, |it| to_json(&SchemaResponse::of(it)))
    }

    /// The versions that `subjectPrefix`, `deleted` and `deletedOnly` select, and on which the operation is allowed.
    fn with_prefix(&self, default: &str, operation: Operation) -> Vec<&'a Version> {
        let prefix = self.request.parameter("subjectPrefix").unwrap_or(default);
        let prefixes = match prefix.strip_prefix(ALL_CONTEXTS).filter(|it| !it.starts_with(":.")) {
            Some(prefix) => self.registry.contexts().map(|it| it.sibling(prefix)).collect(),
            None => vec![self.request.context.sibling(prefix)],
        };
        let versions = prefixes.into_iter().flat_map(|it| self.registry.versions_with_prefix(it));
        versions.filter(self.deletion_filter()).filter(|it| self.would_allow(operation, &it.subject)).collect()
    }

    fn deletion_filter(&self) -> impl Fn(&&Version) -> bool + use<> {
        let (also, only) = (self.request.flag("deleted"), self.request.flag("deletedOnly"));
        move |it| if it.is_deleted { also || only } else { !only }
    }

    /// The versions that `deleted` and `deletedOnly` select, of which there is at least one.
    pub(super) fn selected_versions(&self, subject: &Subject) -> Result<Vec<&'a Version>> {
        let versions = Vec::from_iter(self.registry.versions(subject).filter(self.deletion_filter()));
        if versions.is_empty() { Err(subject_not_found(subject)) } else { Ok(versions) }
    }

    pub(super) fn list_versions(&self, subject: &Subject) -> Result<String> {
        self.page(&self.selected_versions(subject)?, |it| it.number.to_string())
    }

    /// The latest version is a soft-deleted one only if the subject has no other.
    pub(super) fn select(&self, subject: &Subject, selector: Selector, with_deleted: bool) -> Result<&'a Version> {
        let registry = self.registry;
        let is_visible = |it: &&Version| with_deleted || !it.is_deleted;
        let latest = registry.live_versions(subject).next_back().or_else(|| registry.versions(subject).next_back());
        let latest = latest.filter(is_visible).ok_or_else(|| subject_not_found(subject))?;
        let Selector::Number(number) = selector else { return Ok(latest) };
        let found = registry.version(subject, number).filter(is_visible);
        found.ok_or_else(|| Code::VersionNotFound.because(format!("Version {number} not found.")))
    }

    pub(super) fn show_version(&mut self, subject: &Subject, selector: Selector) -> Result<String> {
        self.describe(self.select(subject, selector, self.request.flag("deleted"))?)
    }

    pub(super) fn show_text(&mut self, subject: &Subject, selector: Selector) -> Result<String> {
        Ok(self.text(self.select(subject, selector, self.request.flag("deleted"))?)?.into_owned())
    }

    pub(super) fn list_referrers(&self, subject: &Subject, selector: Selector) -> Result<String> {
        let referrers = self.registry.referrers(self.select(subject, selector, true)?).filter(self.deletion_filter());
        let visible = referrers.filter(|it| self.would_allow(Operation::Describe, &it.subject));
        let mut ids = Vec::from_iter(visible.map(|it| it.schema.id));
        ids.sort_unstable();
        ids.dedup();
        self.page(&ids, i32::to_string)
    }

    pub(super) fn find_by_metadata(&mut self, subject: &Subject) -> Result<String> {
        let wanted = Vec::from_iter(self.request.parameters("key").zip(self.request.parameters("value")));
        let found = self.selected_versions(subject)?.into_iter().rfind(|it| {
            let properties = it.schema.definition.properties();
            wanted.iter().all(|(key, value)| properties[key] == *value)
        });
        self.describe(found.ok_or_else(|| Code::SchemaNotFound.because("No version has this metadata."))?)
    }
}
