//! The state of one sequence: its clusters, its store and its ledger. Runs commands and client requests against them.

use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use jackdaw_client::ClientError;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_tiered::mock::MockS3;
use jackdaw_tiered::store_settings;
use serde_json::Value;
use tokio::runtime::Handle;

use super::clients::{self, ORDERS, ORDERS_PARTITIONS, STATE, TOPICS, Write};
use super::cluster::{Cluster, Role, Settings};
use super::diagnosis;
use super::groups::SHARE;
use super::ledger::{Kind, Ledger, Records, SITE_NAMES, Site, Violation};
use super::shell::{BRIEFLY, Failure, Outcome, Output, PATIENCE, Shell, sleep_ms, until};
use super::step::{Action, Modifier, Step};
use crate::run::workloads::client::late;

pub(super) const HOUR_MS: i64 = 3_600_000;
/// How long records may be invisible after an election, or behind a transaction that has yet to time out.
const VISIBILITY: Duration = Duration::from_secs(12);
/// The flags with which the operator repeats a command whose error names them.
const ADVISED_FLAGS: [&str; 4] = ["--accept-data-loss", "--fence-running-cluster", "--without-authorizer", "--unclean"];

/// Which checkpoints in the bucket describe the current log of `orders`, and not one that it has replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checkpoints {
    All,
    Newest,
    Unknown,
}

pub(super) struct Trial {
    pub(super) clusters: [Cluster; 2],
    /// Replaced clusters and started backups. They use the store, but have no clients.
    pub(super) strays: Vec<Cluster>,
    pub(super) backup: Option<Cluster>,
    pub(super) store: MockS3,
    pub(super) shell: Rc<Shell>,
    pub(super) ledger: Ledger,
    pub(super) active: Site,
    pub(super) is_strict: bool,
    pub(super) has_store_fault: bool,
    /// Whether a step has enabled backups in the bucket.
    pub(super) may_back_up: bool,
    pub(super) checkpoints: [Checkpoints; 2],
    /// The records that the last `await-upload`, and `await-backup` since then, have waited for.
    pub(super) uploaded: Records,
    /// Whether the classic group has been reset to the beginning, and has not consumed since.
    pub(super) is_reset: [bool; 2],
    /// The age of new records in `orders`. It falls to 0 once a topic may rightly have a shorter retention.
    pub(super) age_ms: i64,
    /// Records with lower keys may have old timestamps.
    pub(super) first_recent_key: u64,
    /// The segments that end in unsynced records, with their synced lengths.
    pub(super) unsynced: Vec<(PathBuf, u64)>,
    /// The error of the last step's command.
    pub(super) last_error: String,
    /// How many of the steps' commands were rejected, and how many succeeded.
    pub(super) commands: [u32; 2],
    next_key: u64,
}

impl Trial {
    /// Applies the setup steps, and starts no node.
    pub(super) fn new(program: &Path, directory: &Path, steps: &[Step]) -> Outcome<Trial> {
        let (shell, store) = (Rc::new(Shell::create(program, directory)?), MockS3::start()?);
        let has = |action: Action| steps.iter().any(|step| step.action == action);
        let cluster = |site: Site, retention_ms: Option<i64>| {
            let mut own = steps.iter().filter(|step| usize::from(step.has(Modifier::Standby)) == site);
            let roles = own.find_map(|step| match step.action {
                Action::Pair => Some(vec![Role::Combined, Role::Broker]),
                Action::Dedicated => Some(vec![Role::Controller, Role::Broker, Role::Broker]),
                Action::Triple => Some(vec![Role::Combined; 3]),
                _ => None,
            });
            let store = store_settings::lines(&store.config());
            let settings = Settings {
                store,
                retention_ms,
                // Several voters would have to be super users, and without authentication so would the clients.
                has_authorizer: has(Action::Authorizer) && !has(Action::Triple),
                skips_tiered: has(Action::SkipTiered),
                can_isolate: has(Action::Isolate),
                cluster_id: None,
            };
            Cluster::new(&shell, SITE_NAMES[site].to_owned(), roles.as_deref().unwrap_or(&[Role::Combined]), settings)
        };
        let is_unlimited = has(Action::UnlimitedRetention);
        Ok(Trial {
            clusters: [
                cluster(0, is_unlimited.then_some(-1))?,
                cluster(1, has(Action::ShortRetention).then_some(HOUR_MS))?,
            ],
            strays: Vec::new(),
            backup: None,
            store,
            shell,
            ledger: Ledger::default(),
            active: 0,
            is_strict: has(Action::Strict),
            has_store_fault: false,
            may_back_up: false,
            checkpoints: [Checkpoints::All; 2],
            uploaded: Records::new(),
            is_reset: [false; 2],
            age_ms: if is_unlimited { 30 * 24 * HOUR_MS } else { 24 * HOUR_MS },
            first_recent_key: 0,
            unsynced: Vec::new(),
            last_error: String::new(),
            commands: [0; 2],
            next_key: 0,
        })
    }

