//! The metrics of log directories: space, the journal, bulk IO, failures, corruption and discarded records.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use jackdaw_broker_core::bulk_io::Class;
use jackdaw_storage::discard::{Reason, Severity};
use jackdaw_storage::{DamagedRange, Pacer};

use crate::broker::Broker;
use crate::metrics::scrape::{Labels, Scrape};
use crate::partition::DirHandle;

/// The facts of a log directory that may take a wait for its disk.
pub(super) struct DirReading {
    total_and_usable_bytes: Option<(u64, u64)>,
    journal_used_and_total_bytes: (u64, u64),
    corrupt: Vec<DamagedRange>,
}

impl DirReading {
    pub(super) fn read(handle: &DirHandle) -> DirReading {
        let dir = handle.dir();
        DirReading {
            total_and_usable_bytes: dir.total_and_usable_bytes().ok(),
            journal_used_and_total_bytes: dir.journal_used_and_total_bytes(),
            corrupt: dir.damaged_ranges(),
        }
    }
}

/// A log directory in one scrape.
pub(super) struct DirState {
    /// The last reading that finished.
    pub(super) reading: Option<Arc<DirReading>>,
    /// Whether that is this scrape's reading.
    pub(super) is_responsive: bool,
}

impl DirState {
    /// Waits for the disk.
    #[cfg(test)]
    pub(super) fn read(handle: &DirHandle) -> DirState {
        DirState { reading: Some(Arc::new(DirReading::read(handle))), is_responsive: true }
    }

    fn total_and_usable_bytes(&self) -> Option<(u64, u64)> {
        self.reading.as_ref()?.total_and_usable_bytes
    }
}

fn labels(path: &Path) -> Labels {
    Labels::new(&[("dir", &path.display())])
}

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker, states: &[DirState]) {
    let dirs = || broker.dir_handles().iter().map(|handle| handle.dir());
    let rows: Vec<_> = dirs().zip(states).map(|(dir, state)| (labels(dir.path()), state)).collect();
    let help = "Size of the log directory's file system";
    scrape.gauge_rows("jackdaw_log_dir_capacity_bytes", help, &rows, |it| Some(it.total_and_usable_bytes()?.0));
    let help = "Free disk space on the log directory's file system";
    scrape.gauge_rows("jackdaw_log_dir_usable_bytes", help, &rows, |it| Some(it.total_and_usable_bytes()?.1));
    let help = "Whether the log directory did not report its free space in time for this scrape";
    scrape.gauge_rows("jackdaw_log_dir_unresponsive", help, &rows, |it| !it.is_responsive);

    let opened = broker.dir_handles().iter().map(|handle| (labels(handle.dir().path()), handle.is_available()));
    let failed = broker.topics.failed_dirs().iter().map(|dir| (labels(&dir.path), false));
    let rows: Vec<_> = opened.chain(failed).collect();
    scrape.gauge_rows("jackdaw_log_dir_online", "Whether the log directory is online", &rows, |is_online| *is_online);
    let offline = rows.iter().filter(|(_, is_online)| !is_online).count();
    let help = "Log directories that are offline after a failure";
    scrape.gauge("jackdaw_log_dirs_offline", help, offline);
    scrape.gauge("kafka_log_logmanager_offlinelogdirectorycount", help, offline);
    let help = "Log directories that reject appends because the disk is full";
    scrape.gauge("jackdaw_log_dirs_full", help, dirs().filter(|dir| dir.is_full()).count());
    collect_journal(scrape, broker, states);
    collect_bulk_io(scrape, broker);
    collect_corruption(scrape, states);
    collect_discarded(scrape, broker);
}

fn collect_journal(scrape: &mut Scrape, broker: &Broker, states: &[DirState]) {
    let dirs = || broker.dir_handles().iter().map(|handle| handle.dir());
    let bytes = |state: &DirState| state.reading.as_ref().map(|reading| reading.journal_used_and_total_bytes);
    let rows: Vec<_> = dirs().zip(states).map(|(dir, state)| (labels(dir.path()), bytes(state))).collect();
    let help = "Size of the frames in the log directory's journal";
    scrape.gauge_rows("jackdaw_journal_used_bytes", help, &rows, |it| it.map(|(used, _)| used));
    let help = "Size of the journal's files";
    scrape.gauge_rows("jackdaw_journal_size_bytes", help, &rows, |it| it.map(|(_, total)| total));
    let (used, limit) = dirs().find_map(|dir| dir.buffer_budget()).map_or((0, 0), |it| (it.used(), it.limit()));
    scrape.gauge("jackdaw_journal_buffer_used_bytes", "Memory of the small appends that wait for their segments", used);
    scrape.gauge("jackdaw_journal_buffer_limit_bytes", "The limit of that memory, log.journal.buffer.bytes", limit);
}

