//! A schema in the body of a request: finds it among the versions of a subject, and compares it with them.

use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::request::{Selector, malformed};
use super::{Call, Code, Operation, Result};
use crate::error::{Error, excerpt};
use crate::limits::MAX_SCHEMA_BYTES;
use crate::registry::Version;
use crate::registry::definition::{Annotation, Definition, Fingerprints, Reference};
use crate::registry::settings::{Config, Mode};
use crate::registry::subject::Subject;
use crate::schema::{Format, Purpose, Schema};

/// The most bytes in metadata, in a rule set, and in a configuration.
const MAX_ANNOTATION_BYTES: usize = 64 << 10;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Body<'a> {
    schema: Option<String>,
    schema_type: Option<String>,
    references: Option<Vec<Reference>>,
    #[serde(borrow)]
    metadata: Option<&'a RawValue>,
    #[serde(borrow)]
    rule_set: Option<&'a RawValue>,
    id: Option<i32>,
    version: Option<i32>,
}

pub(super) struct Candidate {
    /// As it would be stored.
    pub(super) definition: Definition,
    /// As the request has it.
    pub(super) submitted: Definition,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) fingerprints: Fingerprints,
    schema: Schema,
    /// Whether the request has metadata, and whether it has a rule set. What it lacks is not compared.
    annotated: [bool; 2],
    config: Config,
}

pub(super) fn check_annotation_size(what: &str, json: &str) -> Result<()> {
    if json.len() <= MAX_ANNOTATION_BYTES {
        return Ok(());
    }
    Err(Code::TooLarge
        .because(format!("The {what} has {} bytes, and the limit is {MAX_ANNOTATION_BYTES}.", json.len())))
}

fn annotation(what: &str, json: Option<&RawValue>) -> Result<Option<Annotation>> {
    let Some(json) = json.map(RawValue::get) else { return Ok(None) };
    check_annotation_size(what, json)?;
    serde_json::from_str(json).map(Some).map_err(malformed)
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
    pub(super) fn candidate(&mut self, subject: &Subject) -> Result<Candidate> {
        let body: Body<'_> = self.request.json()?;
        let (metadata, rule_set) = (annotation("metadata", body.metadata)?, annotation("ruleSet", body.rule_set)?);
        let annotated = [metadata.is_some(), rule_set.is_some()];
        let (config, is_import) = (self.registry.config(subject), self.registry.mode(subject) == Mode::Import);
        let latest = self.registry.live_versions(subject).next_back().filter(|_| !is_import);
        let latest = latest.map(|it| &it.schema.definition);
        let submitted = match (body.schema.filter(|it| !it.is_empty()), latest) {
            (Some(text), _) => {
                let format = body.schema_type.filter(|it| !it.is_empty()).map_or(Ok(Format::Avro), |it| it.parse())?;
                let references = body.references.unwrap_or_default();
                Definition { format, text, references, metadata, rule_set }
            }
            (None, Some(latest)) if annotated.contains(&true) => {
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

        check_size(&definition.text)?;
        self.pin_references(subject, &mut definition)?;
        let schema = self.registry.parse(subject, &definition, Purpose::Comparison, &mut self.budget)?;
        let normalizes = self.request.flag("normalize") || config.normalize == Some(true);
        definition.text = if normalizes { schema.normalized() } else { schema.canonical() };
        check_size(&definition.text)?;
        let fingerprints = Fingerprints::of(&schema, &self.registry.dependencies(subject, &definition)?);
        let [id, version] = [body.id, body.version].map(|number| number.filter(|it| *it > 0));
        Ok(Candidate { definition, submitted, id, version, fingerprints, schema, annotated, config })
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

    /// The latest of `versions` with the candidate's text, or else the latest with its `fingerprint`.
    pub(super) fn find(
        &mut self,
        candidate: &Candidate,
        versions: &[&'a Version],
        fingerprint: fn(Fingerprints) -> u128,
    ) -> Result<Option<&'a Version>> {
        let (wanted, [has_metadata, has_rule_set]) = (&candidate.definition, candidate.annotated);
        let eligible = versions.iter().rev().map(|it| (*it, &it.schema.definition)).filter(|(_, it)| {
            it.format == wanted.format
                && (!has_metadata || it.metadata == wanted.metadata)
                && (!has_rule_set || it.rule_set == wanted.rule_set)
        });
        if let Some((exact, _)) =
            eligible.clone().find(|(_, it)| it.text == wanted.text && it.references == wanted.references)
        {
            return Ok(Some(exact));
        }
        for (version, _) in eligible {
            // The fingerprints are kept, so a retry continues from here.
            let found = self.registry.fingerprints(version, &mut self.budget);
            let found = found.map_err(|_| Code::Timeout.because("The subject is still being indexed: retry."))?;
            if found.map(fingerprint) == Some(fingerprint(candidate.fingerprints)) {
                return Ok(Some(version));
            }
        }
        Ok(None)
    }

    pub(super) fn lookup(&mut self, subject: &Subject) -> Result<String> {
        let versions = self.selected_versions(subject)?;
        let candidate = self.candidate(subject)?;
        let found = match self.find(&candidate, &versions, |it| it.strict)? {
            None => self.find(&candidate, &versions, |it| it.lenient)?,
            found => found,
        };
        self.describe(found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found."))?)
    }

    pub(super) fn check(&mut self, subject: &Subject, selector: Option<Selector>) -> Result<String> {
        let mut live = self.registry.live_versions(subject);
        let versions = match selector {
            None => live.collect(),
            Some(Selector::Latest) => Vec::from_iter(live.next_back()),
            Some(number) => vec![self.select(subject, number, false)?],
        };
        let candidate = self.candidate(subject)?;
        let reasons = self.incompatibilities(&candidate, &versions)?;
        let mut response = json!({ "is_compatible": reasons.is_empty() });
        if self.request.flag("verbose") {
            response["messages"] = reasons.into();
        }
        Ok(response.to_string())
    }

    /// The reasons for the latest of `versions` that the candidate conflicts with.
    pub(super) fn incompatibilities(&mut self, candidate: &Candidate, versions: &[&Version]) -> Result<Vec<String>> {
        let level = candidate.config.compatibility_level.unwrap_or_default();
        let group = |it: &Definition| it.properties().get(candidate.config.compatibility_group.as_ref()?).cloned();
        let own_group = group(&candidate.definition);
        let in_group = versions.iter().rev().filter(|it| group(&it.schema.definition) == own_group);
        for version in in_group.take(level.compared_versions()) {
            let number = version.number;
            let failed = |error| {
                Code::InvalidSchema.because(format!(
                    "The schema cannot be compared with version {number}: {error}. The level NONE skips the comparison."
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
