//! Restores a copy of a bucket onto a single node, so that the cluster that owns the original is not fenced.

use std::path::Path;
use std::rc::Rc;

use bytes::Bytes;
use jackdaw_tiered::mock::MockS3;
use jackdaw_tiered::store_settings;

use super::clients;
use super::cluster::{Cluster, Role, Settings};
use super::ledger::Records;
use super::shell::{Outcome, PATIENCE, Shell, items, until};
use super::trial::within;

/// Returns the end offset that the restore lists for the only partition of `topic`, and its committed records.
/// Blocks, on a thread that has entered a runtime. `directory` is created for the node's files and the transcript.
pub(crate) fn restore(
    program: &Path,
    directory: &Path,
    objects: Vec<(String, Bytes)>,
    topic: &'static str,
) -> Outcome<(i64, Records)> {
    let (shell, store) = (Rc::new(Shell::create(program, directory)?), MockS3::start()?);
    // The stamps would seem new in the copy, so the restore would wait to see that their writer has stopped.
    let objects = objects.into_iter().filter(|(key, _)| !key.contains("/stamps/"));
    objects.for_each(|(key, bytes)| store.set_object(&key, Some(bytes)));
    let mut settings = Settings { store: store_settings::lines(&store.config()), ..Settings::default() };
    // The cleaner could remove a tombstone between two fetches.
    settings.store.push("log.cleaner.enable=false".to_owned());
    let mut cluster = Cluster::new(&shell, "restored".to_owned(), &[Role::Combined], settings)?;
    let (url, config, data) = (store.config().url, cluster.configure(0)?, &cluster.nodes[0].name);
    let line = format!("cluster restore --from {url} --config {config} --data-dir {data} --brokers 1 --json --yes");
    let summary = shell.run(&line)?.require(&line)?.json();
    let listed = items(&summary["topics"]).iter().find(|it| it["topic"] == topic);
    let end = listed.and_then(|it| it["partitions"][0]["end_offset"].as_i64()).unwrap_or(0);
    cluster.start()?;
    let mut found = Ok(Records::new());
    until(PATIENCE, || {
        found = within(PATIENCE, clients::scan(&cluster.bootstrap(), &[topic]));
        Ok(found.is_ok())
    })?;
    Ok((end, found?))
}
