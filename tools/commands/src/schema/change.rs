//! `jackdaw schema register`, `delete` and `config`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use jackdaw_client::registry::{Definition, Registry, Selector, Setting, Version, optional};
use jackdaw_terminal::output::{self, CliError, Confirmation};
use serde_json::{Value, json};

use super::{Common, NewSchema};

const LEVELS: [&str; 7] =
    ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"];
const MODES: [&str; 4] = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];

/// Register a schema as the next version of a subject, unless the subject has it already
#[derive(Debug, Args)]
pub(super) struct RegisterArgs {
    /// The subject; serializers use TOPIC-value and TOPIC-key by default
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: String,
    #[command(flatten)]
    new: NewSchema,
    /// Only check that the schema is valid and compatible
    #[arg(long)]
    dry_run: bool,
}

/// Delete a subject, or one of its versions
///
/// A soft-deleted schema is still served by its id, so its records stay readable.
#[derive(Debug, Args)]
pub(super) struct DeleteArgs {
    /// The subject; without a version, all of its versions are deleted
    #[arg(value_name = "SUBJECT[:VERSION]")]
    selector: Selector,
    /// Delete permanently: records with these schemas may become unreadable
    #[arg(long)]
    permanent: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// Show or set the compatibility level and the mode
#[derive(Debug, Args)]
pub(super) struct ConfigArgs {
    /// The subject [default: the whole registry]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// Set the compatibility level
    #[arg(long, value_name = "LEVEL", value_parser = LEVELS, ignore_case = true)]
    compatibility: Option<String>,
    /// Set the mode
    #[arg(long, value_parser = MODES, ignore_case = true)]
    mode: Option<String>,
    /// Set the mode IMPORT although schemas exist
    #[arg(long, requires = "mode")]
    force: bool,
    /// Delete the compatibility config or the mode, so that the default applies; may be repeated
    #[arg(long, value_name = "SETTING", value_parser = ["compatibility", "mode"], conflicts_with_all = ["compatibility", "mode"])]
    reset: Vec<String>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

fn report(common: &Common, line: &str, entry: &Value) -> Result<(), CliError> {
    if common.output.is_json() { output::json(entry) } else { output::field("", line) }
}

pub(super) async fn register(common: &Common, args: RegisterArgs) -> Result<(), CliError> {
    let RegisterArgs { subject, new, dry_run } = args;
    let (registry, schema) = (common.registry()?, new.read()?);
    let lookup = async || match registry.lookup(&subject, &schema, new.normalize).await {
        // A principal may have the permission to write, but not to read.
        Err(error) if error.is_denied() && !dry_run => Ok(None),
        Ok(Some(found)) if dry_run => {
            let differs = differs(&registry, &subject, [&found.definition, &schema], new.normalize).await;
            Ok((differs != Some(true)).then_some((found.id, found.version)))
        }
        found => found.map(|found| found.map(|it| (it.id, it.version))),
    };
    let before = lookup().await?;
    let (id, version) = if dry_run {
        if before.is_none() {
            validate(&registry, &subject, &schema, new.normalize).await?;
        }
        before.unzip()
    } else {
        let id = registry.register(&subject, &schema, new.normalize).await?;
        // The schema is registered even if its version cannot be read.
        (Some(id), lookup().await.ok().flatten().filter(|found| found.0 == id).map(|found| found.1))
    };
    let existed = before.is_some() && before == id.zip(version);
    let name = version.map_or_else(|| subject.clone(), |version| format!("{subject} version {version}"));
    let line = match id {
        Some(id) if existed => format!("already registered as {name} with id {id}"),
        Some(id) => format!("registered {name} with id {id}"),
        None => format!("would register a new version of {name}"),
    };
    let entry = json!({ "subject": subject, "version": version, "id": id, "existed": existed, "dry_run": dry_run });
    report(common, &line, &entry)
}

/// Whether a registration distinguishes two schemas that a lookup does not, as by a `doc`. `None` if one cannot be read.
async fn differs(registry: &Registry, subject: &str, [stored, new]: [&Definition; 2], normalize: bool) -> Option<bool> {
    let (stored, mut new) = (registry.resolve(subject, stored).await.ok()?, registry.resolve(subject, new).await.ok()?);
    if normalize && let Some(text) = new.parse().ok()?.without_map_entries() {
        new.text = text;
    }
    Some(stored.parse().ok()?.registration_key() != new.parse().ok()?.registration_key())
}

async fn validate(registry: &Registry, subject: &str, schema: &Definition, normalize: bool) -> Result<(), CliError> {
    let selector = Selector { subject: subject.to_owned(), version: None };
    let reason = match optional(registry.check(&selector, schema, normalize).await)? {
        Some(verdict) => (!verdict.is_compatible).then(|| verdict.reasons.join("; ")),
        None => registry.resolve(subject, schema).await?.parse().err().map(|error| error.to_string()),
    };
    reason.map_or(Ok(()), |reason| Err(CliError::Failed(format!("{subject} would reject the schema: {reason}"))))
}

pub(super) async fn delete(common: &Common, args: DeleteArgs) -> Result<(), CliError> {
    let DeleteArgs { selector: Selector { subject, version }, permanent, confirmation } = args;
    let registry = common.registry()?;
    let mut versions = registry.versions(&subject, permanent && version != Some(Version::Latest)).await?;
    let number = match version {
        None => None,
        Some(wanted) => {
            let found = versions.iter().copied().rfind(|it| [Version::Latest, Version::Number(*it)].contains(&wanted));
            Some(
                found
                    .ok_or_else(|| CliError::Failed(format!("{subject} has no version {wanted}, only {versions:?}")))?,
            )
        }
    };
    versions.retain(|it| number.is_none_or(|number| number == *it));
    let what = match number {
        Some(number) => format!("version {number} of {subject}"),
        None => format!("subject {subject} with the versions {versions:?}"),
    };
    let what = if permanent { what + " permanently" } else { what };
    let dry_run = confirmation.dry_run;
    if !dry_run {
        let warning = if permanent { " Records with these schemas may become unreadable." } else { "" };
        confirmation.require(&format!("Delete {what}?{warning}"))?;
        // The API allows a permanent deletion only after a soft one.
        registry.delete(&subject, number, false).await?;
        if permanent {
            let failed = |error| CliError::Failed(format!("only the soft deletion succeeded: {error}"));
            registry.delete(&subject, number, true).await.map_err(failed)?;
        }
    }
    let entry = json!({ "subject": subject, "versions": versions, "permanent": permanent, "dry_run": dry_run });
    report(common, &format!("{} {what}", if dry_run { "would delete" } else { "deleted" }), &entry)
}

pub(super) async fn config(common: &Common, args: ConfigArgs) -> Result<(), CliError> {
    let (registry, subject) = (common.registry()?, args.subject.as_deref());
    if let Some(subject) = subject.filter(|it| !it.ends_with(':'))
        && registry.versions(subject, false).await.is_err_and(|error| error.is_not_found())
    {
        output::complain(&output::visible(&format!("warning: subject {subject} has no versions")));
    }
    let is_change = args.compatibility.is_some() || args.mode.is_some() || !args.reset.is_empty();
    let mut settings = [(Setting::Compatibility, &args.compatibility), (Setting::Mode, &args.mode)];
    // A read-only registry rejects a new level, so that mode is left first and entered last.
    if is_change && !args.mode.as_ref().is_some_and(|mode| mode.to_ascii_uppercase().starts_with("READONLY")) {
        settings.reverse();
    }
    let mut entry = json!({ "subject": subject, "dry_run": args.dry_run });
    let (would, scope) = (if args.dry_run { "would " } else { "" }, subject.unwrap_or("the registry"));
    for (setting, wanted) in settings {
        let name = setting.name();
        let (line, value) = if let Some(value) = wanted.as_deref().map(str::to_ascii_uppercase) {
            if !args.dry_run {
                registry.set(setting, subject, &value, args.force && setting == Setting::Mode).await?;
            }
            (format!("{would}set the {name} of {scope} to {value}"), Some(value))
        } else if args.reset.iter().any(|it| it == name) {
            if !args.dry_run {
                registry.reset(setting, subject).await?;
            }
            (format!("{would}reset the {name} of {scope}"), None)
        } else if is_change {
            continue;
        } else {
            let value = registry.setting(setting, subject).await?;
            (format!("{name}: {value}"), Some(value))
        };
        entry[name] = value.into();
        if !common.output.is_json() {
            output::field("", line)?;
        }
    }
    if common.output.is_json() { output::json(&entry) } else { Ok(()) }
}
