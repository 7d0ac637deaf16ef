//! Registers a schema as the next version of a subject.

use jackdaw_admin::schemas::{self, comparable, readable};
use jackdaw_client::registry::{Definition, Reference, Registry, Selector, Setting, Version, optional};
use jackdaw_schemas::{Format, MAX_SCHEMA_BYTES};

use super::change::{Applied, Change, Effect, Field, Halt, invalid};
use super::schemas::diff_lines;
use super::table::Row;
use crate::show::Text;

pub(super) async fn register(change: &mut Change) -> Applied {
    let fields = vec![
        Field::text("subject", "Subject", "Serializers use TOPIC-value and TOPIC-key."),
        Field::choice("type", "Type", Format::ALL.map(Format::name).to_vec()),
        Field::document("schema", "Schema", MAX_SCHEMA_BYTES),
        Field::lines("references", "References", "NAME=SUBJECT:VERSION on each line, or empty."),
    ];
    let submitted = change.form("Register schema", ("Schemas", "/schemas"), fields);
    let visit = change.visit.clone();
    let registry = visit.registry()?;
    // Large schemas take as much memory as a scan.
    let _permit = visit.gate.scans.acquire().await;
    if !change.is_posted() && !change.parameter("subject").is_empty() {
        prefill_latest(change, registry).await?;
    }
    submitted?;
    let (subject, schema) = (change.value("subject").to_owned(), definition(change)?);
    if subject.is_empty() || schema.schema.is_empty() {
        return Err(invalid("Enter the subject and the schema."));
    }
    let effect = effect(registry, &subject, &schema).await?;
    change.confirm(effect)?;
    let id = registry.register(&subject, &schema, false).await?;
    // The schema is registered even if its version cannot be read.
    let found = registry.lookup(&subject, &schema, false).await.ok().flatten().filter(|it| it.id == id);
    let version = found.map(|it| format!(" version {}", it.version)).unwrap_or_default();
    Ok(format!("Registered {}{version} with id {id}.", subject.shown()))
}

async fn prefill_latest(change: &mut Change, registry: &Registry) -> Result<(), Halt> {
    if let Some(latest) = optional(registry.version(change.parameter("subject"), Version::Latest, false).await)? {
        let Definition { format, schema, references, .. } = latest.definition;
        change.prefill("type", format.name().to_owned());
        change.prefill("schema", readable(format, &schema));
        change.prefill("references", Vec::from_iter(references.iter().map(Reference::to_string)).join("\n"));
    }
    Ok(())
}

fn definition(change: &Change) -> Result<Definition, Halt> {
    let lines = change.value("references").lines().map(str::trim).filter(|line| !line.is_empty());
    let reference =
        |line: &str| line.parse::<Reference>().map_err(|fix| invalid(format!("Reference {line:?}: {fix}.")));
    Ok(Definition {
        format: change.value("type").parse().map_err(|_| invalid("Select a type."))?,
        // Browsers submit every line break as CRLF.
        schema: change.value("schema").replace("\r\n", "\n"),
        references: lines.map(reference).collect::<Result<_, _>>()?,
        ..Definition::default()
    })
}

/// Fails if the schema is invalid, incompatible, or registered already.
async fn effect(registry: &Registry, subject: &str, schema: &Definition) -> Result<Effect, Halt> {
    let new = canonical(registry, subject, schema).await?;
    let mut effect = Effect {
        summary: "The schema is valid, and will create this subject.".to_owned(),
        headings: &["Subject", "Type", "References"],
        rows: vec![Row::new(&[subject, schema.format.name(), &schema.references.len().to_string()])],
        ..Effect::default()
    };
    let Some(latest) = optional(registry.version(subject, Version::Latest, false).await)? else { return Ok(effect) };
    // A lookup can also find a version that differs, for example in its documentation.
    if let Some(found) = registry.lookup(subject, schema, false).await?
        && canonical(registry, subject, &found.definition).await.is_ok_and(|stored| stored == new)
    {
        return Err(invalid(format!("The subject already has this schema, as version {}.", found.version)));
    }
    let verdict = registry.check(&Selector { subject: subject.to_owned(), version: None }, schema, false).await?;
    if !verdict.is_compatible {
        return Err(invalid(format!("The schema is incompatible with the subject: {}", verdict.reasons.join("; "))));
    }
    if registry.setting(Setting::Compatibility, Some(subject)).await.is_ok_and(|level| level == "NONE") {
        let warning = "The compatibility level is NONE, so consumers may be unable to read old or new records.";
        effect.warnings.push(warning.to_owned());
    }
    let old = canonical(registry, subject, &latest.definition).await.unwrap_or_else(|_| comparable(&latest.definition));
    effect.diff = diff_lines(schemas::diff(&old, &new));
    effect.summary = format!("The registry accepts these changes to version {}.", latest.version);
    effect.state = latest.version.to_string();
    Ok(effect)
}

/// The schema and its references for a comparison, which the registry's formatting must not affect.
async fn canonical(registry: &Registry, subject: &str, definition: &Definition) -> Result<String, Halt> {
    let (format, references) = (definition.format, definition.references.clone());
    let parsed = registry.resolve(subject, definition).await?.parse();
    let schema = parsed.map_err(|error| invalid(format!("The schema is not valid {format}: {error}")))?.canonical();
    Ok(comparable(&Definition { format, schema, references, ..Definition::default() }))
}
