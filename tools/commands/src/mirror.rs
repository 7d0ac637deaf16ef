//! `jackdaw mirror`: copies topics from another cluster with the same offsets.
//!
//! `change` has the commands that change a mirror, `describe` those that show it, and `source` and `readiness` those that connect to the
//! source themselves. `losses` lists what a change leaves behind.
//!
//! `tools/admin/src/mirrors.rs` takes the states from the broker with the latest metadata, and the progress from each
//! leader. A command sends its change with `validate_only` to show the effect (`tools/commands/src/mirror/change.rs`). `verify`
//! and the copies of ACLs and quotas run in the command, as a client of both clusters; the comparison is pure
//! (`mirrors/compare.rs`).
//!
//! - A sum of lags is unknown unless every partition has reported one.
//! - `promote` needs a quiet source: a mirror that keeps up has no lag between two records of a running producer.
//! - A confirmed `rewind` names the topics that it showed, so it deletes nothing of a topic that failed after the
//!   prompt.

mod change;
mod describe;
mod losses;
mod promote;
mod properties;
mod readiness;
mod source;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{ArgGroup, Args, Subcommand};
use jackdaw_admin::mirrors::change::{Action, Conditions, Settings};
use jackdaw_admin::mirrors::{self, Mirror, MirrorTopic};
use jackdaw_client::{Client, human, pattern};
use jackdaw_terminal::output::{self, CliError, Confirmation, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;

use crate::{acl, quota};
use change::Order;
use source::SourceArgs;

/// Copy topics and group offsets from another cluster, for a migration or a standby
///
/// The brokers of this cluster fetch from the source, which is Apache Kafka 2.8 or later or Jackdaw, and store its
/// batches unchanged at the same offsets. Mirror topics are read-only until promote or failover, unless
/// the mirror forwards writes.
#[derive(Debug, Args)]
pub struct MirrorArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: MirrorCommand,
}