    pub(super) fn standby(&self) -> Site {
        1 - self.active
    }

    /// The cluster that a step is for.
    pub(super) fn site(&self, step: &Step) -> Site {
        if step.has(Modifier::Standby) { self.standby() } else { self.active }
    }

    /// The index of the broker that a step is for.
    pub(super) fn broker(&self, step: &Step) -> usize {
        let brokers = self.clusters[self.site(step)].brokers();
        brokers[if step.has(Modifier::First) { 0 } else { brokers.len() - 1 }]
    }

    /// Whether a cluster has no fault and no wrong setting, so that it must serve its clients.
    pub(super) fn is_intact(&self, site: Site) -> bool {
        let cluster = &self.clusters[site];
        cluster.is_complete() && !self.has_store_fault && cluster.nodes.iter().all(|node| node.wrong_setting.is_none())
    }

    pub(super) fn patience(&self, site: Site) -> Duration {
        if self.is_intact(site) { PATIENCE } else { BRIEFLY }
    }

    /// How long to wait for something that a mistake may have made impossible.
    pub(super) fn progress_limit(&self) -> Duration {
        if self.is_strict { PATIENCE } else { BRIEFLY }
    }

    /// Adds the cluster's addresses to a command. It always gets one, so that it never uses the default address.
    pub(super) fn addressed(&self, site: Site, line: &str) -> String {
        let cluster = &self.clusters[site];
        let usable = Some(cluster.bootstrap().join(",")).filter(|list| !list.is_empty());
        format!("{line} -b {}", usable.unwrap_or_else(|| cluster.nodes[0].address()))
    }

    /// Runs a command that may fail.
    pub(super) fn run(&self, site: Site, line: &str) -> Outcome<Output> {
        self.shell.finish(self.shell.start(&self.addressed(site, line))?, self.patience(site) + BRIEFLY)
    }

    /// Repeats a command until it succeeds.
    pub(super) fn insist(&self, site: Site, line: &str) -> Outcome {
        if !until(PATIENCE, || Ok(self.run(site, line)?.is_ok))? {
            self.run(site, line)?.require(line)?;
        }
        Ok(())
    }

    /// The description of `orders`; null if it is unavailable.
    pub(super) fn describe_orders(&self, site: Site) -> Outcome<Value> {
        Ok(self.run(site, &format!("topic describe {ORDERS} --json"))?.json()[0].clone())
    }

    /// Runs the command of a step against a cluster.
    pub(super) fn perform(&mut self, site: Site, step: &Step, line: &str) -> Outcome<Output> {
        self.execute(step, &self.addressed(site, line), self.patience(site) + BRIEFLY)
    }

