//! The latency of syncs: of each log directory's journal and logs, and of the metadata log.

use super::scrape::{Labels, Scrape};
use crate::topics::Topics;

pub(crate) fn collect(topics: &Topics, scrape: &mut Scrape) {
    let help = "Time to make appended records durable, through the directory's journal or in the logs' own files";
    let mut series = scrape.histograms("jackdaw_log_sync_duration_seconds", help);
    for flusher in topics.dirs() {
        let dir = Labels::new(&[("dir", &flusher.dir().path().display())]);
        series.add_latencies(&dir.with("kind", &"journal"), &flusher.journal_syncs.read());
        series.add_latencies(&dir.with("kind", &"log"), &flusher.log_syncs.read());
    }
    let mut series =
        scrape.histograms("jackdaw_quorum_sync_duration_seconds", "Time to sync this controller's metadata log");
    if let Some(syncs) = topics.quorum().syncs() {
        series.add_latencies(Labels::NONE, &syncs);
    }
}