#[derive(Debug, Subcommand)]
enum MirrorCommand {
    /// Start to copy the matching topics of another cluster
    ///
    /// New matching topics, added partitions, topic settings and group offsets follow continuously. The source's
    /// principal needs READ on the topics and DESCRIBE on the groups. Topic settings are copied if it has DESCRIBE_CONFIGS.
    #[command(mut_arg("from", |arg| arg.required(true)), mut_arg("topics", |arg| arg.required(true)))]
    Create {
        /// A name for the mirror
        name: String,
        #[command(flatten)]
        settings: SettingsArgs,
        /// Continue in local topics that share their history with the source's, and make them read-only
        #[arg(long)]
        failback: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// List the mirrors with their state and lag
    List,
    /// Show a mirror's settings, its problems, and the lag of each topic in records and seconds
    Describe {
        #[command(flatten)]
        selection: Selection,
        /// Show each partition
        #[arg(long)]
        partitions: bool,
    },
    /// Change a mirror's addresses, credentials, patterns, throttle or forwarding
    ///
    /// New patterns replace the old ones, and a topic that no longer matches stays in the mirror. With --from, pass
    /// --from-config again: stored credentials are never sent to new addresses.
    #[command(group(ArgGroup::new("changes").required(true).multiple(true).args(SETTINGS)))]
    Alter {
        /// The mirror
        name: String,
        #[command(flatten)]
        settings: SettingsArgs,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Suspend the copying; the topics stay read-only
    Pause(TopicsArgs),
    /// Continue to copy paused topics, and retry failed ones
    Resume(TopicsArgs),
    /// Report what still uses the source, and what this cluster lacks before a promotion
    ///
    /// Lists each topic's last write and groups at the source, the missing users and ACLs, and the broker defaults that
    /// differ. The exit code is 0 only if promote would succeed and no user or ACL is missing, and 3 if that is so but a
    /// part could not be compared, or only the source has a DENY.
    Check {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        source: SourceArgs,
        #[command(flatten)]
        conditions: ConditionsArgs,
    },
    /// Check that no client uses the topics at the source, and make them writable
    ///
    /// The command waits until the mirror has every record and group offset, and the last write at the source is as old as
    /// --quiet. It fails on a new write, an open transaction, or a group with members there.
    Promote {
        #[command(flatten)]
        waiting: WaitingArgs,
        #[command(flatten)]
        conditions: ConditionsArgs,
    },
    /// Make the topics writable without contacting the source
    ///
    /// Records that were not copied yet stay only in the source, and open transactions are aborted.
    Failover(WaitingArgs),
    /// Delete the local records that the source does not have, and continue to copy
    ///
    /// These records may have no other copy. To keep them, use failover instead.
    Rewind(WaitingArgs),
    /// Read the topics from both clusters, and compare their batches byte for byte
    ///
    /// In a compacted topic, only the records that both clusters still have are compared. The exit code is 1 if there
    /// is a difference, and 3 if there is none but some partitions could not be read or compared.
    Verify {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        source: SourceArgs,
        /// Compare only this many offsets at the end of each partition
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i64).range(1..))]
        last: Option<i64>,
    },
    /// Add the source's ACLs to this cluster; none is removed
    CopyAcls(CopyArgs),
    /// Set the source's client quotas in this cluster; none is removed
    CopyQuotas(CopyArgs),
    /// Delete a mirror and its credentials
    ///
    /// Its topics must be promoted, failed over or deleted first. The command deletes no topic.
    Delete {
        /// The mirror
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

/// The fields of [`SettingsArgs`].
const SETTINGS: [&str; 8] =
    ["from", "from_config", "topics", "groups", "no_groups", "throttle", "forward", "no_forward"];

#[derive(Debug, Args)]
struct SettingsArgs {
    /// Brokers of the source, as a comma-separated list; the brokers of this cluster connect to them
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = output::address)]
    from: Vec<String>,
    /// Kafka client properties for the source; they are stored in the cluster, with the stores that they name
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
    /// Topics to copy, as a comma-separated list of names or patterns with * and ?; a leading ! leaves topics out
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    topics: Vec<String>,
    /// Groups whose offsets are copied, in the same form; a new mirror copies all by default
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    groups: Vec<String>,
    /// Copy no group offsets
    #[arg(long, conflicts_with = "groups")]
    no_groups: bool,
    /// Bytes per second that each broker may fetch, such as 50MiB; 0 for no limit
    #[arg(long, value_name = "RATE", value_parser = rate)]
    throttle: Option<i64>,
    /// Forward writes and commits to the source until the promotion, so that clients can move at any time
    #[arg(long)]
    forward: bool,
    /// Reject writes again, as a new mirror does
    #[arg(long, conflicts_with = "forward")]
    no_forward: bool,
    /// Allow forwarding with credentials although this cluster has no authorizer; every client can then write to the source
    #[arg(long, conflicts_with = "no_forward")]
    without_authorizer: bool,
}

/// A mirror, or some of its topics.
#[derive(Debug, Args)]
struct Selection {
    /// The mirror
    name: String,
    /// Only these topics; names may be patterns
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
}

#[derive(Debug, Args)]
struct TopicsArgs {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Args)]
struct WaitingArgs {
    #[command(flatten)]
    target: TopicsArgs,
    /// How long to wait for the mirror at each step
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = human::length)]
    timeout: i64,
}

#[derive(Debug, Args)]
struct ConditionsArgs {
    /// For how long the topics must have had no write at the source
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = human::length)]
    quiet: i64,
    /// A group that stays at the source, where it gets no further records; names may be patterns; may be repeated
    #[arg(long, value_name = "GROUP")]
    leave_group: Vec<String>,
}

impl ConditionsArgs {
    fn read(&self) -> Conditions {
        Conditions { quiet_ms: self.quiet, left_groups: self.leave_group.clone() }
    }
}

#[derive(Debug, Args)]
struct CopyArgs {
    /// The mirror
    name: String,
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    confirmation: Confirmation,
}

fn rate(text: &str) -> Result<i64, String> {
    let bytes = human::bytes(text.strip_suffix("/s").unwrap_or(text))?;
    i64::try_from(bytes).map_err(|_| format!("'{text}' is too large"))
}

impl SettingsArgs {
    /// The settings that are given. It reads the file of `--from-config`.
    fn read(&self) -> Result<Settings, CliError> {
        let given = |list: &Vec<String>| (!list.is_empty()).then(|| list.clone());
        let read = |path: &Path| properties::read(path).map_err(CliError::Usage);
        Ok(Settings {
            bootstrap_servers: given(&self.from),
            properties: self.from_config.as_deref().map(read).transpose()?,
            topic_patterns: given(&self.topics),
            group_patterns: given(&self.groups).or(self.no_groups.then(Vec::new)),
            throttle: self.throttle,
            failback: false,
            forward: (self.forward || self.no_forward).then_some(self.forward),
            without_authorizer: self.without_authorizer,
        })
    }
}

