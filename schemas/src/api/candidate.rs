//! A schema in the body of a request: finds it among the versions of a subject, and compares it with them.

use serde_json::json;

use super::body::SchemaBody;
use super::request::Selector;
use super::subjects::version_not_found;
use super::{Call, Code, Operation, Result};
use crate::error::{Error, excerpt};
use crate::limits::MAX_SCHEMA_BYTES;
use crate::registry::Version;
use crate::registry::definition::{Annotation, Definition, Fingerprints, Match};
use crate::registry::settings::{Config, Mode};
use crate::registry::subject::Subject;
use crate::schema::{Format, Purpose, Schema};

/// A schema before it is parsed.
pub(super) struct Submission {
    /// As the request has it. Metadata or a rule set that it lacks is not compared.
    pub(super) given: Definition,
    /// With the inherited and the configured annotations.
    merged: Definition,
    config: Config,
    normalizes: bool,
}

/// A parsed submission.
pub(super) struct Candidate<'s> {
    pub(super) submission: &'s Submission,
    /// As it would be stored.
    pub(super) definition: Definition,
    fingerprints: Fingerprints,
    schema: Schema,
}

pub(super) enum Search<'a, 's> {
    Found(&'a Version),
    New(Box<Candidate<'s>>),
}

impl Submission {
    /// Those of `versions` with the format and the annotations of this one, the latest first.
    fn eligible<'v>(&self, versions: &[&'v Version]) -> Vec<&'v Version> {
        let Submission { given, merged, .. } = self;
        let unnumbered = |it: &Definition| Annotation::with_version(it.metadata.as_ref(), None);
        let (metadata, number) = (unnumbered(merged), given.version_property());
        let has_metadata = |it: &Version| {
            let stored = &it.schema.definition;
            let has_number =
                |wanted: &String| *wanted == stored.version_property().unwrap_or_else(|| it.number.to_string());
            unnumbered(stored) == metadata && number.as_ref().is_none_or(has_number)
        };
        let is_eligible = |it: &&Version| {
            let [stored, wanted] =
                [&it.schema.definition, merged].map(|it| it.rule_set.as_ref().map_or("{}", Annotation::text));
            it.schema.definition.format == merged.format
                && (given.rule_set.is_none() || stored == wanted)
                && (given.metadata.is_none() || has_metadata(it))
        };
        versions.iter().rev().copied().filter(is_eligible).collect()
    }
}

impl Candidate<'_> {
    /// What only a new version must satisfy.
    pub(super) fn validate(&self) -> Result<()> {
        if self.submission.config.validate_new_schemas == Some(false) {
            return Ok(());
        }
        let advice = "The setting validateNewSchemas=false skips this check.";
        let checked = self.schema.check_defaults().and_then(|()| self.schema.check_declarations());
        Ok(checked.map_err(|error| Error::invalid(format!("{error}. {advice}")))?)
    }
}

fn with_same_text<'v>(versions: &[&'v Version], wanted: &Definition) -> Option<&'v Version> {
    let is_same = |it: &Definition| it.text == wanted.text && it.references == wanted.references;
    versions.iter().copied().find(|it| is_same(&it.schema.definition))
}

fn check_size(text: &str) -> Result<()> {
    if text.len() <= MAX_SCHEMA_BYTES {
        return Ok(());
    }
    Err(Code::TooLarge.because(format!(
        "The schema has {} bytes, and the limit is {MAX_SCHEMA_BYTES}: split it with references.",
        text.len()
    )))
}

