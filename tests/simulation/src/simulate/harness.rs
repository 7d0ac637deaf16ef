//! Follows the plan of a seed, as a process of its simulation. All its times are simulated.

mod migration;

use std::time::Duration;

use jackdaw_chaos::external::{ChaosClient, Clients, MAIN_TOPIC, attempt};
use jackdaw_client::{Partition, Topic};
use jackdaw_simulation::scheduler::Trigger;
use jackdaw_simulation::world;
use tokio::time::{Instant, sleep};

use crate::cluster::{self, COMMAND, Cluster};
use crate::plan::{self, Setup, Step};
use crate::workloads::migration::{FAILOVER, Migration, PROMOTE};
use crate::workloads::{self, Workloads};
use crate::{Result, launcher, log};

/// How long service may take to resume. It covers the timeouts of a disk, a session and a follower in a row.
const RECOVERY: Duration = Duration::from_secs(45);
const RECOVERY_POLL: Duration = Duration::from_millis(300);
/// How long a broker runs alone. An election first waits for the others.
const LONE_ELECTION: Duration = Duration::from_secs(5);
/// How long a clock is wrong. It covers a startup and two rounds of retention.
const WRONG_CLOCK: Duration = Duration::from_secs(6);
/// How long a step waits for its event.
const TRIGGER: Duration = Duration::from_secs(2);
const TRIGGER_POLL: Duration = Duration::from_millis(10);
/// The bytes per second of the disks during a paced burst. They write the window of 1 MiB before a piece is overdue and leaves it.
const PACED_BANDWIDTH: i64 = 16_000_000;
const PACED_BURST_BYTES: usize = 5_000_000;
const PACED_BURST: Duration = Duration::from_millis(1_500);
/// The most bytes in a disk's queue: the window, a frame of the journal, and what a writer appends between a writeback and its sync.
const QUEUE_BYTES: usize = 3 << 20;

pub(crate) fn run(seed: u64, is_migration: bool, settings: &[String]) -> Result {
    let (setup, steps) = plan::draw(seed, is_migration);
    log(&format!("{setup:?}"));
    let selected =
        std::fs::read_to_string(launcher::STEPS)?.split(',').map(str::parse).collect::<Result<Vec<usize>, _>>()?;
    let steps = steps.iter().enumerate().filter(|(index, _)| selected.contains(index)).map(|(_, step)| step);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut cluster = Cluster::new(&setup, seed, settings)?;
    let followed = tokio::task::LocalSet::new().block_on(&runtime, async {
        let clients = Clients::start(cluster.bootstrap(), seed, &setup.workloads).await?;
        let workloads = Workloads::start(&cluster.bootstrap(), seed, &setup);
        let migration = if is_migration { Some(Migration::start(seed, &setup).await?) } else { None };
        let mut harness = Harness { setup: &setup, cluster: &mut cluster, clients, workloads, migration };
        for step in steps.chain([&Step::ExpectRecovery]) {
            log(&format!("{step:?}"));
            harness.perform(step).await?;
        }
        log("verifying");
        harness.verify_migration().await?;
        Result::<_>::Ok([harness.stop().await?, harness.verify().await?].concat())
    });
    let findings = [followed.unwrap_or_else(|error| vec![error.to_string()]), cluster.findings_in_logs()?].concat();
    Ok(std::fs::write(launcher::FINDINGS, findings.join("\n"))?)
}

struct Harness<'a, 'setup> {
    setup: &'setup Setup,
    cluster: &'a mut Cluster<'setup>,
    clients: Clients,
    workloads: Workloads,
    migration: Option<Migration>,
}

