//! Starting, stopping, adding and replacing nodes, and the commands that work on their directories.

use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fs, io};

use jackdaw_client::Client;
use jackdaw_protocol::records::{BatchBuilder, Codec};

use crate::run::operator::clients::{ORDERS, ORDERS_PARTITIONS, STATE, Write};
use crate::run::operator::cluster::{Cluster, MAX_NODES, Role};
use crate::run::operator::ledger::Site;
use crate::run::operator::shell::{BRIEFLY, Outcome, PATIENCE, sleep_ms, until};
use crate::run::operator::step::{Action, Modifier, Step};
use crate::run::operator::trial::{Checkpoints, Trial, within};

pub(super) fn heal(trial: &mut Trial) -> Outcome {
    trial.store.heal();
    trial.has_store_fault = false;
    for site in 0..2 {
        trial.clusters[site].reconnect();
        for node in trial.clusters[site].nodes.iter_mut().rev() {
            if node.wrong_setting.take().is_some() {
                node.stop()?;
            }
        }
        trial.start(site)?;
        trial.prepare(site)?;
    }
    Ok(())
}

pub(super) fn restart(trial: &mut Trial, site: Site) -> Outcome {
    trial.clusters[site].reconnect();
    trial.clusters[site].stop()?;
    trial.start(site)
}

/// Kills one broker, if the cluster can continue without it.
pub(super) fn stop(trial: &mut Trial, step: &Step) {
    let (site, index) = (trial.site(step), trial.broker(step));
    let cluster = &mut trial.clusters[site];
    if cluster.is_complete() && cluster.voters() != [index] {
        cluster.nodes[index].kill();
    }
}

pub(super) fn isolate(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, index) = (trial.site(step), trial.broker(step));
    let cluster = &mut trial.clusters[site];
    if !cluster.is_complete() || cluster.voters().len() > 1 || cluster.nodes[index].role != Role::Broker {
        return Ok(());
    }
    cluster.isolate(index);
    let (bootstrap, id) = (cluster.bootstrap(), cluster.nodes[index].id as i32);
    until(2 * BRIEFLY, || Ok(unfenced_brokers(&bootstrap).is_some_and(|nodes| !nodes.contains(&id)))).map(drop)
}

/// The active segment of each partition of `orders` on the first node, with its length.
fn active_segments(cluster: &Cluster) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut active = Vec::new();
    for partition in 0..ORDERS_PARTITIONS {
        if let Some(path) = segments(cluster, partition)?.into_iter().max() {
            active.push((path.clone(), fs::metadata(path)?.len()));
        }
    }
    Ok(active)
}

fn segments(cluster: &Cluster, partition: i32) -> io::Result<Vec<PathBuf>> {
    let files =
        fs::read_dir(cluster.data(0).join(format!("{ORDERS}-{partition}")))?.flatten().map(|entry| entry.path());
    Ok(files.filter(|path| path.extension().is_some_and(|it| it == "log")).collect())
}

/// Only on a single node without tiering or backups is it known which bytes a power loss can take.
pub(super) fn produce_unsynced(trial: &mut Trial) -> Outcome {
    let site = trial.active;
    if trial.is_intact(site)
        && trial.clusters[site].nodes.len() == 1
        && !trial.may_back_up
        && trial.describe_orders(site)?["tiered"].is_null()
    {
        trial.produce(site, -1)?;
        trial.unsynced = active_segments(&trial.clusters[site])?;
    }
    trial.produce(site, 1)
}

pub(super) fn lose_power(trial: &mut Trial) -> Outcome {
    let site = trial.active;
    trial.clusters[site].kill();
    for (path, synced) in std::mem::take(&mut trial.unsynced) {
        // A segment that has rolled is synced.
        if active_segments(&trial.clusters[site])?.iter().any(|(active, _)| *active == path) {
            fs::File::options().write(true).open(path)?.set_len(synced)?;
        }
    }
    trial.start(site)
}

pub(super) fn add_broker(trial: &mut Trial, site: Site) -> Outcome {
    if trial.clusters[site].nodes.len() < MAX_NODES {
        trial.clusters[site].add(Role::Broker)?;
    }
    trial.start(site)
}