impl<'a> Call<'a> {
    /// A new version inherits what the request lacks from the latest one: the metadata, the rule set, or the schema itself.
    pub(super) fn submission(&self, subject: &Subject, body: &SchemaBody<'_>) -> Result<Submission> {
        let [metadata, rule_set] = body.annotations()?;
        let (config, is_import) = (self.registry.config(subject), self.registry.mode(subject) == Mode::Import);
        let latest = self.registry.live_versions(subject).next_back().filter(|_| !is_import);
        let latest = latest.map(|it| &it.schema.definition);
        let submitted = match (body.schema.clone().filter(|it| !it.is_empty()), latest) {
            (Some(text), _) => {
                let format =
                    body.schema_type.as_ref().filter(|it| !it.is_empty()).map_or(Ok(Format::Avro), |it| it.parse())?;
                let references = body.references()?;
                Definition { format, text, references, metadata, rule_set }
            }
            (None, Some(latest)) if metadata.is_some() || rule_set.is_some() => {
                self.authorize(Operation::Read, subject)?;
                Definition { metadata, rule_set, ..latest.clone() }
            }
            (None, _) => return Err(Error::invalid("the member `schema` is missing or empty").into()),
        };
        let mut definition = submitted.clone();
        let layers = if is_import { &Config::default() } else { &config };
        let metadata = submitted.metadata.as_ref().or_else(|| latest?.metadata.as_ref());
        let rule_set = submitted.rule_set.as_ref().or_else(|| latest?.rule_set.as_ref());
        definition.metadata =
            Annotation::merged([layers.default_metadata.as_ref(), metadata, layers.override_metadata.as_ref()]);
        definition.rule_set =
            Annotation::merged([layers.default_rule_set.as_ref(), rule_set, layers.override_rule_set.as_ref()]);
        let normalizes = !is_import && (self.request.flag("normalize") || config.normalize == Some(true));
        Ok(Submission { given: submitted, merged: definition, config, normalizes })
    }

