//! Parses a definition with the schemas that it references.

use std::collections::{BTreeMap, BTreeSet};

use super::definition::{Definition, Fingerprints};
use super::subject::Subject;
use super::{Registry, Version};
use crate::budget::Budget;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};
use crate::limits::MAX_REFERENCES;
use crate::schema::{Purpose, Schema};

/// The steps of a [`Budget`] that parsing takes.
const STEPS_PER_BYTE: u64 = 10;
const STEPS_PER_SCHEMA: u64 = 10_000;

impl Registry {
    /// The direct and indirect references of a definition in `subject` with their names, each after its own. Of two with
    /// one name, the direct one counts, or else the first. That also ends a cycle.
    pub(crate) fn dependencies<'a>(
        &'a self,
        subject: &'a Subject,
        definition: &'a Definition,
    ) -> Result<Vec<(&'a str, &'a Version)>, Error> {
        let (mut found, mut names) = (Vec::new(), BTreeSet::new());
        let direct = BTreeMap::from_iter(definition.references.iter().rev().map(|it| (&it.name, (subject, it))));
        let mut path = vec![(subject, definition.references.iter(), None)];
        while let Some((referrer, references, own)) = path.last_mut() {
            let Some(reference) = references.find(|it| names.insert(it.name.as_str())) else {
                found.extend(*own);
                path.pop();
                continue;
            };
            if names.len().max(definition.references.len()) > MAX_REFERENCES {
                return Err(Error::invalid(format!("the schema has more than {MAX_REFERENCES} references")));
            }
            let (referrer, reference) = direct.get(&reference.name).copied().unwrap_or((referrer, reference));
            let (subject, number) = (referrer.sibling(&reference.subject), reference.version);
            // Confluent's registry may have stored -1, for the latest version.
            let target =
                if number == -1 { self.live_versions(&subject).next_back() } else { self.version(&subject, number) };
            let target = target.ok_or_else(|| {
                let name = excerpt(&reference.name);
                Error::invalid(format!("its reference {name} needs version {number} of {subject}, which is missing"))
            })?;
            path.push((&target.subject, target.schema.definition.references.iter(), Some((&*reference.name, target))));
        }
        Ok(found)
    }

    pub(crate) fn parse(
        &self,
        subject: &Subject,
        definition: &Definition,
        purpose: Purpose,
        budget: &mut Budget,
    ) -> Result<Schema, Error> {
        let dependencies = self.dependencies(subject, definition)?.into_iter();
        let dependencies =
            Vec::from_iter(dependencies.map(|(name, it)| Dependency { name, text: &it.schema.definition.text }));
        for text in dependencies.iter().map(|it| it.text).chain([&*definition.text]) {
            budget.spend(STEPS_PER_SCHEMA + STEPS_PER_BYTE * text.len() as u64)?;
        }
        // Only the caller's budget is a reason to retry.
        let schema = Schema::parse_for(purpose, definition.format, &definition.text, &dependencies);
        let schema = schema.map_err(|it| Error::invalid(it.to_string()))?;
        budget.spend(schema.compilation_steps()).map(|()| schema)
    }

    pub(crate) fn parse_version(&self, version: &Version, budget: &mut Budget) -> Result<Schema, Error> {
        self.parse(&version.subject, &version.schema.definition, Purpose::Comparison, budget)
    }

    /// The result is kept, unless it can change: the budget has ended, or a reference is missing.
    pub(crate) fn fingerprints(&self, version: &Version, budget: &mut Budget) -> Result<Fingerprints, Error> {
        if let Some(known) = version.schema.fingerprints.get() {
            return known.clone();
        }
        let dependencies = self.dependencies(&version.subject, &version.schema.definition)?;
        let fingerprints = match self.parse_version(version, budget) {
            Err(Error::TooExpensive) => return Err(Error::TooExpensive),
            parsed => parsed.map(|schema| Fingerprints::of(&schema, &dependencies)),
        };
        version.schema.fingerprints.get_or_init(|| fingerprints).clone()
    }
}