impl Harness<'_, '_> {
    async fn perform(&mut self, step: &Step) -> Result {
        let (began, all) = (self.clients.mark_fault(&format!("{step:?}")), self.nodes_without(None));
        let cluster = &mut *self.cluster;
        cluster.faulty.extend(step.faulty_nodes(self.setup));
        match step {
            Step::Sleep(duration) => sleep(*duration).await,
            Step::Await(trigger) => await_event(*trigger).await,
            Step::Start(node) => cluster.start(*node)?,
            Step::ShutDown(node) => cluster.shut_down(*node)?,
            Step::Kill(nodes) => nodes.iter().try_for_each(|node| cluster.kill(*node))?,
            Step::CutPower(nodes) => nodes.iter().try_for_each(|node| cluster.cut_power(*node))?,
            Step::Pause(node) => cluster::set_paused(*node, true),
            Step::Partition(node, others) => cluster::set_partitioned(*node, others, true),
            Step::Degrade { disk, condition } => cluster.set_condition(*disk, *condition)?,
            Step::SwapDisk { disk } => cluster.swap_disk(*disk, false)?,
            Step::ReplaceDisk { disk } => cluster.swap_disk(*disk, true)?,
            Step::LoseLog { partition, keeps_dir } => {
                cluster.lose_log(&format!("{MAIN_TOPIC}-{partition}"), *keeps_dir)?
            }
            Step::DegradeStore(op, fault) => cluster.store.iter().for_each(|store| store.inject(*op, "", *fault)),
            Step::Command(line) => cluster.command(line)?,
            Step::LimitDisks(bandwidth) => world(|world| world.disks.bandwidth = *bandwidth),
            Step::LimitLinks(bandwidth) => cluster.limit_links(*bandwidth),
            Step::Burst(bytes) => self.workloads.burst_bytes.set(*bytes),
            Step::ExpectPacedBurst => self.expect_paced_burst(began).await?,
            Step::Restart(node) => self.restart(*node).await?,
            Step::FollowWithWrongClock { broker, days } => self.follow_with_wrong_clock(*broker, *days, began).await?,
            Step::Heal => cluster.heal(&all)?,
            Step::RunAlone(broker) => {
                // Their hosts refuse connections, so that they are fenced without a timeout.
                cluster.heal(&all)?;
                (1..=self.setup.brokers).filter(|other| other != broker).try_for_each(|other| cluster.kill(other))?;
                sleep(LONE_ELECTION).await;
            }
            Step::ExpectServiceWithout(node) => self.expect_service_without(*node, began).await?,
            Step::ExpectRebuildWithout(node) => {
                self.expect_success(&plan::cordon_command(self.setup.victim, false)).await?;
                self.cluster.kill(*node)?;
                let is_rebuilt = |it: &Partition| it.in_sync.len() >= 3 && !it.replicas.contains(&(*node as i32));
                self.expect_partitions(Some(*node), "is not rebuilt", is_rebuilt).await?;
            }
            Step::MoveClients => self.move_clients().await?,
            Step::Promote => self.stop_mirror(PROMOTE).await?,
            Step::FailOver => self.stop_mirror(FAILOVER).await?,
            Step::ExpectSmoothPromotion => self.expect_smooth_promotion(began).await?,
            Step::ExpectRecovery => self.expect_recovery(began).await?,
        }
        Ok(())
    }

    async fn expect_recovery(&mut self, since: i64) -> Result {
        self.expect_records(None, since).await?;
        self.expect(None, async |it| it.clients.missing().await).await?;
        self.expect_migration(None, Migration::pending_stop).await?;
        self.expect_migrating_clients(None, None).await?;
        self.cluster.note_recovery()
    }