    fn candidate<'s>(&mut self, subject: &Subject, submission: &'s Submission) -> Result<Candidate<'s>> {
        let mut definition = submission.merged.clone();
        check_size(&definition.text)?;
        self.pin_references(subject, &mut definition)?;
        let mut schema = self.registry.parse(subject, &definition, Purpose::Comparison, &mut self.budget)?;
        // A serializer's message indexes follow its own setting, not that of the subject.
        if submission.normalizes
            && self.request.flag("normalize")
            && let Some(text) = schema.without_map_entries()
        {
            definition.text = text;
            schema = self.registry.parse(subject, &definition, Purpose::Comparison, &mut self.budget)?;
        }
        definition.text = if submission.normalizes { schema.normalized() } else { schema.canonical() };
        check_size(&definition.text)?;
        let fingerprints = Fingerprints::of(&schema, &self.registry.dependencies(subject, &definition)?);
        Ok(Candidate { submission, definition, fingerprints, schema })
    }

    /// Replaces the version -1 with the latest. Errors and comparisons reveal referenced schemas, so they need a permission.
    fn pin_references(&self, subject: &Subject, definition: &mut Definition) -> Result<()> {
        let authorize = |it: &Subject| match self.would_allow(Operation::Write, it) {
            true => Ok(()),
            false => self.authorize(Operation::Read, it),
        };
        for reference in &mut definition.references {
            let target = subject.sibling(&reference.subject);
            authorize(&target)?;
            let selector = if reference.version == -1 { Selector::Latest } else { Selector::Number(reference.version) };
            let found = self.select(&target, selector, true).map_err(|error| {
                Error::invalid(format!("register its reference {} first. {error}", excerpt(&reference.name)))
            })?;
            reference.version = found.number;
        }
        self.registry.dependencies(subject, definition)?.iter().try_for_each(|(_, it)| authorize(&it.subject))
    }

    /// Finds the version that a registration would return. A stored text is found even if it does not parse here.
    pub(super) fn search<'s>(
        &mut self,
        subject: &Subject,
        submission: &'s Submission,
        versions: &[&'a Version],
    ) -> Result<Search<'a, 's>> {
        let identical = with_same_text(&submission.eligible(versions), &submission.given);
        // Normalization may select another version.
        if let Some(version) = identical.filter(|_| !submission.normalizes) {
            return Ok(Search::Found(version));
        }
        let candidate = match self.candidate(subject, submission) {
            Ok(candidate) => candidate,
            Err(error) => return identical.map(Search::Found).ok_or(error),
        };
        let found = self.find(&candidate, versions, Match::Strict)?;
        Ok(found.map_or_else(|| Search::New(Box::new(candidate)), Search::Found))
    }

    /// The latest of `versions` with the candidate's text, or else the latest with another spelling of it.
    pub(super) fn find(
        &mut self,
        candidate: &Candidate<'_>,
        versions: &[&'a Version],
        closeness: Match,
    ) -> Result<Option<&'a Version>> {
        let eligible = candidate.submission.eligible(versions);
        if let Some(exact) = with_same_text(&eligible, &candidate.definition) {
            return Ok(Some(exact));
        }
        for version in eligible {
            match self.registry.fingerprints(version, &mut self.budget) {
                Ok(stored) if candidate.fingerprints.finds(&stored, closeness) => return Ok(Some(version)),
                // The fingerprints are kept, so a retry continues from here.
                Err(Error::TooExpensive) => {
                    return Err(Code::Timeout.because("The subject is still being indexed: retry."));
                }
                _ => {}
            }
        }
        Ok(None)
    }

    pub(super) fn lookup(&mut self, subject: &Subject) -> Result<String> {
        let versions = self.selected_versions(subject)?;
        let mut submission = self.submission(subject, &SchemaBody::parse(self.request.json()?)?)?;
        let mut found = self.search_leniently(subject, &submission, &versions)?;
        if found.is_none() && submission.given.annotations().next().is_some() && submission.merged != submission.given {
            // The version may be older than the configured annotations.
            submission.merged = submission.given.clone();
            found = self.search_leniently(subject, &submission, &versions)?;
        }
        self.describe(found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found"))?)
    }

    fn search_leniently(
        &mut self,
        subject: &Subject,
        submission: &Submission,
        versions: &[&'a Version],
    ) -> Result<Option<&'a Version>> {
        match self.search(subject, submission, versions)? {
            Search::Found(version) => Ok(Some(version)),
            Search::New(candidate) => self.find(&candidate, versions, Match::Lenient),
        }
    }

    pub(super) fn check(&mut self, subject: &Subject, selector: Option<Selector>) -> Result<String> {
        let live = Vec::from_iter(self.registry.live_versions(subject));
        let versions = match selector {
            None => live.clone(),
            Some(Selector::Latest) => Vec::from_iter(live.last().copied()),
            // Confluent's error names the version, also if the subject is missing.
            Some(Selector::Number(number)) => {
                vec![live.iter().copied().find(|it| it.number == number).ok_or_else(|| version_not_found(number))?]
            }
        };
        let is_verbose = self.request.flag("verbose");
        let reasons = match self.compare(subject, &live, &versions) {
            Err(error) if is_verbose && error.code == Code::InvalidSchema => vec![error.message],
            reasons => reasons?,
        };
        let mut response = json!({ "is_compatible": reasons.is_empty() });
        if is_verbose {
            response["messages"] = reasons.into();
        }
        Ok(response.to_string())
    }

    /// Validates the request's schema, and returns its incompatibilities with `versions`.
    fn compare(&mut self, subject: &Subject, live: &[&'a Version], versions: &[&Version]) -> Result<Vec<String>> {
        let submission = self.submission(subject, &SchemaBody::parse(self.request.json()?)?)?;
        let candidate = self.candidate(subject, &submission)?;
        if let Err(error) = candidate.validate()
            && self.registry.mode(subject) != Mode::Import
            && self.find(&candidate, live, Match::Strict)?.is_none()
        {
            return Err(error);
        }
        self.incompatibilities(&candidate, versions)
    }

    /// The reasons for the latest of `versions` that the candidate conflicts with.
    pub(super) fn incompatibilities(
        &mut self,
        candidate: &Candidate<'_>,
        versions: &[&Version],
    ) -> Result<Vec<String>> {
        let config = &candidate.submission.config;
        let level = config.compatibility_level.unwrap_or_default();
        let group = |it: &Definition| it.properties().get(config.compatibility_group.as_ref()?).cloned();
        let own_group = group(&candidate.definition);
        let in_group = versions.iter().rev().filter(|it| group(&it.schema.definition) == own_group);
        for version in in_group.take(level.compared_versions()) {
            let number = version.number;
            let failed = |error| {
                Code::InvalidSchema.because(format!(
                    "Invalid schema: it cannot be compared with version {number}: {error}. Delete that version, \
                     register with force=true, or set the level NONE."
                ))
            };
            let (new, old) =
                (&candidate.schema, &self.registry.parse_version(version, &mut self.budget).map_err(failed)?);
            let mut reasons = Vec::new();
            for (applies, reader, writer, role) in
                [(level.is_backward(), new, old, "writer"), (level.is_forward(), old, new, "reader")]
            {
                if applies {
                    let found = reader.incompatibilities(writer, &mut self.budget).map_err(failed)?;
                    reasons.extend(found.iter().map(|reason| format!("{reason} (the {role} is version {number})")));
                }
            }
            if !reasons.is_empty() {
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }
}