pub(super) fn remove_broker(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.site(step);
    let (cluster, id) = (&trial.clusters[site], trial.clusters[site].nodes.len());
    let is_spare = trial.is_intact(site) && cluster.nodes[id - 1].role == Role::Broker && cluster.brokers().len() > 2;
    if !is_spare || !trial.perform(site, step, &format!("broker drain {id} --yes"))?.is_ok {
        return Ok(());
    }
    let cluster = &mut trial.clusters[site];
    cluster.nodes[id - 1].stop()?;
    cluster.wipe(id - 1)?;
    cluster.removed.extend(cluster.nodes.pop());
    // A checkpoint that still has this broker would restore replicas onto it.
    trial.insist(site, &format!("cluster unregister {id} --yes"))?;
    sleep_ms(600)
}

/// Replaces the disk of a broker that has no partition's only in-sync replica.
pub(super) fn replace(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, index) = (trial.site(step), trial.broker(step));
    let cluster = &trial.clusters[site];
    if !trial.is_intact(site) || cluster.voters() == [index] {
        return Ok(());
    }
    let (bootstrap, id, is_voter) = (cluster.bootstrap(), cluster.nodes[index].id, cluster.voters().contains(&index));
    let topics = within(PATIENCE, async { Client::connect(&bootstrap).await?.topics().await })?;
    if topics
        .values()
        .flat_map(|topic| topic.partitions.values())
        .any(|it| it.in_sync.iter().all(|node| *node == id as i32))
    {
        return Ok(());
    }
    trial.clusters[site].wipe(index)?;
    if is_voter {
        trial.insist(site, &format!("cluster remove-voter {id} --yes"))?;
        add_voters(trial, site, &[index])?;
    }
    trial.start(site)
}

fn add_voters(trial: &mut Trial, site: Site, indexes: &[usize]) -> Outcome {
    trial.clusters[site].start()?;
    let mut nodes = indexes.iter().map(|index| &trial.clusters[site].nodes[*index]);
    nodes.try_for_each(|node| {
        trial.insist(site, &format!("cluster add-voter {} {}", node.id, node.controller_address()))
    })
}

/// Forms a new quorum from the controller with the best metadata log. The others lose theirs.
pub(super) fn recover(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.site(step);
    trial.clusters[site].kill();
    trial.clusters[site].reconnect();
    let (cluster, mut logs) = (&trial.clusters[site], Vec::new());
    for index in cluster.voters() {
        let line = format!("cluster recover --data-dir {}", cluster.nodes[index].name);
        let preview = trial.shell.run(&format!("{line} --dry-run --json"))?.require(&line)?.json();
        logs.push((preview[0]["term"].as_u64(), preview[0]["index"].as_u64(), index, line));
    }
    let Some((_, _, survivor, line)) = logs.into_iter().max() else { return Ok(()) };
    let others: Vec<usize> = cluster.voters().into_iter().filter(|index| *index != survivor).collect();
    let mut line = line + " --yes";
    if trial.perform_offline(step, &mut line)?.is_ok {
        for data in others.iter().map(|index| trial.clusters[site].data(*index)) {
            let metadata = ["quorum", "__cluster_metadata-0"].map(|name| data.join(name));
            metadata.iter().filter(|path| path.exists()).try_for_each(fs::remove_dir_all)?;
        }
        add_voters(trial, site, &others)?;
        elect_empty_partitions(trial, site)?;
    }
    trial.start(site)
}

/// After a recovery, an empty replica is awaited like a lost disk. As in the manual, an election ends that wait.
fn elect_empty_partitions(trial: &Trial, site: Site) -> Outcome {
    let bootstrap = trial.clusters[site].bootstrap();
    until(PATIENCE, || Ok(unfenced_brokers(&bootstrap).is_some_and(|ids| ids.len() == bootstrap.len())))?;
    if trial.run(site, "cluster health --wait 3s")?.stdout.contains("waits for the logs") {
        trial.run(site, "topic elect --unclean --yes")?;
    }
    Ok(())
}