    /// One step, so that nothing meanwhile is exempt from the window, as a startup, a shutdown or a truncation is.
    async fn expect_paced_burst(&mut self, since: i64) -> Result {
        self.expect_recovery(since).await?;
        let busy_for = world(|world| {
            world.disks.disks.iter().map(|disk| disk.queue.busy_until - world.scheduler.now).fold(0, i64::max)
        });
        sleep(Duration::from_nanos(busy_for as u64)).await;
        world(|world| {
            world.disks.bandwidth = PACED_BANDWIDTH;
            world.disks.disks.iter_mut().for_each(|disk| disk.queue.most_bytes = 0);
        });
        self.workloads.burst_bytes.set(PACED_BURST_BYTES);
        sleep(PACED_BURST).await;
        let most = world(|world| world.disks.disks.iter().map(|disk| disk.queue.most_bytes).fold(0, usize::max));
        log(&format!("the longest queue of a disk had {most} bytes"));
        if most > QUEUE_BYTES {
            return Err(format!("a disk queued {most} bytes ahead of a commit, more than {QUEUE_BYTES}").into());
        }
        Ok(())
    }

    /// One step, so that no shrunk plan gives a leader the wrong clock, which is outside the fault model.
    async fn follow_with_wrong_clock(&mut self, broker: usize, days: i64, since: i64) -> Result {
        self.expect_recovery(since).await?;
        self.cluster.kill(broker)?;
        let killed = self.clients.mark_fault(&format!("{:?}", Step::Kill(vec![broker])));
        self.expect_service_without(broker, killed).await?;
        cluster::set_clock_skew(broker, days);
        self.cluster.start(broker)?;
        let deadline = Instant::now() + WRONG_CLOCK;
        // It may still be elected, for example if another node's shutdown ends only now.
        while Instant::now() < deadline && !self.cluster.has_led(broker)? {
            sleep(TRIGGER_POLL).await;
        }
        cluster::set_clock_skew(broker, 0);
        Ok(())
    }

    async fn expect_service_without(&mut self, node: usize, since: i64) -> Result {
        // After a disk fault, another node may have the only copy.
        let absent = if self.cluster.is_victim_degraded { self.setup.victim } else { node };
        if world(|world| world.network.is_partitioned[absent].contains(&true)) {
            // The others are healed, so all cut links belong to this node, as the fault model requires. It may stay a replica or a
            // leader, so only a complete partition shows that the others serve without it.
            self.expect_records(Some(absent), since).await?;
            cluster::set_partitioned(absent, &self.nodes_without(Some(absent)), true);
        }
        self.expect_records(Some(absent), since).await?;
        self.expect_migrating_clients(Some(absent), None).await?;
        self.expect_partitions(Some(absent), "is unavailable", |it| it.leader >= 0 && it.in_sync.len() >= 2).await
    }

    async fn restart(&mut self, node: usize) -> Result {
        let deadline = Instant::now() + RECOVERY;
        self.cluster.shut_down(node)?;
        while self.cluster.reap(node)?.is_none() {
            if Instant::now() > deadline {
                return Err(format!("node {node} has not shut down within {RECOVERY:?}").into());
            }
            sleep(RECOVERY_POLL).await;
        }
        self.cluster.start(node)
    }

    async fn stop(&mut self) -> Result<Vec<String>> {
        let is_stalled = async |it: &mut Self| (!it.workloads.stop()).then(|| "a workload is stalled".to_owned());
        self.expect(None, is_stalled).await.map(|()| std::mem::take(&mut self.workloads.findings))
    }

    async fn verify(mut self) -> Result<Vec<String>> {
        // A node may still be shutting down, and replicas may still be moving.
        self.cluster.kill(COMMAND)?;
        if self.setup.has_balancer {
            self.expect_success("cluster balancer pause").await?;
        }
        sleep(Duration::from_secs(2)).await;
        self.expect_partitions(None, "does not have three replicas", |it| it.replicas.len() == 3).await?;
        self.perform(&Step::ExpectRecovery).await?;
        if let Some(url) = self.cluster.store.as_ref().map(|store| store.config().url) {
            for check in ["cluster verify-backup --max-age 10s --from", "log verify --remote"] {
                self.expect_success(&format!("{check} {url} --config node-1.properties")).await?;
            }
        }
        let dir_with = |node, name: &str| {
            let mut dirs = (0..self.setup.log_dirs).map(|disk| cluster::real_dir(node, disk));
            let dir = dirs.find(|dir| dir.join(name).exists()).unwrap_or_else(|| cluster::real_dir(node, 0));
            (!name.starts_with(workloads::TRIMMED)).then_some(dir)
        };
        let mut freeze = || self.cluster.nodes().for_each(|node| cluster::set_paused(node, true));
        self.clients.verify(&mut freeze, &dir_with).await
    }

