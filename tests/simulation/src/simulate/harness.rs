//! Follows the plan of a seed, as a process of its simulation. All its times are simulated.

use std::time::Duration;

use jackdaw_chaos::external::{Clients, MAIN_TOPIC};
use jackdaw_simulation::scheduler::Trigger;
use jackdaw_simulation::world;
use tokio::time::{Instant, sleep};

use crate::cluster::{self, COMMAND, Cluster};
use crate::plan::{self, Setup, Step};
use crate::workloads::{self, Workloads};
use crate::{Result, launcher};

/// How long service may take to resume. It covers the timeouts of a disk, a session and a follower in a row.
const RECOVERY: Duration = Duration::from_secs(45);
const RECOVERY_POLL: Duration = Duration::from_millis(300);
/// How long a step waits for its event.
const TRIGGER: Duration = Duration::from_secs(2);
const TRIGGER_POLL: Duration = Duration::from_millis(10);

pub(crate) fn run(seed: u64, settings: &[String]) -> Result {
    let (setup, steps) = plan::draw(seed);
    log(&format!("{setup:?}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut cluster = Cluster::new(&setup, seed, settings)?;
    let followed = tokio::task::LocalSet::new().block_on(&runtime, follow(&mut cluster, seed, &setup, &steps));
    let findings = [followed.unwrap_or_else(|error| vec![error.to_string()]), cluster.findings_in_logs()?].concat();
    Ok(std::fs::write(launcher::FINDINGS, findings.join("\n"))?)
}

fn log(text: &str) {
    println!("{} {text}", jiff::Timestamp::now());
}

async fn follow(cluster: &mut Cluster<'_>, seed: u64, setup: &Setup, steps: &[Step]) -> Result<Vec<String>> {
    let mut clients = Clients::start(cluster.bootstrap(), seed, &setup.workloads).await?;
    let workloads = Workloads::start(&cluster.bootstrap(), seed, setup);
    for step in steps {
        log(&format!("{step:?}"));
        perform(step, cluster, &mut clients, setup).await?;
    }
    log("verifying");
    let mut findings = workloads.stop();
    // A node may still be shutting down, and a command may still move replicas.
    cluster.kill(COMMAND)?;
    sleep(Duration::from_secs(2)).await;
    perform(&Step::ExpectRecovery, cluster, &mut clients, setup).await?;
    let dir_with = |node, name: &str| {
        let mut dirs = (0..setup.log_dirs).map(|disk| cluster::real_dir(node, disk));
        let dir = dirs.find(|dir| dir.join(name).exists()).unwrap_or_else(|| cluster::real_dir(node, 0));
        (!name.starts_with(workloads::TRIMMED)).then_some(dir)
    };
    let mut freeze = || cluster.nodes().for_each(|node| cluster::set_paused(node, true));
    findings.extend(clients.verify(&mut freeze, &dir_with).await?);
    Ok(findings)
}

async fn perform(step: &Step, cluster: &mut Cluster<'_>, clients: &mut Clients, setup: &Setup) -> Result {
    let (began, mut nodes) = (clients.mark_fault(&format!("{step:?}")), Vec::from_iter(cluster.nodes()));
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
        Step::LoseLog { partition } => cluster.lose_log(&format!("{MAIN_TOPIC}-{partition}"))?,
        Step::Command(line) => cluster.command(line)?,
        Step::Heal => cluster.heal(&nodes)?,
        Step::ExpectServiceWithout(node) => {
            // After a disk fault, another node may have the only copy.
            let absent = if cluster.is_victim_degraded { setup.victim } else { *node };
            nodes.retain(|node| *node != absent);
            expect(cluster, &nodes, async || silent_partition(clients, began)).await?;
        }
        Step::ExpectRecovery => {
            expect(cluster, &nodes, async || silent_partition(clients, began)).await?;
            expect(cluster, &nodes, async || clients.missing().await).await?;
            cluster.is_victim_degraded = false;
        }
    }
    Ok(())
}

fn silent_partition(clients: &Clients, since: i64) -> Option<String> {
    // A response may have been in flight.
    let since = since + RECOVERY_POLL.as_nanos() as i64;
    clients.silent_partition(since).map(|partition| format!("{MAIN_TOPIC}-{partition} accepts no records"))
}

/// Keeps `nodes` healthy until the `problem` ends.
async fn expect(
    cluster: &mut Cluster<'_>,
    nodes: &[usize],
    mut problem: impl AsyncFnMut() -> Option<String>,
) -> Result {
    let deadline = Instant::now() + RECOVERY;
    loop {
        cluster.heal(nodes)?;
        let Some(problem) = problem().await else { return Ok(()) };
        if Instant::now() > deadline {
            cluster.command("cluster health")?;
            sleep(Duration::from_secs(10)).await;
            return Err(format!("{RECOVERY:?} after nodes {nodes:?} were healed, {problem}").into());
        }
        sleep(RECOVERY_POLL).await;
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
