//! `jackdaw schema diff` and `check`, for registered schemas and for files.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use jackdaw_admin::schemas::{self, comparable, readable};
use jackdaw_client::registry::{Registry, Resolved, Selector, Verdict, Version, Versioned, optional};
use jackdaw_schemas::{Budget, Format, Schema};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::schema_file::SchemaFile;
use serde_json::json;

use super::{Common, NewSchema};

/// Show the differences between two schemas
#[derive(Debug, Args)]
#[allow(rustdoc::broken_intra_doc_links, reason = "the brackets are part of the help")]
pub(super) struct DiffArgs {
    /// SUBJECT[:VERSION] or an existing file. Without NEW, this version is compared with the one before it
    old: String,
    /// SUBJECT[:VERSION] or an existing file
    new: Option<String>,
    /// Schema type of the files: avro, protobuf or json [default: by their extension or content]
    #[arg(long = "type", value_name = "TYPE")]
    schema_type: Option<Format>,
}

/// Check that a schema is compatible with a subject, or with another file
///
/// The exit code is 0 if it is compatible, 1 if it is not, and 3 if it could not be checked.
#[derive(Debug, Args)]
#[allow(rustdoc::broken_intra_doc_links, reason = "the brackets are part of the help")]
pub(super) struct CheckArgs {
    /// SUBJECT[:VERSION], whose compatibility level applies, or an existing file with the old schema
    #[arg(value_name = "SUBJECT|OLD_FILE")]
    old: String,
    #[command(flatten)]
    new: NewSchema,
    /// Accept any valid schema if the subject does not exist yet
    #[arg(long)]
    allow_new: bool,
    /// The level for comparing two files [default: backward]
    #[arg(long, value_enum, ignore_case = true, value_name = "LEVEL")]
    compatibility: Option<Level>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Level {
    /// The new schema reads old records.
    Backward,
    /// The old schema reads new records.
    Forward,
    /// Both.
    Full,
}

enum Operand {
    File(PathBuf),
    Subject(Selector),
}

impl Operand {
    /// Protobuf subjects are often named after their files, so a name for the same file as `new` is a subject.
    fn parse(text: &str, new: Option<&Path>) -> Result<Operand, CliError> {
        let path = Path::new(text);
        let is_new =
            new.and_then(|new| new.canonicalize().ok()).is_some_and(|new| path.canonicalize().ok() == Some(new));
        if text == "-" || path.exists() && !path.is_dir() && !is_new {
            return Ok(Operand::File(path.to_owned()));
        }
        text.parse().map(Operand::Subject).map_err(CliError::Usage)
    }
}

/// The registry, for an operand that may also be a mistyped path.
fn registry_for(common: &Common, selector: &Selector) -> Result<Registry, CliError> {
    common.registry().map_err(|error| CliError::Usage(format!("{selector} is read as a subject, not a file: {error}")))
}

/// The name and the text of one side of a diff.
type Side = (String, String);

pub(super) async fn diff(common: &Common, args: DiffArgs) -> Result<(), CliError> {
    let [(old_name, old), (new_name, new)] = sides(common, &args).await?;
    let hunks = schemas::diff(&old, &new).into_iter();
    let lines: Vec<String> = hunks.flat_map(|hunk| [hunk.heading].into_iter().chain(hunk.lines)).collect();
    if common.output.is_json() {
        return output::json(&json!({ "old": old_name, "new": new_name, "equal": lines.is_empty(), "diff": lines }));
    }
    if lines.is_empty() {
        return output::field("", format_args!("{old_name} and {new_name} do not differ"));
    }
    output::field("--- ", old_name)?;
    output::field("+++ ", new_name)?;
    lines.iter().try_for_each(|line| output::line(line))
}

async fn sides(common: &Common, args: &DiffArgs) -> Result<[Side; 2], CliError> {
    let registered = |it: Versioned| (format!("{}:{}", it.subject, it.version), comparable(&it.definition));
    let Some(new) = &args.new else {
        let (selector, registry) = (args.old.parse().map_err(CliError::Usage)?, common.registry()?);
        let new = registry.selected(&selector).await?;
        let earlier = registry.versions(&selector.subject, false).await?.into_iter().rfind(|it| *it < new.version);
        let is_first = || CliError::Failed(format!("{} has no version before {}", new.subject, new.version));
        let old = registry.version(&selector.subject, Version::Number(earlier.ok_or_else(is_first)?), false).await?;
        return Ok([old, new].map(registered));
    };
    let local = |path: &Path| {
        let file = SchemaFile::read(path, args.schema_type)?;
        Ok::<_, CliError>((path.display().to_string(), readable(file.format, &file.text)))
    };
    Ok(match (Operand::parse(&args.old, Some(Path::new(new)))?, Operand::parse(new, None)?) {
        (Operand::File(old), Operand::File(new)) => [local(&old)?, local(&new)?],
        (Operand::Subject(old), Operand::Subject(new)) => {
            let registry = registry_for(common, &old)?;
            [registry.selected(&old).await?, registry.selected(&new).await?].map(registered)
        }
        (Operand::Subject(old), Operand::File(new)) => subject_and_file(common, &old, &new, args.schema_type).await?,
        (Operand::File(old), Operand::Subject(new)) => {
            let [new, old] = subject_and_file(common, &new, &old, args.schema_type).await?;
            [old, new]
        }
    })
}

/// A registry reformats a schema, so both are compared in their canonical form if they parse.
async fn subject_and_file(
    common: &Common,
    selector: &Selector,
    path: &Path,
    format: Option<Format>,
) -> Result<[Side; 2], CliError> {
    let (file, registry) = (SchemaFile::read(path, format)?, registry_for(common, selector)?);
    let found = registry.selected(selector).await?;
    let stored = registry.resolve(&selector.subject, &found.definition).await?;
    let local = Resolved { format: file.format, text: file.text.clone(), dependencies: stored.dependencies.clone() };
    let texts = match (stored.parse(), local.parse().or_else(|_| file.parse())) {
        (Ok(stored), Ok(local)) => (stored.canonical(), local.canonical()),
        _ => (stored.text, local.text),
    };
    Ok([
        (format!("{}:{}", found.subject, found.version), readable(stored.format, &texts.0)),
        (path.display().to_string(), readable(local.format, &texts.1)),
    ])
}

pub(super) async fn check(common: &Common, args: CheckArgs) -> Result<(), CliError> {
    let (kind, verdict) = match Operand::parse(&args.old, Some(&args.new.file))? {
        Operand::File(old) => {
            ("file", check_unambiguous(common, &args.old).await.and_then(|()| check_files(&old, &args)))
        }
        Operand::Subject(old) => ("subject", check_subject(common, &old, &args).await),
    };
    let file = args.new.file.display();
    let verdict = verdict.map_err(|error| match error {
        CliError::Usage(_) => error,
        _ => {
            output::complain(&output::visible(&format!("could not check {file}: {error}")));
            CliError::Incomplete
        }
    })?;
    if common.output.is_json() {
        output::json(&verdict)?;
    } else {
        let result = if verdict.is_compatible { "compatible" } else { "incompatible" };
        output::field("", format_args!("{file} is {result} with {kind} {}", args.old))?;
        verdict.reasons.iter().try_for_each(|reason| output::field("  ", reason))?;
    }
    if verdict.is_compatible { Ok(()) } else { Err(CliError::Reported) }
}

/// Otherwise a copy of a file that is named like its subject would be compared with itself.
async fn check_unambiguous(common: &Common, name: &str) -> Result<(), CliError> {
    let registry = common.registry().ok().filter(|_| !name.starts_with(['.', '/', '-']));
    let Some(registry) = registry else { return Ok(()) };
    match optional(registry.versions(name, false).await) {
        Ok(None) => Ok(()),
        Ok(Some(_)) => {
            Err(CliError::Usage(format!("{name} is both a file and a subject: pass ./{name} or {name}:latest")))
        }
        Err(error) => Err(CliError::Failed(format!("{error}; ./{name} selects the file without a request"))),
    }
}

async fn check_subject(common: &Common, old: &Selector, args: &CheckArgs) -> Result<Verdict, CliError> {
    if args.compatibility.is_some() {
        let text = format!("--compatibility is for two files, but {old} is read as a subject, which has its own level");
        return Err(CliError::Usage(text));
    }
    let (registry, new) = (registry_for(common, old)?, args.new.read()?);
    if optional(registry.versions(&old.subject, false).await)?.is_some() {
        return Ok(registry.check(old, &new, args.new.normalize).await?);
    }
    // A registry accepts anything for an unknown subject, so a mistyped name would pass every check.
    if !args.allow_new {
        let text = format!("{} is neither a subject nor a file; for a new subject, pass --allow-new", old.subject);
        return Err(CliError::Failed(text));
    }
    registry.resolve(&old.subject, &new).await?.parse().map_err(|error| CliError::Failed(error.to_string()))?;
    // The registry's settings decide whether defaults and declarations must be valid.
    optional(registry.check(old, &new, args.new.normalize).await)?;
    output::complain(&output::visible(&format!("{} is a new subject, so nothing was compared", old.subject)));
    Ok(Verdict { is_compatible: true, reasons: Vec::new() })
}

fn check_files(old: &Path, args: &CheckArgs) -> Result<Verdict, CliError> {
    if !args.new.references.is_empty() {
        return Err(CliError::Usage(format!("--reference needs a subject, but {} is a file", old.display())));
    }
    let parse = |path: &Path| SchemaFile::read(path, args.new.schema_type)?.parse();
    let (old, new, level) = (parse(old)?, parse(&args.new.file)?, args.compatibility.unwrap_or(Level::Backward));
    // Files have no validateNewSchemas, so a schema that is invalid already can still evolve.
    let validate = |it: &Schema| it.check_defaults().and_then(|()| it.check_declarations());
    if validate(&old).is_ok() {
        validate(&new).map_err(|error| CliError::Failed(error.to_string()))?;
    }
    let (mut reasons, mut budget) = (Vec::new(), Budget::for_comparisons());
    for (direction, name, reader, writer) in [(Level::Backward, "new", &new, &old), (Level::Forward, "old", &old, &new)]
    {
        if level == direction || level == Level::Full {
            let found =
                reader.incompatibilities(writer, &mut budget).map_err(|error| CliError::Failed(error.to_string()))?;
            reasons.extend(found.iter().map(|reason| format!("{reason} (the reader is the {name} schema)")));
        }
    }
    Ok(Verdict { is_compatible: reasons.is_empty(), reasons })
}
