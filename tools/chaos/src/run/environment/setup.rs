//! Detects which faults this machine supports, and creates the network, disks and nodes of the cluster.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use jackdaw_terminal::output;

use super::links::Links;
use super::namespaces;
use super::node::{Node, Plan, Target};
use super::proxy::{self, Pids};
use super::store::ObjectStore;
use super::volume::{self, Volume};
use crate::run::args::RunArgs;
use crate::run::exit::RunError;
use crate::run::faults::schedule::{Kind, Need, Schedule};
use crate::run::workloads::group_settings;

/// The disks of all nodes lie in memory: what they may take beside their size.
const SPARE_MIB: u64 = 64;

/// Nothing of a run is older: it takes a day at most, and its clocks jump by an hour.
const OLD_MS: i64 = 48 * HOUR_MS;
const HOUR_MS: i64 = 3_600_000;

/// A setting, unless brokers may delete or replace records of a run by it: these would pass for lost.
pub(crate) fn keeps_all(setting: &str) -> Result<String, String> {
    let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
    let (key, value) = (key.trim(), value.trim());
    let keeps =
        |unit_ms: i64| value.parse::<i64>().is_ok_and(|time| time < 0 || time.saturating_mul(unit_ms) >= OLD_MS);
    let (is_kept, instead) = match key.trim_start_matches("log.") {
        "cleanup.policy" => (!value.contains("compact"), "remove it: every run tests compaction on a separate topic"),
        "retention.bytes" => {
            (value == "-1", "set it to -1: every run tests retention on a separate topic (--retention)")
        }
        "retention.ms" => (keeps(1), "set it to -1, or to 172800000 (two days) or more"),
        "retention.minutes" => (keeps(HOUR_MS / 60), "set it to -1, or to 2880 (two days) or more"),
        "retention.hours" => (keeps(HOUR_MS), "set it to -1, or to 48 or more"),
        _ => return Ok(setting.to_owned()),
    };
    if is_kept {
        return Ok(setting.to_owned());
    }
    Err(format!("this setting lets brokers delete records, which would be reported as data loss; {instead}"))
}

/// What can be had here.
pub(crate) struct Means {
    pub(crate) namespaces: bool,
    pub(crate) volumes: bool,
    pub(crate) faketime: Option<PathBuf>,
    dynamic_quorum: bool,
    journal: bool,
    store: bool,
    /// What cannot, and why.
    lacking: Vec<(Need, String)>,
}

impl Means {
    pub(crate) fn find(args: &RunArgs) -> Means {
        let mut lacking = Vec::new();
        let asked = "--loopback was given".to_owned();
        let network = if args.loopback {
            Err(asked.clone())
        } else if namespaces::is_inside() {
            Ok(())
        } else {
            namespaces::are_allowed()
        };
        // Disks are mounted in the mount namespace of the run, or not at all.
        let volumes = network.clone().and_then(|()| volume::are_allowed(args.file_system));
        // Java hangs under it now and then, before it says a word.
        let faketime = faketime().filter(|_| args.kafka.is_none());
        for (need, missing) in [(Need::Packets, network.clone()), (Need::Volumes, volumes.clone())] {
            if let Err(why) = missing {
                lacking.push((need, why));
            }
        }
        if faketime.is_none() {
            lacking.push((
                Need::Clock,
                "libfaketime is not installed, or --kafka was given (the JVM can hang under libfaketime)".to_owned(),
            ));
        }
        let dynamic_quorum = args.kafka.is_none();
        if !dynamic_quorum {
            lacking.push((Need::DynamicQuorum, "Kafka's voters are static with controller.quorum.voters".to_owned()));
        }
        let journal = if args.kafka.is_some() { Err("Kafka has no journal".to_owned()) } else { volumes.clone() };
        lacking.extend(journal.clone().err().map(|why| (Need::Journal, why)));
        let store = args.drawn.has_store();
        if !store {
            lacking.push((Need::Store, "--tiered was not given, nor --diskless or --backup".to_owned()));
        }
        let (namespaces, volumes, journal) = (network.is_ok(), volumes.is_ok(), journal.is_ok());
        Means { namespaces, volumes, faketime, dynamic_quorum, journal, store, lacking }
    }

    fn has(&self, need: Need) -> bool {
        match need {
            Need::Nothing => true,
            Need::Packets => self.namespaces,
            Need::Volumes => self.volumes,
            Need::Clock => self.faketime.is_some(),
            Need::DynamicQuorum => self.dynamic_quorum,
            Need::Journal => self.journal,
            Need::Store => self.store,
        }
    }

    /// The kinds of a run, and a sentence for each that was wanted and cannot be.
    pub(crate) fn kinds(&self, args: &RunArgs) -> (Vec<Kind>, Vec<String>) {
        let wanted = if args.faults.is_empty() { Kind::all() } else { &args.faults };
        // Where one replica may acknowledge alone, its disk may be all there is.
        let is_unfit =
            |kind: Kind| args.drawn.min_isr < 2 && kind.takes_a_disk() || kind.is_of_the_store() && !self.store;
        let is_spared = |kind: Kind| args.faults.is_empty() && is_unfit(kind);
        let wanted = wanted.iter().copied().filter(|kind| !args.without.contains(kind) && !is_spared(*kind));
        let (possible, not): (Vec<Kind>, Vec<Kind>) = wanted.partition(|kind| self.has(kind.need()));
        let sentence = |kind: Kind| {
            let why = self.lacking.iter().find(|(need, _)| *need == kind.need()).map(|(_, why)| why.as_str());
            format!("skipped {} because {}", kind.name(), why.unwrap_or("this machine does not support it"))
        };
        (possible, not.into_iter().map(sentence).collect())
    }
}

