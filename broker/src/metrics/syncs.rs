//! The latency of syncs: of each log directory's journal and logs, and of the metadata log; and the directories that are degraded.

use std::sync::Arc;

use super::scrape::{Labels, Scrape};
use crate::cluster::state::Delays;
use crate::partition::DirHandle;
use crate::topics::Topics;

pub(crate) fn collect(topics: &Topics, scrape: &mut Scrape) {
    let help = "Time to make appended records durable, through the directory's journal or in the logs' own files";
    let mut series = scrape.histograms("jackdaw_log_sync_duration_seconds", help);
    for handle in topics.dirs() {
        let dir = Labels::new(&[("dir", &handle.dir().path().display())]);
        series.add_latencies(&dir.with("kind", &"journal"), &handle.flusher.journal_syncs.read());
        series.add_latencies(&dir.with("kind", &"log"), &handle.flusher.log_syncs.read());
    }
    let mut series =
        scrape.histograms("jackdaw_quorum_sync_duration_seconds", "Time to sync this controller's metadata log");
    if let Some(syncs) = topics.quorum().syncs() {
        series.add_latencies(Labels::NONE, &syncs);
    }
}

pub(crate) fn collect_degraded(topics: &Topics, delays: &Delays, scrape: &mut Scrape) {
    let row = |handle: &Arc<DirHandle>| {
        let path = handle.dir().path().display().to_string();
        (Labels::new(&[("dir", &path)]), delays.own_directory(&path))
    };
    let rows: Vec<_> = topics.dirs().iter().map(row).collect();
    let seconds = |ms: u64| ms as f64 / 1000.0;
    let help = "1 if the replicas of the log directory stay out of the ISRs, because it alone has delayed commits";
    scrape.gauge_rows("jackdaw_log_dir_degraded", help, &rows, Option::is_some);
    let help = "The time that a degraded log directory added to commits when it was last slow";
    scrape.gauge_rows("jackdaw_log_dir_degraded_delay_seconds", help, &rows, |it| it.map(|it| seconds(it.delay_ms)));
    let help = "The same for the slowest other broker at that time";
    scrape.gauge_rows("jackdaw_log_dir_degraded_peers_delay_seconds", help, &rows, |it| {
        it.map(|it| seconds(it.peers_delay_ms))
    });
}