/// Runs a `mirror` command.
pub fn run(args: MirrorArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: MirrorArgs) -> Result<(), CliError> {
    let order = match &args.command {
        MirrorCommand::List => return describe::list(&args.connect.client().await?, args.output).await,
        MirrorCommand::Describe { selection, partitions } => {
            return describe::describe(&args.connect.client().await?, selection, *partitions, args.output).await;
        }
        MirrorCommand::Verify { selection, source, last } => {
            return source::verify(&args.connect.client().await?, selection, source, *last, args.output).await;
        }
        MirrorCommand::Check { selection, source, conditions } => {
            let client = args.connect.client().await?;
            return readiness::check(&client, selection, source, conditions.read(), args.output).await;
        }
        MirrorCommand::CopyAcls(copy) | MirrorCommand::CopyQuotas(copy) => {
            let client = args.connect.client().await?;
            let source = copy.source.connect(&find(&client, &copy.name).await?).await?;
            let mut report = Report::new(args.output);
            let result = match args.command {
                MirrorCommand::CopyAcls(_) => acl::copy(&source, &client, copy.confirmation, &mut report).await,
                _ => quota::copy(&source, &client, copy.confirmation, &mut report).await,
            };
            return report.end(result);
        }
        MirrorCommand::Create { name, settings, failback, confirmation } => {
            let mut settings = Settings { failback: *failback, ..settings.read()? };
            settings.properties.get_or_insert_default();
            settings.group_patterns.get_or_insert_with(|| vec!["*".to_owned()]);
            Order::new(Action::Create, name, settings, *confirmation)
        }
        MirrorCommand::Alter { name, settings, confirmation } => {
            Order::new(Action::Alter, name, settings.read()?, *confirmation)
        }
        MirrorCommand::Delete { name, confirmation } => {
            Order::new(Action::Delete, name, Settings::default(), *confirmation)
        }
        MirrorCommand::Pause(target) => Order::for_topics(Action::Pause, target, 0),
        MirrorCommand::Resume(target) => Order::for_topics(Action::Resume, target, 0),
        MirrorCommand::Promote { waiting, conditions } => {
            Order::for_topics(Action::Promote, &waiting.target, waiting.timeout).on(conditions.read())
        }
        MirrorCommand::Failover(it) => Order::for_topics(Action::Failover, &it.target, it.timeout),
        MirrorCommand::Rewind(it) => Order::for_topics(Action::Rewind, &it.target, it.timeout),
    };
    let client = args.connect.client().await?;
    let mut report = Report::new(args.output);
    let result = change::run(&client, order, &mut report).await;
    report.end(result)
}

/// A mirror that must exist.
async fn find(client: &Client, name: &str) -> Result<Mirror, CliError> {
    mirrors::describe(client, &[name]).await?.mirrors.pop().ok_or_else(|| missing(name))
}

fn missing(name: &str) -> CliError {
    CliError::Failed(format!("mirror {name} does not exist; `jackdaw mirror list` shows the existing mirrors"))
}

/// The topics of a mirror that match these names or patterns; all if there is none. Each must match some topic.
fn select<'a>(mirror: &'a Mirror, wanted: &[String]) -> Result<Vec<&'a MirrorTopic>, CliError> {
    if let Some(text) = wanted.iter().find(|text| !mirror.topics.iter().any(|it| pattern::matches(text, &it.name))) {
        return Err(CliError::Failed(format!("mirror {} has no topic {text}", mirror.name)));
    }
    let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|text| pattern::matches(text, name));
    Ok(mirror.topics.iter().filter(|topic| is_wanted(&topic.name)).collect())
}

/// `1 topic`, `2 topics`.
fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// A table cell, which is empty for an unknown number.
fn cell(number: Option<i64>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}

fn seconds_cell(seconds: Option<f64>) -> String {
    seconds.map(|seconds| format!("{seconds:.1}")).unwrap_or_default()
}