    fn nodes_without(&self, absent: Option<usize>) -> Vec<usize> {
        self.cluster.nodes().filter(|node| Some(*node) != absent).collect()
    }

    async fn expect_records(&mut self, absent: Option<usize>, since: i64) -> Result {
        // A response may have been in flight.
        let since = since + RECOVERY_POLL.as_nanos() as i64;
        let problem = |partition| format!("{MAIN_TOPIC}-{partition} accepts no records");
        self.expect(absent, async |it| it.clients.silent_partition(since).map(problem)).await
    }

    /// Requires that one of the healed brokers reports all partitions as expected.
    async fn expect_partitions(
        &mut self,
        absent: Option<usize>,
        problem: &str,
        is_expected: impl Fn(&Partition) -> bool,
    ) -> Result {
        let address = [self.cluster.bootstrap().remove(self.nodes_without(absent)[0] - 1)];
        let unexpected = |topic: Topic| {
            let (index, partition) = topic.partitions.iter().find(|(_, it)| !is_expected(it))?;
            Some(format!("{}-{index} {problem}: {partition:?}", topic.name))
        };
        self.expect(absent, async |_| {
            let topics = attempt(async { ChaosClient::new(&address, 0).get().await?.topics().await }).await;
            topics.map_or_else(|error| Some(error.to_string()), |topics| topics.into_values().find_map(unexpected))
        })
        .await
    }

    /// Repeats a command until it succeeds.
    async fn expect_success(&mut self, line: &str) -> Result {
        log(line);
        self.cluster.command(line)?;
        let poll = |cluster: &mut Cluster<'_>| match cluster.reap(COMMAND)? {
            Some(status) if !status.success() => cluster.command(line).map(|()| false),
            status => Ok(status.is_some()),
        };
        self.expect(None, async |it| match poll(it.cluster) {
            Ok(has_succeeded) => (!has_succeeded).then(|| format!("`jackdaw {line}` fails")),
            Err(error) => Some(error.to_string()),
        })
        .await
    }

    /// Keeps all nodes but the `absent` one healthy until the `problem` ends.
    async fn expect(
        &mut self,
        absent: Option<usize>,
        mut problem: impl AsyncFnMut(&mut Self) -> Option<String>,
    ) -> Result {
        let (deadline, nodes) = (Instant::now() + RECOVERY, self.nodes_without(absent));
        loop {
            self.cluster.heal(&nodes)?;
            self.migration.iter_mut().try_for_each(Migration::check)?;
            let Some(problem) = problem(self).await else { return Ok(()) };
            if Instant::now() > deadline {
                // Its records may have been acknowledged, so its partition is right to wait for the absent replica.
                if absent.is_some() && self.cluster.has_ambiguous_log(&nodes)? {
                    return Ok(());
                }
                self.cluster.command("cluster health")?;
                sleep(Duration::from_secs(10)).await;
                return Err(format!("{problem}, {RECOVERY:?} after nodes {nodes:?} were healed").into());
            }
            sleep(RECOVERY_POLL).await;
        }
    }
}

/// The node stays at the event until the harness next waits.
async fn await_event(trigger: Trigger) {
    let deadline = Instant::now() + TRIGGER;
    world(|world| world.scheduler.trigger = Some(trigger));
    while world(|world| world.scheduler.trigger.is_some()) && Instant::now() < deadline {
        sleep(TRIGGER_POLL).await;
    }
    world(|world| world.scheduler.trigger = None);
    cluster::set_paused(trigger.node, false);
}
