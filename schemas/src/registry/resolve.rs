//! Parses a definition with the schemas that it references.

use std::collections::BTreeSet;

use super::definition::{Definition, Fingerprints};
use super::subject::Subject;
use super::{Registry, Version};
use crate::error::excerpt;
use crate::{Budget, Dependency, Error, MAX_REFERENCES, Schema};

/// The steps of a [`Budget`] that parsing takes.
const STEPS_PER_BYTE: u64 = 10;
const STEPS_PER_SCHEMA: u64 = 10_000;

impl Registry {
    /// The direct and indirect references of a definition in `subject` with their names, each after its own. Of two with
    /// one name, the first counts, which also ends a cycle.
    pub(crate) fn dependencies<'a>(
        &'a self,
        subject: &'a Subject,
        definition: &'a Definition,
    ) -> Result<Vec<(&'a str, &'a Version)>, Error> {
        let (mut found, mut names) = (Vec::new(), BTreeSet::new());
        let mut path = vec![(subject, definition.references.iter(), None)];
        while let Some((referrer, references, own)) = path.last_mut() {
            let Some(reference) = references.find(|it| names.insert(it.name.as_str())) else {
                found.extend(*own);
                path.pop();
                continue;
            };
            if names.len() > MAX_REFERENCES {
                return Err(Error::invalid(format!("the schema has more than {MAX_REFERENCES} references")));
            }
            let (subject, number) = (referrer.sibling(&reference.subject), reference.version);
            let target = self.version(&subject, number).ok_or_else(|| {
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
        budget: &mut Budget,
    ) -> Result<Schema, Error> {
        let dependencies = self.dependencies(subject, definition)?.into_iter();
        let dependencies =
            Vec::from_iter(dependencies.map(|(name, it)| Dependency { name, text: &it.schema.definition.text }));
        for text in dependencies.iter().map(|it| it.text).chain([&*definition.text]) {
            budget.spend(STEPS_PER_SCHEMA + STEPS_PER_BYTE * text.len() as u64)?;
        }
        // Only the caller's budget is a reason to retry.
        Schema::parse(definition.format, &definition.text, &dependencies).map_err(|it| Error::invalid(it.to_string()))
    }

    pub(crate) fn parse_version(&self, version: &Version, budget: &mut Budget) -> Result<Schema, Error> {
        self.parse(&version.subject, &version.schema.definition, budget)
    }

    /// `None` if the version does not parse.
    pub(crate) fn fingerprints(&self, version: &Version, budget: &mut Budget) -> Result<Option<Fingerprints>, Error> {
        if let Some(known) = version.schema.fingerprints.get() {
            return Ok(*known);
        }
        let fingerprints = match self.parse_version(version, budget) {
            Ok(schema) => Some(Fingerprints::of(&schema, &version.schema.definition.references)),
            Err(Error::Invalid(_)) => None,
            Err(error) => return Err(error),
        };
        Ok(*version.schema.fingerprints.get_or_init(|| fingerprints))
    }
}
