//! Where forwarded writes go: the source's leader of each partition that this broker copies, and idle connections to it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use uuid::Uuid;

use super::source::{Source, SourceConnection};

/// A connection is closed after this time without a write.
const KEEP_IDLE: Duration = Duration::from_secs(30);
const LOG_EVERY: Duration = Duration::from_secs(60);

/// The host and port of a broker of the source.
pub(super) type Address = (Arc<str>, u16);

/// The routes of each mirror, which last as long as its copier.
#[derive(Default)]
pub(crate) struct MirrorRoutes(Mutex<HashMap<String, Weak<Routes>>>);

impl MirrorRoutes {
    pub(super) fn open(&self, mirror: &str, source: Arc<Source>) -> Arc<Routes> {
        let routes =
            Arc::new(Routes { source, leaders: Mutex::default(), idle: Mutex::default(), logged_at: Mutex::default() });
        let mut all = self.0.lock();
        all.retain(|_, routes| routes.strong_count() > 0);
        all.insert(mirror.to_owned(), Arc::downgrade(&routes));
        routes
    }

    pub(super) fn of(&self, mirror: &str) -> Option<Arc<Routes>> {
        self.0.lock().get(mirror)?.upgrade()
    }
}

/// The routes of one mirror.
pub(super) struct Routes {
    source: Arc<Source>,
    /// By local topic id and partition index.
    leaders: Mutex<HashMap<(Uuid, i32), Address>>,
    /// With the time of their last use, on the monotonic clock.
    idle: Mutex<HashMap<Address, Vec<(SourceConnection, Duration)>>>,
    logged_at: Mutex<Option<Duration>>,
}

impl Routes {
    pub(super) fn leader(&self, partition: (Uuid, i32)) -> Option<Address> {
        self.leaders.lock().get(&partition).cloned()
    }

    pub(super) fn set_leader(&self, partition: (Uuid, i32), leader: Option<Address>) {
        let mut leaders = self.leaders.lock();
        match leader {
            Some(address) => leaders.insert(partition, address),
            None => leaders.remove(&partition),
        };
    }

    /// A connection for the caller alone, because Kafka serves the requests of a connection one at a time.
    pub(super) fn take(&self, address: &Address) -> SourceConnection {
        let idle = self.idle.lock().get_mut(address).and_then(Vec::pop);
        idle.map_or_else(|| self.source.connect(&address.0, address.1), |(connection, _)| connection)
    }

    /// Keeps a connection that has no request in flight.
    pub(super) fn put_back(&self, address: Address, connection: SourceConnection, now: Duration) {
        self.idle.lock().entry(address).or_default().push((connection, now));
    }

    /// Limits the rate of warnings.
    pub(super) fn may_log(&self, now: Duration) -> bool {
        let mut logged_at = self.logged_at.lock();
        let is_due = logged_at.is_none_or(|at| at + LOG_EVERY <= now);
        if is_due {
            *logged_at = Some(now);
        }
        is_due
    }

    pub(super) fn close_idle(&self, now: Duration) {
        self.idle.lock().retain(|_, connections| {
            connections.retain(|(_, used_at)| now < *used_at + KEEP_IDLE);
            !connections.is_empty()
        });
    }
}