fn unfenced_brokers(bootstrap: &[String]) -> Option<Vec<i32>> {
    within(BRIEFLY, async { Client::connect(bootstrap).await?.nodes().await }).ok()
}

/// Exports a single node in Kafka's format, and replaces it with an import of that.
pub(super) fn export_and_import(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.active;
    if !trial.is_intact(site) || trial.clusters[site].nodes.len() > 1 {
        return Ok(());
    }
    let bootstrap = trial.clusters[site].bootstrap();
    let mut topics = within(PATIENCE, async { Client::connect(&bootstrap).await?.topics().await })?;
    topics.remove("__transaction_state");
    let topics = topics.into_keys().collect::<Vec<_>>().join(" ");
    let (data, number) = (trial.clusters[site].nodes[0].name.clone(), trial.new_keys(1));
    trial.clusters[site].stop()?;
    let mut export = format!("log export --data-dir {data} --to export{number} --topic {topics} --yes");
    let mut import = format!("log import --from export{number} --data-dir import{number} --yes");
    let exported = trial.perform_offline(step, &mut export)?;
    if !exported.is_ok {
        return trial.start(site);
    }
    let imported = trial.perform_offline(step, &mut import)?;
    // An interrupted import may have written its directory.
    if !imported.is_ok && step.has(Modifier::Interrupted) {
        return trial.start(site);
    }
    imported.require(&import)?;
    if exported.stdout.contains("tiered storage") || exported.stderr.contains("tiered storage") {
        for partition in 0..ORDERS_PARTITIONS {
            let first = segments(&trial.clusters[site], partition)?.into_iter().min();
            let local_start = first.and_then(|path| path.file_stem()?.to_str()?.parse::<i64>().ok());
            trial.ledger.announce_deletion(site, |it| {
                it.topic == ORDERS && it.partition == partition && Some(it.offset) < local_start
            });
        }
    }
    let cluster = &mut trial.clusters[site];
    cluster.wipe(0)?;
    fs::rename(trial.shell.directory.join(format!("import{number}")), cluster.data(0))?;
    // An export has no configs, so the import advises starting without retention and setting them again.
    (cluster.settings.retention_ms, cluster.settings.cluster_id) = (Some(-1), None);
    trial.checkpoints[site] = Checkpoints::Unknown;
    trial.start(site)?;
    trial.prepare(site)?;
    let compact = format!("topic alter {STATE} -c cleanup.policy=compact -c segment.ms=100 -y");
    trial.perform(site, &Action::ExportImport.into(), &compact).map(drop)
}

/// Copies the directory of a single node. The copy of a larger cluster would contact the nodes of the original.
pub(super) fn back_up(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, name) = (trial.active, format!("backup{}", trial.new_keys(1)));
    let cluster = &mut trial.clusters[site];
    if cluster.nodes.len() > 1 {
        return Ok(());
    }
    if !step.has(Modifier::OldRunning) {
        cluster.stop()?;
    }
    let backup = Cluster::new(&trial.shell, name, &[Role::Combined], cluster.settings.clone())?;
    let data = cluster.data(0);
    cluster.nodes[0].while_paused(|| copy_directory(&data, &backup.data(0)))?;
    trial.backup = Some(backup);
    trial.start(site)
}

pub(super) fn start_backup(trial: &mut Trial) -> Outcome {
    let Some(mut backup) = trial.backup.take() else { return Ok(()) };
    backup.start()?;
    let bootstrap = backup.bootstrap();
    trial.strays.push(backup);
    // An idle copy never uploads, and its metadata never overtakes the original's.
    let started = Instant::now();
    while started.elapsed() < BRIEFLY {
        for partition in 0..ORDERS_PARTITIONS {
            let write = Write { partition, ..Write::one(ORDERS) };
            // The copy owes no record, and may reject all.
            let _ = within(BRIEFLY, write.send(&bootstrap, BatchBuilder::new(Codec::None), trial.new_keys(1)));
        }
        sleep_ms(200)?;
    }
    Ok(())
}

fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    fs::read_dir(from)?.try_for_each(|entry| {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() { copy_directory(&from, &to) } else { fs::copy(from, to).map(drop) }
    })
}
