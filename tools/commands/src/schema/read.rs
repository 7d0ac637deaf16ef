//! `jackdaw schema list` and `show`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use jackdaw_admin::schemas::readable;
use jackdaw_client::escape;
use jackdaw_client::registry::{Definition, Registry, Selector, Version, Versioned, optional};
use jackdaw_schemas::framing::SchemaId;
use jackdaw_terminal::output::{self, CliError};
use serde_json::{Value, json};

use super::Common;

/// List the subjects, or the versions of one subject
#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// List the versions of this subject
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// Only subjects with this prefix; :.NAME: selects a context
    #[arg(long, conflicts_with = "subject")]
    prefix: Option<String>,
    /// Include what is soft-deleted
    #[arg(long)]
    deleted: bool,
}

/// Print a schema; with --json also its id, references and metadata
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(super) struct ShowArgs {
    /// The subject, and a version other than the latest
    #[arg(value_name = "SUBJECT[:VERSION]")]
    selector: Option<Selector>,
    /// The schema with this id or GUID
    #[arg(long, value_parser = schema_id)]
    id: Option<SchemaId>,
}

fn schema_id(text: &str) -> Result<SchemaId, &'static str> {
    let id = text.parse().map(SchemaId::Number).or_else(|_| text.parse().map(SchemaId::Guid));
    id.map_err(|_| "expected a number or a GUID")
}

/// A row of a table, and its JSON.
type Entry = (Vec<String>, Value);

pub(super) async fn list(common: &Common, args: ListArgs) -> Result<(), CliError> {
    let registry = common.registry()?;
    let (mut headings, entries) = match &args.subject {
        Some(subject) => {
            (vec!["VERSION", "ID", "TYPE", "REFERENCES"], versions(&registry, subject, args.deleted).await?)
        }
        None => (vec!["SUBJECT"], subjects(&registry, args.prefix.as_deref(), args.deleted).await?),
    };
    let (mut rows, entries): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
    if args.deleted {
        headings.push("DELETED");
        rows.iter_mut().zip(&entries).for_each(|(row, entry)| row.push(entry["deleted"].to_string()));
    }
    if common.output.is_json() { output::json(&entries) } else { output::table(&headings, &rows) }
}

async fn subjects(registry: &Registry, prefix: Option<&str>, deleted: bool) -> Result<Vec<Entry>, CliError> {
    let all = registry.subjects(prefix, deleted).await?;
    let live = if deleted { &registry.subjects(prefix, false).await? } else { &all };
    let entry = |it: &String| (vec![it.clone()], json!({ "subject": it, "deleted": live.binary_search(it).is_err() }));
    Ok(all.iter().map(entry).collect())
}

async fn versions(registry: &Registry, subject: &str, deleted: bool) -> Result<Vec<Entry>, CliError> {
    let all = registry.versions(subject, deleted).await?;
    let live = if deleted { &optional(registry.versions(subject, false).await)?.unwrap_or_default() } else { &all };
    let mut entries = Vec::new();
    for version in &all {
        let Versioned { id, definition, .. } = registry.version(subject, Version::Number(*version), deleted).await?;
        let Definition { format, references, .. } = definition;
        let listed = references.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let deleted = live.binary_search(version).is_err();
        entries.push((
            vec![version.to_string(), id.to_string(), format.to_string(), listed],
            json!({ "version": version, "id": id, "type": format, "references": references, "deleted": deleted }),
        ));
    }
    Ok(entries)
}

pub(super) async fn show(common: &Common, args: ShowArgs) -> Result<(), CliError> {
    let registry = common.registry()?;
    let (entry, schema) = match (args.selector, args.id) {
        (Some(selector), _) => registry.selected(&selector).await.map(|it| (json!(it), it.definition))?,
        (None, Some(id)) => registry.by_id(id, "").await.map(|it| (json!(it), it))?,
        (None, None) => return Err(CliError::Usage("specify a subject or --id".to_owned())),
    };
    if common.output.is_json() {
        return output::json(&entry);
    }
    // Strings in Protobuf have JSON's escapes too, so the output can be registered again.
    readable(schema.format, &schema.schema).lines().try_for_each(|line| output::line(&escape::json(line)))
}
