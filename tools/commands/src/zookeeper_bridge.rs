//! `jackdaw zookeeper-bridge`: publishes a cluster's metadata in ZooKeeper, for clients that discover brokers there.
//!
//! The bridge is a client, and the broker knows nothing of it (`docs/zookeeper-bridge.md`). Each round compares a
//! `view` of the cluster with a watched copy of the ZooKeeper `tree`. Pure code decides whether this bridge may write
//! (`ownership`), what Kafka's tools have requested (`requests`) and which writes are due (`plan`), in the formats of
//! `znodes`. `poller`, `admin` and `session` do the IO.
//!
//! # Invariants
//!
//! - The active bridge holds `/controller`, and each of its transactions checks the version of `/controller_epoch`.
//! - A topic's `partitions` znode holds the topic id. A topic without that znode is a request; a topic with it is never
//!   created in the cluster.

mod admin;
mod ownership;
mod plan;
mod poller;
mod requests;
mod session;
#[cfg(test)]
mod testing;
mod tree;
mod view;
mod znodes;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use jackdaw_client::{ClientError, human};
use jackdaw_terminal::output::{CliError, ConnectArgs, visible};
use jackdaw_terminal::runtime;
use jackdaw_terminal::stop::Stop;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use zookeeper_client::{Error as ZkError, StateWatcher};

use admin::{Admin, Permissions};
use ownership::Owner;
use poller::Poller;
use session::{Ensemble, Session};
use znodes::Registration;

const RECONNECT_BACKOFF: Duration = Duration::from_secs(1);
/// How long shutdown waits for ZooKeeper to close the session, which lets a standby take over at once.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Publish brokers, topics and leaders in ZooKeeper, for old clients
///
/// Runs until it is interrupted. Topics and partitions that Kafka's old tools request in ZooKeeper are created in a
/// PLAINTEXT cluster. A second bridge on the same ZooKeeper path is a standby. Requires ZooKeeper 3.6 or later.
#[derive(Debug, Args)]
pub struct BridgeArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    /// ZooKeeper servers, comma-separated, and an optional chroot, as in Kafka's zookeeper.connect
    #[arg(short, long, value_name = "HOST:PORT[/CHROOT]", value_parser = Ensemble::parse)]
    zookeeper: Ensemble,
    /// How often to poll the cluster's metadata
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = duration)]
    interval: Duration,
    /// ZooKeeper session timeout; a standby takes over this long after a crash
    #[arg(long, value_name = "DURATION", default_value = "18s", value_parser = duration)]
    session_timeout: Duration,
    /// Create topics and partitions also with TLS or SASL, as the bridge's principal, when a ZooKeeper client requests it
    #[arg(long)]
    allow_create: bool,
    /// Delete topics, with all records, when a ZooKeeper client requests it
    #[arg(long)]
    allow_delete: bool,
    /// Change the configs of existing topics, including retention, when a ZooKeeper client requests it
    #[arg(long)]
    allow_alter_configs: bool,
}

fn duration(text: &str) -> Result<Duration, String> {
    match human::length(text)? {
        ms @ 1..=3_600_000 => Ok(Duration::from_millis(ms.unsigned_abs())),
        _ => Err("must be between 1ms and 1h".to_owned()),
    }
}

/// Why the bridge gave up a ZooKeeper session.
#[derive(Debug, thiserror::Error)]
enum Interruption {
    #[error(transparent)]
    ZooKeeper(#[from] ZkError),
    #[error("/controller was deleted, or another bridge took over")]
    Deposed,
    #[error("{0}")]
    ForeignTree(String),
    #[error(transparent)]
    Cluster(ClientError),
}

/// Runs the bridge until SIGINT or SIGTERM.
pub fn run(args: BridgeArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: BridgeArgs) -> Result<(), CliError> {
    let mut stop = Stop::listen().map_err(CliError::io("cannot listen for signals"))?;
    let security = args.connect.security()?;
    let protocol = match (security.login.is_some(), security.tls.is_some()) {
        (false, false) => "PLAINTEXT",
        (false, true) => "SSL",
        (true, false) => "SASL_PLAINTEXT",
        (true, true) => "SASL_SSL",
    };
    let poller = Poller::new(args.connect.bootstrap_server.clone(), security);
    let mut bridge = Bridge { args, protocol, poller, session_state: None };
    let result = tokio::select! {
        error = bridge.run() => Err(error),
        () = stop.asked() => {
            info!("shutting down");
            Ok(())
        }
    };
    // The session was dropped with its future, and closes in the background.
    if let Some(mut state) = bridge.session_state {
        let closed = async {
            while !state.state().is_terminated() {
                state.changed().await;
            }
        };
        if timeout(CLOSE_TIMEOUT, closed).await.is_err() {
            warn!("cannot close the ZooKeeper session; the brokers stay registered until it expires");
        }
    }
    result
}

struct Bridge {
    args: BridgeArgs,
    /// The security protocol of the listener whose addresses are published.
    protocol: &'static str,
    poller: Poller,
    /// The state of the latest session.
    session_state: Option<StateWatcher>,
}

impl Bridge {
    /// Runs one session after another. Returns only an error that a retry cannot fix.
    async fn run(&mut self) -> CliError {
        let ensemble = self.args.zookeeper.clone();
        loop {
            let (what, interruption) = match Session::open(&ensemble, self.args.session_timeout).await {
                Ok(mut session) => {
                    info!("connected to ZooKeeper at {ensemble} with session {:#x}", session.id());
                    self.session_state = Some(session.state_watcher());
                    let Err(interruption) = self.serve(&mut session).await;
                    ("lost the session with", interruption)
                }
                Err(error) => ("cannot connect to", error.into()),
            };
            let reason = match interruption {
                Interruption::Cluster(error) => return error.into(),
                Interruption::ForeignTree(reason) => format!("{reason}; use another chroot, such as HOST:PORT/jackdaw"),
                Interruption::ZooKeeper(ZkError::Unimplemented) => "version 3.6 or later is required".to_owned(),
                Interruption::ZooKeeper(ZkError::NoAuth | ZkError::AuthFailed) => {
                    "its ACLs deny access to anonymous clients; use a chroot that they can write".to_owned()
                }
                Interruption::ZooKeeper(error @ ZkError::BadArguments(_)) => error.to_string(),
                Interruption::ZooKeeper(_) | Interruption::Deposed => {
                    warn!("{what} ZooKeeper at {ensemble}: {interruption}; retrying");
                    sleep(RECONNECT_BACKOFF).await;
                    continue;
                }
            };
            return CliError::Failed(format!("cannot publish in ZooKeeper at {ensemble}: {reason}"));
        }
    }

