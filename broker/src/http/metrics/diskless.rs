//! The counters of diskless topics. Without a store there are no series.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::diskless::stats::Stats;
use crate::metrics::scrape::Scrape;
use crate::tiering::Tiering;

pub(super) fn collect(scrape: &mut Scrape, tiering: Option<&Tiering>) {
    let mut total = |name: &str, help: &str, counter: fn(&Stats) -> &AtomicU64| {
        scrape.counter(name, help, tiering.map(|tiering| counter(&tiering.diskless.stats).load(Ordering::Relaxed)));
    };
    total("jackdaw_diskless_uploaded_objects_total", "Uploaded shared objects", |it| &it.uploaded_objects);
    total("jackdaw_diskless_uploaded_bytes_total", "Bytes uploaded to shared objects", |it| &it.uploaded_bytes);
    total("jackdaw_diskless_upload_errors_total", "Failed uploads of shared objects", |it| &it.upload_errors);
    total("jackdaw_diskless_downloads_total", "Downloads from shared objects", |it| &it.downloads);
    total("jackdaw_diskless_downloaded_bytes_total", "Bytes downloaded from shared objects", |it| &it.downloaded_bytes);
    total("jackdaw_diskless_download_errors_total", "Failed downloads from shared objects", |it| &it.download_errors);
    let help = "Bytes of diskless topics sent directly to caught-up followers";
    total("jackdaw_diskless_fallback_bytes_total", help, |it| &it.fallback_bytes);
    total("jackdaw_diskless_swept_objects_total", "Deleted shared objects", |it| &it.swept_objects);
    total("jackdaw_diskless_sweep_errors_total", "Failed sweeps of shared objects", |it| &it.sweep_errors);
}