    /// Runs the command of a step on files, and adds the flags that its errors advise to `line`.
    pub(super) fn perform_offline(&mut self, step: &Step, line: &mut String) -> Outcome<Output> {
        loop {
            let output = self.execute(step, line, PATIENCE)?;
            match ADVISED_FLAGS.into_iter().find(|flag| output.stderr.contains(*flag) && !line.contains(*flag)) {
                Some(flag) if !output.is_ok => *line = format!("{line} {flag}"),
                _ => return Ok(output),
            }
        }
    }

    fn execute(&mut self, step: &Step, line: &str, limit: Duration) -> Outcome<Output> {
        let mut earlier = None;
        if step.has(Modifier::Interrupted) {
            // A promotion first watches the source for 400 ms.
            let delay_ms = if step.action == Action::Promote { 405 } else { 5 } + self.next_key % 23;
            earlier = Some(self.shell.finish(self.shell.start(line)?, Duration::from_millis(delay_ms))?);
        } else if step.has(Modifier::Repeated) {
            earlier = Some(self.shell.finish(self.shell.start(line)?, limit)?);
        }
        let (mut process, started) = (self.shell.start(line)?, Instant::now());
        while step.has(Modifier::Busy) && process.is_running() && started.elapsed() < Duration::from_secs(1) {
            self.produce(self.active, -1)?;
            sleep_ms(50)?;
        }
        let last = self.shell.finish(process, limit)?;
        let output = earlier.filter(|earlier| earlier.is_ok && !last.is_ok).unwrap_or(last);
        self.commands[usize::from(output.is_ok)] += 1;
        self.last_error = if output.is_ok { String::new() } else { output.stderr.clone() };
        if self.is_strict { output.require(line) } else { Ok(output) }
    }

    /// Starts the stopped nodes of a cluster, and waits until it is healthy, if it can be.
    pub(super) fn start(&mut self, site: Site) -> Outcome {
        self.clusters[site].reconnect();
        self.clusters[site].start()?;
        for address in self.clusters[site].bootstrap() {
            let address = [address];
            let is_up = || Ok(within(BRIEFLY, jackdaw_client::Client::connect(&address)).is_ok());
            if !until(PATIENCE, is_up)? {
                return Err(unavailable(site, &format!("the broker at {} does not start", address[0])));
            }
        }
        let health = self.run(site, &format!("cluster health --wait {}s", self.patience(site).as_secs()))?;
        if !health.is_ok && self.is_intact(site) {
            return Err(unavailable(
                site,
                &format!("it stays unhealthy: {} {}", health.stdout.trim(), health.stderr.trim()),
            ));
        }
        Ok(())
    }

    /// Creates what the clients need, unless it exists.
    pub(super) fn prepare(&self, site: Site) -> Outcome {
        // With mistakes, the group is never reset, because that would hide the records that it skips.
        let start = if self.is_strict { "latest" } else { "earliest" };
        self.insist(
            site,
            &format!("config set share.auto.offset.reset={start} share.isolation.level=read_committed -g {SHARE}"),
        )?;
        if site == self.active {
            let options = format!("--if-not-exists -r {}", self.clusters[site].brokers().len().min(2));
            self.insist(site, &format!("topic create {ORDERS} -p {ORDERS_PARTITIONS} -c segment.ms=1h {options}"))?;
            self.insist(site, &format!("topic create {STATE} -c cleanup.policy=compact -c segment.ms=100 {options}"))?;
        }
        Ok(())
    }

    /// The manual's step for a cluster that has no state of the share group.
    pub(super) fn reset_share_group(&self) -> Outcome {
        if self.is_strict {
            self.insist(self.active, &format!("group reset {SHARE} {ORDERS} --share --offset beginning --yes"))?;
        }
        Ok(())
    }

    /// Reserves keys, and returns the first.
    pub(super) fn new_keys(&mut self, count: u64) -> u64 {
        self.next_key += count;
        if self.age_ms > 0 {
            self.first_recent_key = self.next_key;
        }
        self.next_key - count
    }