fn collect_bulk_io(scrape: &mut Scrape, broker: &Broker) {
    let dirs = Vec::from_iter(broker.dir_handles().iter().map(|handle| (labels(handle.dir().path()), &handle.bulk_io)));
    let help = "Bytes of bulk IO that may be in flight on the log directory's device";
    scrape.gauge_rows("jackdaw_bulk_io_window_bytes", help, &dirs, |bulk_io| bulk_io.window());
    let classes = Vec::from_iter(dirs.iter().flat_map(|(labels, bulk_io)| {
        Class::ALL.map(|class| (labels.with("class", &class.name()), bulk_io.totals(class)))
    }));
    let mut series = scrape.counters("jackdaw_bulk_io_bytes_total", "Bytes of bulk IO that the window has admitted");
    classes.iter().for_each(|(labels, totals)| series.add(labels, totals.bytes));
    let mut series =
        scrape.counters("jackdaw_bulk_io_wait_seconds_total", "Time that bulk IO has waited for the window");
    classes.iter().for_each(|(labels, totals)| series.add(labels, totals.waited.as_secs_f64()));
}

fn collect_discarded(scrape: &mut Scrape, broker: &Broker) {
    let dirs = || broker.dir_handles().iter().map(|handle| handle.dir());
    let rows: Vec<_> = dirs().map(|dir| (labels(dir.path()), dir.discarded())).collect();
    let help = "Size of the discarded records that the log directory keeps, without stray partitions";
    let measured = dirs().filter(|dir| !dir.has_unread_deleted_topics());
    let sizes =
        measured.map(|dir| (labels(dir.path()), dir.discarded_bytes(|kept| kept.entry.reason != Reason::Stray)));
    scrape.gauge_rows("jackdaw_discarded_bytes", help, &Vec::from_iter(sizes), |bytes| *bytes);
    scrape.gauge_rows("jackdaw_stray_bytes", "Size of the stray partitions in the log directory", &rows, |entries| {
        entries.iter().filter(|kept| kept.entry.reason == Reason::Stray).map(|kept| kept.bytes).sum::<u64>()
    });
    let help = "Entries of discarded committed records that have neither expired nor been deleted";
    scrape.gauge_rows("jackdaw_discard_open_incidents", help, &rows, |entries| {
        entries.iter().filter(|kept| kept.entry.severity == Severity::Incident).count()
    });
    let help = "Entries of records that may have been committed, discarded after an unclean election";
    scrape.gauge_rows("jackdaw_discard_displaced_entries", help, &rows, |entries| {
        entries.iter().filter(|kept| kept.entry.reason == Reason::Displaced).count()
    });
    let help = "Times that a replica discarded records below its high watermark";
    scrape.counter("jackdaw_discard_incidents_total", help, dirs().map(|dir| dir.discard_incidents()).sum::<u64>());
    let help = "Records that this broker acknowledged with acks=1, and discarded because the next leader lacked them";
    scrape.counter("jackdaw_discarded_acks_1_records_total", help, broker.topics.view().discarded_acks().records);
    let help = "Partitions whose replica was suspect while no other one was eligible";
    scrape.gauge("jackdaw_partitions_with_possible_loss", help, broker.topics.loss_report().partitions());
}

fn collect_corruption(scrape: &mut Scrape, states: &[DirState]) {
    let (mut ranges, mut quarantined) = (BTreeMap::<_, usize>::new(), BTreeSet::new());
    for range in states.iter().flat_map(|state| &state.reading).flat_map(|reading| &reading.corrupt) {
        *ranges.entry((&range.topic, range.partition)).or_default() += 1;
        if range.quarantined {
            quarantined.insert((&range.topic, range.partition));
        }
    }
    let mut series =
        scrape.gauges("jackdaw_log_damaged_ranges", "Offset ranges that are unreadable because of corruption");
    for ((topic, partition), count) in ranges {
        series.add(&Labels::new(&[("topic", topic), ("partition", &partition)]), count);
    }
    let help = "Partitions that reject writes because corruption was found at startup";
    scrape.gauge("jackdaw_partitions_quarantined", help, quarantined.len());
}
