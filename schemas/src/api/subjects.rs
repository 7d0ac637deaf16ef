//! Lists subjects and reads their versions.

use std::collections::{BTreeMap, BTreeSet};

use super::request::{Action, Route, Selector};
use super::response::{NamedBy, try_page};
use super::{ApiError, Call, Code, Operation, Result};
use crate::registry::Version;
use crate::registry::record::{Key, to_json};
use crate::registry::subject::Subject;

/// Begins a `subjectPrefix` that applies in every context.
const ALL_CONTEXTS: &str = ":*:";

pub(super) fn subject_not_found(subject: &Subject) -> ApiError {
    Code::SubjectNotFound.because(format!("Subject '{subject}' not found."))
}

pub(super) fn version_not_found(number: i32) -> ApiError {
    Code::VersionNotFound.because(format!("Version {number} not found."))
}

impl<'a> Call<'a> {
    pub(super) fn list_contexts(&self) -> Result<String> {
        let is_visible = |context: &&Subject| {
            let mut versions = self.registry.versions_with_prefix((*context).clone());
            !context.is_empty() && versions.any(|it| self.would_allow(Operation::Describe, &it.subject))
        };
        let others = self.registry.contexts().filter(is_visible).map(Subject::context_name);
        let prefix = self.request.parameter("contextPrefix").unwrap_or_default();
        self.page(&Vec::from_iter(["."].into_iter().chain(others).filter(|it| it.starts_with(prefix))), to_json)
    }

    pub(super) fn list_subjects(&self) -> Result<String> {
        let default = if self.request.has_context { "" } else { ALL_CONTEXTS };
        let mut versions = self.with_prefixes(self.prefixes(default), Operation::Describe);
        versions.dedup_by_key(|it| &it.subject);
        if self.request.flag("deletedOnly") {
            versions.retain(|it| self.registry.live_versions(&it.subject).next().is_none());
        }
        self.page(&versions, |it| to_json(&it.subject))
    }

    pub(super) fn list_schemas(&mut self) -> Result<String> {
        let prefixes = self.prefixes("");
        let aliases = if self.request.flag("aliases") { self.aliases(&prefixes) } else { BTreeMap::new() };
        let mut versions = self.with_prefixes(prefixes, Operation::Read);
        if !aliases.is_empty() {
            versions.extend(aliases.keys().flat_map(|it| self.registry.versions(it)).filter(self.deletion_filter()));
            versions.sort_by_key(|it| (&it.subject, it.number));
            versions.dedup_by_key(|it| (&it.subject, it.number));
        }
        if self.request.flag("latestOnly") {
            let subjects = versions.chunk_by(|left, right| left.subject == right.subject);
            versions = subjects.filter_map(|it| it.last().copied()).collect();
        }
        if let Some(name) = self.request.parameter("ruleType") {
            versions.retain(|it| it.schema.definition.has_rule_of_type(name));
        }
        try_page(self.request, &versions, &mut |version| {
            let mut response = self.response(version, NamedBy::Subject)?;
            response.aliases = aliases.get(&version.subject);
            Ok(to_json(&response))
        })
    }

    /// The readable aliases with one of the prefixes, by the subject that they name.
    fn aliases(&self, prefixes: &[Subject]) -> BTreeMap<Subject, Vec<&'a Subject>> {
        let mut found: BTreeMap<Subject, Vec<&Subject>> = BTreeMap::new();
        for alias in prefixes.iter().flat_map(|it| self.registry.with_setting(Key::Config, it)) {
            if let Some(target) = self.registry.alias(alias)
                && [alias, &target].iter().all(|it| self.would_allow(Operation::Read, it))
            {
                found.entry(target).or_default().push(alias);
            }
        }
        found
    }

    /// `subjectPrefix` in each context that it selects.
    fn prefixes(&self, default: &str) -> Vec<Subject> {
        let prefix = self.request.parameters("subjectPrefix").next().unwrap_or(default);
        let Some(prefix) = prefix.strip_prefix(ALL_CONTEXTS).filter(|it| !it.starts_with(":.")) else {
            return vec![self.request.context.sibling(prefix)];
        };
        let mut contexts = BTreeSet::from_iter(self.registry.contexts().cloned());
        if self.request.flag("aliases") {
            contexts.extend(self.registry.configured_contexts());
        }
        contexts.iter().map(|it| it.sibling(prefix)).collect()
    }

    /// The versions that the prefixes, `deleted` and `deletedOnly` select, and on which the operation is allowed.
    fn with_prefixes(&self, prefixes: Vec<Subject>, operation: Operation) -> Vec<&'a Version> {
        let versions = prefixes.into_iter().flat_map(|it| self.registry.versions_with_prefix(it));
        versions.filter(self.deletion_filter()).filter(|it| self.would_allow(operation, &it.subject)).collect()
    }

    fn deletion_filter(&self) -> impl Fn(&&Version) -> bool + use<> {
        let lists_versions = matches!(self.request.route, Route::Subject(_, Action::ListVersions));
        let also = self.request.flag("deleted") || (lists_versions && self.request.flag("deletedAsNegative"));
        let only = self.request.flag("deletedOnly");
        move |it| if it.is_deleted { also || only } else { !only }
    }

    /// The versions that `deleted` and `deletedOnly` select, of which there is at least one.
    pub(super) fn selected_versions(&self, subject: &Subject) -> Result<Vec<&'a Version>> {
        let versions = Vec::from_iter(self.registry.versions(subject).filter(self.deletion_filter()));
        if versions.is_empty() { Err(subject_not_found(subject)) } else { Ok(versions) }
    }

    pub(super) fn list_versions(&self, subject: &Subject) -> Result<String> {
        let negates = self.request.flag("deletedAsNegative");
        let number = |it: &Version| if negates && it.is_deleted { -it.number } else { it.number };
        self.page(&Vec::from_iter(self.selected_versions(subject)?.into_iter().map(number)), i32::to_string)
    }

    /// The latest version is a soft-deleted one only if the subject has no other.
    pub(super) fn select(&self, subject: &Subject, selector: Selector, with_deleted: bool) -> Result<&'a Version> {
        let registry = self.registry;
        let is_visible = |it: &&Version| with_deleted || !it.is_deleted;
        let latest = registry.live_versions(subject).next_back().or_else(|| registry.versions(subject).next_back());
        let latest = latest.filter(is_visible).ok_or_else(|| subject_not_found(subject))?;
        let Selector::Number(number) = selector else { return Ok(latest) };
        let found = registry.version(subject, number).filter(is_visible);
        found.ok_or_else(|| version_not_found(number))
    }

    pub(super) fn show_version(&mut self, subject: &Subject, selector: Selector) -> Result<String> {
        self.describe(self.select(subject, selector, self.request.flag("deleted"))?)
    }

    pub(super) fn show_text(&mut self, subject: &Subject, selector: Selector) -> Result<String> {
        Ok(self.formatted(self.select(subject, selector, self.request.flag("deleted"))?)?.into_owned().text)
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
        if self.request.parameters("key").count() != self.request.parameters("value").count() {
            return Err(Code::BadRequest.because("Each parameter 'key' needs one 'value'."));
        }
        let wanted = Vec::from_iter(self.request.parameters("key").zip(self.request.parameters("value")));
        let found = self.selected_versions(subject)?.into_iter().rfind(|it| {
            let properties = it.schema.definition.properties();
            wanted.iter().all(|(key, value)| properties[key] == *value)
        });
        self.describe(
            found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found: no version has this metadata."))?,
        )
    }
}
