//! `jackdaw apply`: brings topics, users, ACLs and quotas to the state that Strimzi's documents declare.
//!
//! Reading order: `documents` finds ours in the files, through `yaml` and `json`; `declared` and `secrets` read them, with the
//! words of `schema`; `state` reads the cluster; `plan` compares the two; `send` validates and applies the plan. `export`
//! prints a state as documents, and `variable` creates the topics of `KAFKA_CREATE_TOPICS`.
//!
//! - Nothing is changed until all files and the whole plan are validated.
//! - No request deletes a topic, and no message has a password.
//! - `--allow-record-deletion` covers all topics, so it is advised only for changes that the brokers have validated.
//! - Every attempt plans again, so one that failed or raced with another node can be repeated.

mod declared;
mod documents;
pub mod export;
mod json;
mod plan;
mod schema;
mod secrets;
mod send;
mod state;
pub mod variable;
mod yaml;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use jackdaw_client::{Client, ClientSecurity, Connection, human};
use jackdaw_protocol::messages::MetadataRequest;
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime::{self, BoxedWork};
use jackdaw_terminal::target;

pub use self::declared::Declared;
use self::declared::missing_password;
use self::plan::{Passwords, Plan};
use self::send::{Failure, Sender};
use self::state::State;

const DRIFT_EXIT_CODE: u8 = 4;
const RETRY_BACKOFF: Duration = Duration::from_millis(250);
/// How often a rejection is retried while waiting: another node may have applied the same change just before.
const RACE_RETRIES: u32 = 4;
/// How long a broker may take to show the changes.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);
const PROPAGATION_POLL: Duration = Duration::from_millis(100);

/// Create and alter topics, users, ACLs and quotas as YAML files declare them
///
/// Reads Strimzi's KafkaTopic and KafkaUser documents, and Secrets with passwords, and skips other kinds. Validates all
/// changes, prints them, and applies them. A declared topic or user loses the configs, ACLs and quotas that its document
/// lacks. Other topics and users are not changed, and none is deleted.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// YAML or JSON files, or directories of them; - is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Only validate and print the plan
    #[arg(long)]
    dry_run: bool,
    /// Change nothing, and exit with 4 if the cluster differs from the files
    #[arg(long, conflicts_with_all = ["dry_run", "update_passwords"])]
    check: bool,
    /// Allow changes that may delete records, such as a shorter retention
    #[arg(short = 'y', long, visible_alias = "yes")]
    allow_record_deletion: bool,
    /// Also set the passwords of existing users, which cannot be compared
    #[arg(long)]
    update_passwords: bool,
    /// Retry for this long, such as 5m, while the cluster is unavailable or has too few brokers
    #[arg(long, value_name = "DURATION", value_parser = human::length)]
    wait: Option<i64>,
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Runs `apply`.
pub fn run(args: &ApplyArgs) -> ExitCode {
    let mut has_drift = false;
    let code = runtime::run(async { execute(args).await.map(|differs| has_drift = args.check && differs) });
    if has_drift { ExitCode::from(DRIFT_EXIT_CODE) } else { code }
}

/// Prints a warning to standard error.
pub fn warn(message: &str) {
    output::complain(&output::visible(&format!("warning: {message}")));
}

/// Returns whether the cluster differed from the files.
async fn execute(args: &ApplyArgs) -> Result<bool, CliError> {
    let (declared, security) = (Declared::read(&args.files)?, args.connect.security()?);
    declared.warnings.iter().for_each(|message| warn(message));
    let (mut report, mut has_sent, mut named) = (Report::new(args.output), false, String::new());
    if args.update_passwords {
        match declared.check_password_update() {
            Ok(warnings) => warnings.iter().for_each(|message| warn(message)),
            Err(messages) => {
                messages.iter().for_each(|message| report.failed(message));
                return Err(CliError::Failed("nothing was changed".to_owned()));
            }
        }
    }
    let wait = Duration::from_millis(args.wait.map_or(0, i64::unsigned_abs));
    let attempt = async || {
        let client = Client::connect_by(&args.connect.bootstrap_server, security.clone()).await?;
        let cluster = cluster_name(&client, &args.connect).await?;
        if cluster != named {
            output::complain(&output::visible(&cluster));
            named = cluster;
        }
        attempt(args, &client, &declared, &mut report, &mut has_sent).await
    };
    match retry(wait, warn, attempt).await {
        Ok(differs) => report.end(Ok(())).map(|()| differs),
        Err(failure) => {
            failure.messages.iter().for_each(|message| report.failed(message));
            let outcome =
                if has_sent { "the plan may be partly applied: run the command again" } else { "nothing was changed" };
            Err(CliError::Failed(outcome.to_owned()))
        }
    }
}

