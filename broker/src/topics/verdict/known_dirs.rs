//! The log directories that this broker has had. A missing partition is recreated empty only if all of them are present: a
//! disk that is not mounted, or that failed, must not cost the records on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use jackdaw_broker_core::metadata::image::Image;

use super::found_logs::FoundLogs;
use crate::partition::DirHandle;
use crate::topics::hosting::Hosting;
use crate::topics::moves::absolute;

/// Ids with paths.
type Dirs = BTreeMap<String, String>;

impl Hosting {
    /// What should be here and is not, in words.
    pub(super) fn absent_dirs(&self, image: &Image) -> Vec<String> {
        let here = self.dirs_here();
        let failed = self.failed_dirs.iter().map(|failed| failed.path.display().to_string());
        let known = image.log_dirs.get(&self.node_id).into_iter().flatten();
        let gone = known.filter(|(id, _)| !here.contains_key(*id)).map(|(_, path)| path.clone());
        let mut absent: Vec<String> = failed.chain(gone).collect();
        absent.sort_unstable();
        absent.dedup();
        absent
    }

    /// Whether the broker has registered directories, and has none of them now.
    pub(super) fn has_no_registered_dir(&self, image: &Image) -> bool {
        let (here, known) = (self.dirs_here(), image.brokers.get(&self.node_id).map(|it| &it.registration.dirs));
        known.is_some_and(|dirs| !dirs.is_empty() && !dirs.iter().any(|id| here.contains_key(id)))
    }

    /// The directories that are here, and those that are not for as long as something may be in them: what the metadata
    /// shall remember of this broker, by the registration that follows.
    pub(in crate::topics) fn dirs_to_remember(&self) -> BTreeMap<String, String> {
        let mut dirs = self.dirs_here();
        if self.may_miss_logs() || self.awaits_any_disk() {
            dirs.extend(self.registry.load().image.log_dirs.get(&self.node_id).cloned().unwrap_or_default());
        }
        dirs
    }

    /// Whether partitions may be in directories that are not here.
    pub(in crate::topics) fn may_miss_logs(&self) -> bool {
        self.has_offline.load(Ordering::Relaxed) || !self.failed_dirs.is_empty()
    }

    /// Takes note of it.
    pub(super) fn note_offline(&self, found: &FoundLogs) {
        self.has_offline.fetch_or(found.offline > 0, Ordering::Relaxed);
        if found.offline > 0 {
            tracing::error!(
                partitions = found.offline, absent = %found.absent.join(", "),
                "partitions are offline because log directories are missing; mount or repair them and restart the \
                 broker. Otherwise elect out-of-sync replicas, which can lose records: kafka-leader-election \
                 --election-type unclean; or delete the topics to discard their data"
            );
        }
    }

    fn dirs_here(&self) -> Dirs {
        let entry = |handle: &Arc<DirHandle>| {
            let dir = handle.dir();
            (dir.directory_id().to_string(), absolute(dir.path()).display().to_string())
        };
        self.dirs.iter().map(entry).collect()
    }
}