    /// Retries a client's work. Only the active cluster must serve it, and only while it is intact.
    pub(super) fn retry<T>(
        &mut self,
        site: Site,
        what: &str,
        mut work: impl FnMut(&mut Trial, &[String]) -> Result<T, ClientError>,
    ) -> Outcome<Option<T>> {
        let (bootstrap, started) = (self.clusters[site].bootstrap(), Instant::now());
        let is_required = site == self.active && self.is_intact(site);
        let mut verdict = None;
        loop {
            let error = match work(self, &bootstrap) {
                Ok(result) => return Ok(Some(result)),
                Err(error) => error,
            };
            let message = format!("cannot {what}: {error}");
            self.shell.note(&message);
            if is_required && started.elapsed() > PATIENCE {
                return Err(unavailable(site, &message));
            }
            // The verdict counts only if the client has failed after it too.
            if is_required && started.elapsed() > diagnosis::TOLERATED {
                verdict.take().map_or(Ok(()), Err)?;
                verdict = diagnosis::verdict(self, site, &message)?;
            }
            let is_final = bootstrap.is_empty() || !error.is_retriable() || error.is_unknown_topic();
            if !is_required && (is_final || started.elapsed() > Duration::from_secs(1)) {
                return Ok(None);
            }
            sleep_ms(100)?;
        }
    }

    /// Produces a batch. Each attempt has new keys, because a failed one may have been stored.
    pub(super) fn write(&mut self, site: Site, write: Write) -> Outcome<Records> {
        let written = self.retry(site, "produce", |trial, bootstrap| {
            within(2 * BRIEFLY, write.send(bootstrap, BatchBuilder::new(Codec::None), trial.new_keys(write.count)))
        })?;
        let written = written.unwrap_or_default();
        if let Some(first) = written.first() {
            self.shell.note(&format!("cluster {} acknowledged {} from {first:?}", SITE_NAMES[site], written.len()));
        }
        if write.acks == -1 {
            self.ledger.acknowledge(site, written.iter().copied());
        }
        Ok(written)
    }

    /// Produces a batch to each partition of `orders`.
    pub(super) fn produce(&mut self, site: Site, acks: i16) -> Outcome {
        for partition in 0..ORDERS_PARTITIONS {
            // Batches differ in size, so that the batches of diverged logs do not end at the same offsets.
            let count = 5 + (self.next_key + self.next_key / 7) % 6;
            self.write(site, Write { partition, count, age_ms: self.age_ms, acks, ..Write::one(ORDERS) })?;
        }
        Ok(())
    }

    /// Reads all records of an intact cluster, and compares them with the ledger.
    pub(super) fn check(&self, site: Site) -> Outcome {
        let (bootstrap, started) = (self.clusters[site].bootstrap(), Instant::now());
        let mut first_violation = None;
        while self.is_intact(site) {
            match within(VISIBILITY, clients::scan(&bootstrap, &TOPICS)) {
                Ok(found) => {
                    self.ledger.check_committed(site, &found)?;
                    let Err(violation) = self.ledger.check(site, &found) else { break };
                    if first_violation.get_or_insert_with(Instant::now).elapsed() > VISIBILITY {
                        return Err(violation.into());
                    }
                }
                Err(error) if started.elapsed() > PATIENCE => {
                    return Err(unavailable(site, &format!("cannot read its records: {error}")));
                }
                Err(_) => {}
            }
            sleep_ms((started.elapsed().as_millis() as u64 / 2).clamp(30, 1000))?;
        }
        Ok(())
    }
}

/// Runs a client's work on the runtime that this thread has entered.
pub(super) fn within<T>(limit: Duration, work: impl Future<Output = Result<T, ClientError>>) -> Result<T, ClientError> {
    Handle::current().block_on(tokio::time::timeout(limit, work)).unwrap_or_else(|_| Err(late(limit)))
}

fn unavailable(site: Site, what: &str) -> Failure {
    let message = format!("cluster {} is unavailable without a fault: {what}", SITE_NAMES[site]);
    Violation { kind: Kind::Unavailable, message }.into()
}