async fn cluster_name(client: &Client, connect: &ConnectArgs) -> Result<String, Failure> {
    let metadata = client.ask(&MetadataRequest::default().with_topics(Some(Vec::new()))).await?;
    let id = metadata.cluster_id.map(|id| format!(" {}", id.as_str())).unwrap_or_default();
    let profile = target::PROFILE.get().map(|it| format!(" (profile {})", it.name)).unwrap_or_default();
    Ok(format!("cluster{id} at {}{profile}", connect.bootstrap_server.join(",")))
}

async fn attempt(
    args: &ApplyArgs,
    client: &Client,
    declared: &Declared,
    report: &mut Report,
    has_sent: &mut bool,
) -> Result<bool, Failure> {
    let controller = client.controller().await?;
    let wanted = match (args.check, args.update_passwords) {
        (true, _) => Passwords::Missing,
        (_, true) => Passwords::Given,
        _ => Passwords::MissingAndGiven,
    };
    let plan = read_plan(client, &controller, declared, wanted).await?;
    let (entries, mut sender) = (plan.entries(), Sender::new(&controller, declared, &plan));
    // A check needs neither Secrets nor the permission to alter anything.
    let mut secrets = BTreeMap::new();
    if !args.check {
        if !plan.conflicts.is_empty() {
            return Err(Failure::permanent(plan.conflicts.clone()));
        }
        sender.validate().await?;
        if !(plan.deletions.is_empty() || args.allow_record_deletion || args.dry_run) {
            let advice =
                plan.deletions.iter().map(|(_, it)| format!("{it}: pass --allow-record-deletion to accept that"));
            return Err(Failure::permanent(advice.collect()));
        }
        secrets = passwords(declared, &plan, warn)?;
    }
    plan.deletions.iter().for_each(|(_, message)| warn(message));
    let unprinted = |error: CliError| Failure::permanent(vec![error.to_string()]);
    entries.iter().try_for_each(|(line, entry)| report.done(line, entry)).map_err(unprinted)?;
    for line in &plan.conflicts {
        report.done(line, serde_json::json!({"action": "conflict", "message": line})).map_err(unprinted)?;
    }
    let count = entries.len() + plan.conflicts.len();
    let changes = if count == 1 { "1 change".to_owned() } else { format!("{count} changes") };
    let summary = if count == 0 {
        "no changes".to_owned()
    } else if args.check || args.dry_run {
        format!("{changes} needed; nothing was changed")
    } else {
        *has_sent = true;
        sender.apply(&secrets).await?;
        wait_until_visible(client, &controller, declared, false).await?;
        format!("applied {changes}")
    };
    report.say(summary).map_err(unprinted)?;
    Ok(count > 0)
}

/// Applies documents through the node at `address` alone, whose advertised addresses may be unreachable from here. Returns
/// a line for each change.
///
/// Conflicts and changes that may delete records or passwords are only warnings, so that an operator's change cannot prevent a restart.
pub fn at_startup<'a>(
    declared: &'a Declared,
    address: String,
    security: ClientSecurity,
    wait: Duration,
    warn: fn(&str),
) -> BoxedWork<'a, Vec<String>> {
    Box::pin(async move {
        declared.warnings.iter().for_each(|message| warn(message));
        let attempt = async || {
            let client = Client::connect_by(std::slice::from_ref(&address), security.clone()).await?.stay();
            let node = client.any().await?;
            let mut plan = read_plan(&client, &node, declared, Passwords::MissingAndGiven).await?;
            let deletions = plan.take_deletions();
            let mut sender = Sender::new(&node, declared, &plan);
            sender.validate().await?;
            sender.apply(&passwords(declared, &plan, warn)?).await?;
            let lines = Vec::from_iter(plan.entries().into_iter().map(|(line, _)| line));
            if !lines.is_empty() {
                wait_until_visible(&client, &node, declared, true).await?;
            }
            plan.conflicts.iter().for_each(|message| warn(message));
            for skipped in &deletions {
                explain_skipped(&node, declared, skipped).await.iter().for_each(|message| warn(message));
            }
            Ok(lines)
        };
        retry(wait, warn, attempt).await.map_err(|failure| CliError::Failed(failure.messages.join("; ")))
    })
}