fn faketime() -> Option<PathBuf> {
    let folders = std::fs::read_dir("/usr/lib").ok()?.flatten().map(|entry| entry.path());
    let files = folders.chain([PathBuf::from("/usr/lib"), PathBuf::from("/usr/local/lib")]);
    files.map(|folder| folder.join("faketime/libfaketimeMT.so.1")).find(|library| library.exists())
}

/// The seed of this run.
pub(crate) fn seed(args: &RunArgs) -> u64 {
    args.seed.unwrap_or_default()
}

/// What would be done, as far as it is not left to what the cluster does.
pub(crate) fn print_schedule(args: &RunArgs, means: &Means) -> Result<(), RunError> {
    let (kinds, left_out) = means.kinds(args);
    let seed = seed(args);
    let say = |text: &str| output::line(text).map_err(|error| RunError::Broken(error.to_string()));
    say(&format!("seed {seed}, {} fault kinds, each once per round:", kinds.len()))?;
    say(&format!("configuration: {}", args.drawn.flags()))?;
    let mut at = 0;
    for fault in Schedule::new(seed, &kinds, args.drawn.nodes, args.overlap) {
        if at > args.duration * 1000 {
            break;
        }
        let name = fault.kind.name();
        let goes_on = if fault.overlaps { ", overlaps the next fault" } else { "" };
        say(&format!(
            "after {:>6.1} s  {name:<20} node {}, {} ms{goes_on}",
            at as f64 / 1000.0,
            fault.node,
            fault.lasts_ms
        ))?;
        at += fault.lasts_ms + if fault.overlaps { 0 } else { fault.rest_ms };
    }
    left_out.iter().try_for_each(|line| say(line))
}

/// Everything but the first start: a network, disks, nodes.
pub(crate) struct Made {
    pub(crate) plan: Plan,
    pub(crate) nodes: Vec<Node>,
    pub(crate) links: Links,
    pub(crate) store: Option<ObjectStore>,
}

/// Makes what the nodes run on, in `out`.
pub(crate) fn make(args: &RunArgs, means: &Means, out: &Path, seed: u64, kinds: &[Kind]) -> Result<Made, RunError> {
    let target = match (&args.kafka, &args.broker) {
        (Some(script), _) => Target::Kafka(absolute(script)?),
        (None, Some(program)) => Target::Jackdaw(absolute(program)?),
        (None, None) => {
            let own = std::env::current_exe()
                .map_err(|error| RunError::system("cannot find the path of this binary", error))?;
            Target::Jackdaw(own)
        }
    };
    let mut plan = Plan {
        target,
        nodes: args.drawn.nodes,
        settings: [args.drawn.broker_settings(), group_settings::broker_settings(), args.settings.clone()].concat(),
        out: out.to_owned(),
        faketime: means.faketime.clone().filter(|_| kinds.iter().any(|kind| kind.need() == Need::Clock)),
        first_port: if means.namespaces { 0 } else { free_ports()? },
        pids: Pids::default(),
        has_metrics: args.drawn.diskless,
    };
    let links = Links::new(args.drawn.nodes);
    let namespaces: Vec<_> = if means.namespaces {
        namespaces::build(args.drawn.nodes, seed, &links)?.into_iter().map(Some).collect()
    } else {
        start_proxies(&plan, &links)?;
        (0..args.drawn.nodes).map(|_| None).collect()
    };
    let store = means.store.then(|| ObjectStore::start(namespaces.iter().flatten())).transpose()?;
    // The user's settings come last, and override these.
    plan.settings = store.iter().flat_map(ObjectStore::broker_settings).chain(plan.settings).collect();
    // Some faults fail or replace the second disk of a node.
    let (disks, second_mib) = (out.join("disks"), args.file_system.min_mib());
    if means.volumes {
        volume::mount_images(&disks, args.drawn.nodes as u64 * (args.disk + second_mib + SPARE_MIB))?;
    }
    let mut nodes = Vec::new();
    for (id, namespace) in (1..).zip(namespaces) {
        let mut volumes = Vec::new();
        if means.volumes {
            volumes.push(Volume::new(&disks, &format!("node-{id}"), args.file_system, args.disk)?);
        }
        if means.volumes && kinds.iter().any(|kind| matches!(kind, Kind::ReplaceDisk | Kind::ReadErrors)) {
            volumes.push(Volume::new(&disks, &format!("node-{id}-second"), args.file_system, second_mib)?);
        }
        nodes.push(Node::new(&plan, id, namespace, volumes));
    }
    Ok(Made { plan, nodes, links, store })
}

fn start_proxies(plan: &Plan, links: &Links) -> Result<(), RunError> {
    for node in 1..=plan.nodes {
        for (public, private) in plan.proxied(node) {
            let failed = |error| RunError::system(&format!("127.0.0.1:{public}"), error);
            proxy::start(public, private, node, links, &plan.pids).map_err(failed)?;
        }
    }
    Ok(())
}

pub(crate) fn absolute(path: &Path) -> Result<PathBuf, RunError> {
    std::fs::canonicalize(path).map_err(|error| RunError::system(&path.display().to_string(), error))
}

/// The first of 200 ports below those that the system gives away, of which the ones that are needed are free.
fn free_ports() -> Result<u16, RunError> {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let firsts = (0..50).map(|turn| 10_000 + turn * 200);
    let found = firsts
        .into_iter()
        .find(|first| (1..=5).all(|id| [0, 20, 40, 100, 120].iter().all(|more| is_free(first + more + id))));
    found.ok_or_else(|| RunError::Broken("no free ports between 10000 and 20000 on 127.0.0.1".to_owned()))
}

#[cfg(test)]
mod tests;