    async fn serve(&mut self, session: &mut Session) -> Result<Infallible, Interruption> {
        let timestamp_ms = human::now_ms();
        let registration = Registration { session: session.id(), protocol: self.protocol, timestamp_ms };
        self.become_active(session, &registration).await?;
        let permissions = Permissions {
            create: self.args.allow_create || self.protocol == "PLAINTEXT",
            delete: self.args.allow_delete,
            alter_configs: self.args.allow_alter_configs,
        };
        let mut admin = Admin::new(permissions);
        // Whether the tree may differ from the cluster, and whether it ever matched in this session.
        let (mut outdated, mut announced) = (true, false);
        let mut pending_before = BTreeSet::new();
        loop {
            // The tree is read first, so the view is at least as recent as every request in it.
            outdated |= session.refresh().await?;
            if session.is_deposed() {
                return Err(Interruption::Deposed);
            }
            let Some(changed) = self.poll().await? else {
                sleep(self.args.interval).await;
                continue;
            };
            outdated |= changed | admin.refresh_configs(&self.poller).await;
            if outdated {
                self.owner(session)?;
                let pending = admin.execute(session.tree(), &mut self.poller).await;
                let view = self.poller.view();
                let plan = plan::plan(session.tree(), view, admin.configs(), &pending, &registration);
                plan.warnings.iter().for_each(|warning| warn!("{}", visible(warning)));
                if !session.write(&plan.transactions).await? {
                    sleep(self.args.interval).await;
                    continue;
                }
                outdated = !pending.is_empty();
                if std::mem::replace(&mut announced, true) {
                    plan.changes.iter().for_each(|change| info!("{}", visible(change)));
                } else {
                    let (brokers, topics) = (view.brokers.len(), view.topics.len());
                    info!(brokers, topics, "ready: published cluster {}", visible(&view.cluster_id));
                }
                // A requested topic has no leaders until its result is published, so the next round begins at once.
                let has_new_requests = !pending.is_subset(&pending_before);
                pending_before = pending;
                if has_new_requests {
                    continue;
                }
            }
            session.wait(self.args.interval).await;
        }
    }

    /// Waits as a standby until this bridge holds `/controller`.
    async fn become_active(&mut self, session: &mut Session, registration: &Registration) -> Result<(), Interruption> {
        let mut announced = false;
        loop {
            if self.poll().await?.is_some() {
                session.read_owner().await?;
                if self.owner(session)? == Owner::Vacant {
                    session.load().await?;
                }
                match self.owner(session)? {
                    Owner::Vacant => {
                        let claim = ownership::claim(session.tree(), self.poller.view(), registration);
                        if session.claim(&claim).await? {
                            info!("this bridge is active");
                            return Ok(());
                        }
                    }
                    // A claim succeeded although its response was lost. A new session starts from a known state.
                    Owner::ThisBridge => return Err(ZkError::ConnectionLoss.into()),
                    Owner::OtherBridge => {
                        // A standby reads no events, so the watches of a lost election would queue them without bound.
                        session.unwatch();
                        if !std::mem::replace(&mut announced, true) {
                            info!("standing by: the session of another bridge holds /controller");
                        }
                    }
                }
            }
            sleep(self.args.interval).await;
        }
    }

    /// Returns whether the view has changed, or `None` while the cluster is unreachable.
    async fn poll(&mut self) -> Result<Option<bool>, Interruption> {
        match self.poller.poll().await {
            Ok(changed) => Ok(Some(changed)),
            // Wrong credentials end the command only at startup.
            Err(error) if !error.is_retriable() && self.poller.view().brokers.is_empty() => {
                Err(Interruption::Cluster(error))
            }
            Err(error) => {
                let error = visible(&error.to_string());
                warn!("cannot read the cluster's metadata: {error}; leaving ZooKeeper unchanged and retrying");
                Ok(None)
            }
        }
    }

    fn owner(&self, session: &Session) -> Result<Owner, Interruption> {
        ownership::owner(session.tree(), &self.poller.view().cluster_id, session.id())
            .map_err(Interruption::ForeignTree)
    }
}