/// The warnings for a plan that a startup does not apply.
async fn explain_skipped(node: &Connection, declared: &Declared, plan: &Plan<'_>) -> Vec<String> {
    if let Err(failure) = Sender::new(node, declared, plan).validate().await {
        return failure
            .messages
            .iter()
            .map(|message| format!("the configs of a topic are unchanged: {message}"))
            .collect();
    }
    let topics = plan.deletions.iter().map(|(_, message)| {
        format!("{message}, so its configs are unchanged: use `jackdaw apply` with --allow-record-deletion")
    });
    let users = plan.removed_credentials.iter().map(|(name, mechanism)| {
        format!(
            "user {name} is declared with TLS, but still has a {} password: `jackdaw apply` removes it",
            mechanism.name()
        )
    });
    topics.chain(users).collect()
}

async fn retry<T>(
    wait: Duration,
    warn: fn(&str),
    mut attempt: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let (started, mut rejections, mut reported) = (Instant::now(), 0, String::new());
    loop {
        let failure = match attempt().await {
            Ok(value) => return Ok(value),
            Err(failure) => failure,
        };
        rejections += u32::from(failure.is_permanent);
        if rejections > RACE_RETRIES || started.elapsed() >= wait {
            return Err(failure);
        }
        if let Some(message) = failure.messages.into_iter().next().filter(|it| !failure.is_permanent && *it != reported)
        {
            warn(&format!("waiting for the cluster: {message}"));
            reported = message;
        }
        tokio::time::sleep(RETRY_BACKOFF * (1 + rejections)).await;
    }
}

async fn read_plan<'a>(
    client: &Client,
    controller: &Connection,
    declared: &'a Declared,
    passwords: Passwords,
) -> Result<Plan<'a>, Failure> {
    let state = State::read(client, controller, Some(declared)).await?;
    if let Some(user) = declared.users.values().find(|user| !user.acls.is_empty() && !state.has_authorizer) {
        let message = "the user has ACLs, but the cluster has no authorizer: set authorizer.class.name on its nodes";
        return Err(Failure::permanent(vec![user.at.message(message)]));
    }
    Ok(Plan::new(declared, &state, passwords))
}

/// The passwords of the credentials that a plan sets.
fn passwords<'a>(declared: &Declared, plan: &Plan<'a>, warn: fn(&str)) -> Result<BTreeMap<&'a str, String>, Failure> {
    let mut passwords = BTreeMap::from_iter(plan.credentials.iter().map(|(name, ..)| (*name, String::new())));
    let mut kept = 0;
    for (name, user) in declared.users.iter().filter(|(_, user)| !user.mechanisms.is_empty()) {
        let given = declared.password(user);
        if let Some(password) = passwords.get_mut(name.as_str()) {
            let given = given.and_then(|it| it.ok_or_else(|| missing_password(name, user, "cannot authenticate")));
            *password = given.map_err(|message| Failure::permanent(vec![message]))?;
        } else if plan.without_password.contains(name.as_str()) {
            warn(&missing_password(name, user, "gets no credential"));
        } else {
            kept += usize::from(given != Ok(None));
        }
    }
    if kept > 0 {
        warn(&format!(
            "existing passwords ({kept}) cannot be compared, and are kept: `jackdaw apply` sets them with --update-passwords"
        ));
    }
    Ok(passwords)
}

/// Returns once the next plan is empty, because brokers apply a change after the controller has responded.
async fn wait_until_visible(
    client: &Client,
    controller: &Connection,
    declared: &Declared,
    skips_deletions: bool,
) -> Result<(), Failure> {
    let started = Instant::now();
    loop {
        let failure = match read_plan(client, controller, declared, Passwords::MissingAndGiven).await {
            Ok(mut plan) => {
                if skips_deletions {
                    plan.take_deletions();
                }
                let Some((line, _)) = plan.entries().into_iter().next() else { return Ok(()) };
                Failure::permanent(vec![format!("the cluster accepted a change, but does not show it: {line}")])
            }
            Err(failure) if failure.is_permanent || !controller.is_open() => return Err(failure),
            Err(failure) => failure,
        };
        if started.elapsed() > PROPAGATION_TIMEOUT {
            return Err(failure);
        }
        tokio::time::sleep(PROPAGATION_POLL).await;
    }
}
