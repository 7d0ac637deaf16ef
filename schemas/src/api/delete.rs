//! Deletes versions: softly, so that their ids are still served, and then permanently.

use serde_json::json;

use super::request::Selector;
use super::subjects::subject_not_found;
use super::{Call, Code, Operation, Result};
use crate::registry::record::Key;
use crate::registry::subject::Subject;
use crate::registry::{Record, Version};

impl Call<'_> {
    pub(super) fn delete_subject(&mut self, subject: &Subject) -> Result<String> {
        let all = Vec::from_iter(self.registry.versions(subject));
        let last = all.last().ok_or_else(|| subject_not_found(subject))?.number;
        let live = Vec::from_iter(self.registry.live_versions(subject));
        let codes = [Code::SubjectSoftDeleted, Code::SubjectNotSoftDeleted];
        let is_permanent = self.check_order(&format!("Subject '{subject}'"), live.is_empty(), codes)?;
        self.check_writable(subject)?;
        let deleted = if is_permanent { all } else { live };
        for version in &deleted {
            self.check_uncontested(version)?;
            self.check_unreferenced(version, &|referrer| referrer.subject != *subject)?;
        }
        if is_permanent {
            self.remove(subject, &deleted);
        } else {
            self.records.push(Record::of_subject_deletion(subject, last));
            self.remove_settings(subject);
        }
        Ok(json!(Vec::from_iter(deleted.iter().map(|it| it.number))).to_string())
    }

    pub(super) fn delete_version(&mut self, subject: &Subject, selector: Selector) -> Result<String> {
        let version = self.select(subject, selector, true)?;
        let codes = [Code::VersionSoftDeleted, Code::VersionNotSoftDeleted];
        let what = format!("Subject '{subject}' Version {}", version.number);
        let is_permanent = self.check_order(&what, version.is_deleted, codes)?;
        self.check_writable(subject)?;
        self.check_uncontested(version)?;
        self.check_unreferenced(version, &|_| true)?;
        if is_permanent {
            self.remove(subject, &[version]);
        } else {
            self.records.push(Record::of_version(&Version { is_deleted: true, ..version.clone() }));
            if self.registry.live_versions(subject).nth(1).is_none() {
                self.remove_settings(subject);
            }
        }
        Ok(version.number.to_string())
    }

    /// Permanently deletes a soft-deleted version whose number an import takes.
    pub(super) fn displace(&mut self, version: &Version) -> Result<()> {
        self.authorize(Operation::Delete, &version.subject)?;
        self.check_uncontested(version)?;
        self.check_unreferenced(version, &|_| true)?;
        self.remove(&version.subject, &[version]);
        Ok(())
    }

    /// An empty context is not listed, and its ids stay reserved. So only other registries notice this.
    pub(super) fn delete_context(&mut self, context: &Subject) -> Result<String> {
        self.authorize(Operation::Delete, context)?;
        if self.registry.versions_with_prefix(context.clone()).next().is_some() {
            return Err(Code::ContextNotEmpty.because("The context has subjects: first delete them permanently."));
        }
        if self.registry.is_declared(context) {
            self.records.extend(self.registry.tombstones(&Key::Context(context.clone())));
        }
        Ok("{}".to_owned())
    }

    /// Checks that the soft deletion comes first, and only once. Returns whether this one is permanent.
    fn check_order(&self, what: &str, is_deleted: bool, [repeated, skipped]: [Code; 2]) -> Result<bool> {
        match (self.request.flag("permanent"), is_deleted) {
            (false, true) => Err(repeated.because(format!("{what} was soft deleted. permanent=true removes it."))),
            (true, false) => {
                Err(skipped.because(format!("{what} was not deleted first: delete it without permanent=true.")))
            }
            (is_permanent, _) => Ok(is_permanent),
        }
    }

    fn check_uncontested(&self, version: &Version) -> Result<()> {
        let Some(other) = self.registry.conflict(version) else { return Ok(()) };
        let (id, name) = (version.schema.id, self.visible_name(other));
        Err(Code::NotPermitted.because(format!(
            "A skipped record of {name} also has the id {id}, and would take it over: first import that version with a new id."
        )))
    }

    fn visible_name(&self, Version { subject, number, .. }: &Version) -> String {
        match self.would_allow(Operation::Describe, subject) {
            true => format!("version {number} of '{subject}'"),
            false => "another subject".to_owned(),
        }
    }

    /// A soft-deleted schema is still served, so its references must outlast it.
    fn check_unreferenced(&self, version: &Version, remains: &dyn Fn(&Version) -> bool) -> Result<()> {
        let mut referrers = self.registry.referrers(version);
        let Some(referrer) = referrers.find(|it| remains(it) && (version.is_deleted || !it.is_deleted)) else {
            return Ok(());
        };
        let name = self.visible_name(referrer);
        let (Version { subject, number, .. }, how) = (version, if version.is_deleted { " permanently" } else { "" });
        Err(Code::Referenced.because(format!(
            "One or more references exist to the schema in version {number} of '{subject}': first delete {name}{how}."
        )))
    }

    /// The records may fill several batches, and every prefix of them leaves a valid state.
    fn remove(&mut self, subject: &Subject, versions: &[&Version]) {
        let context = subject.context();
        self.records.push(Record::of_highest_id(&context, self.registry.highest_id(&context)));
        for version in versions.iter().rev() {
            self.records.extend(self.registry.tombstones(&Key::Schema(subject.clone(), version.number)));
        }
        if self.registry.versions(subject).nth(versions.len()).is_none() {
            self.records.extend(self.registry.tombstones(&Key::DeleteSubject(subject.clone())));
        }
    }

    /// A subject's own settings end with its last live version.
    fn remove_settings(&mut self, subject: &Subject) {
        if self.registry.own_config(subject).is_some() {
            self.records.extend(self.registry.tombstones(&Key::Config(subject.clone())));
        }
        if self.registry.own_mode(subject).is_some() {
            self.records.extend(self.registry.tombstones(&Key::Mode(subject.clone())));
        }
    }
}
