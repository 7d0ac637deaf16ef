//! Decides which brokers the active controller probes and fences. Pure: the caller passes the monotonic time, and runs
//! the probes.
//!
//! A broker is fenced when its session expires without a heartbeat. Two kinds of probe detect a failure sooner:
//!
//! - A *connect probe* opens a TCP connection to a broker whose heartbeat connection has closed. If the connection is
//!   refused, the broker's process has exited, and the broker is fenced at once.
//! - A *request probe* sends a request to a *suspected* broker, such as one that a follower has reported as silent. If
//!   the broker responds neither to that follower nor to the probes, it is fenced after
//!   `broker.unresponsive.timeout.ms`. That timeout grows with the broker's [backoff](crate::health::backoff), up to
//!   the session timeout.
//!
//! A pause of the controller's own process or disk does not count against any broker.

use std::collections::BTreeMap;
use std::time::Duration;

use super::registration::Presence;
use crate::health::SILENCE;
use crate::health::backoff::Backoffs;
use crate::limits::FOLLOWERS_ASK_WITHIN;

/// The pause between two connect probes of a broker that has not reconnected yet.
pub(crate) const CONNECT_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// How long a new controller waits for a broker's heartbeat before the first connect probe. Running brokers connect
/// within about this time, and a broker that exited together with the previous controller should be fenced quickly.
pub(crate) const FIRST_CONNECT_PROBE_AFTER: Duration = Duration::from_millis(20);

/// The duration of the lease that a heartbeat response grants. During it, the broker may assume that it still leads its
/// partitions, so request probes that time out do not fence it.
pub const LEASE: Duration = Duration::from_secs(1);
/// A report of a silent broker expires after this time. Followers repeat their reports with each heartbeat.
const REPORT_LIFETIME: Duration = Duration::from_secs(3);
/// The time from a broker's last response until a follower has reported it, and the first request probe has failed.
const FIRST_PROBE_FAILED: Duration = FOLLOWERS_ASK_WITHIN.saturating_add(SILENCE);
/// The reporter id under which the voters' election of a new controller counts as a report against the previous one.
const VOTERS: i32 = -1;

/// The result of a connect probe or a request probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    /// The connection was refused, so the broker's process has exited.
    Refused,
    /// The broker accepted the connect probe, or reacted to the request probe. The kernel also accepts connections for
    /// a process that is paused or exiting, so a connect probe does not prove that the broker works.
    Reached,
    /// The probe timed out, or the broker is unreachable. It may still be running.
    Unknown,
}

/// The actions that the caller must take now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Due {
    /// The ids and epochs of the brokers to fence.
    pub fence: Vec<(i32, i64)>,
    /// The ids and epochs of the brokers that need a connect probe, because they have no heartbeat connection.
    pub connect_probes: Vec<(i32, i64)>,
    /// The ids and epochs of the brokers that need a request probe, because they are suspected.
    pub request_probes: Vec<(i32, i64)>,
}

struct Session {
    epoch: i64,
    /// The time of the last heartbeat, or of the session's start. It is advanced after a pause of the controller.
    last_heartbeat: Duration,
    /// The connection of the last heartbeat; `None` if it has closed, no heartbeat has arrived yet, or the broker is in
    /// this process.
    connection: Option<u64>,
    /// When the next connect probe is due. It is set only while a remote broker has no heartbeat connection.
    connect_probe_at: Option<Duration>,
    connect_probe_in_flight: bool,
    /// The followers that report this broker as silent, each with the time of its last report.
    reported_by: BTreeMap<i32, Duration>,
    /// When a controller that has just started began to wait for its first heartbeat.
    expected_since: Option<Duration>,
    request_probe_in_flight: bool,
    /// The last request probe got no response, and the controller has not been paused since.
    request_probe_failed: bool,
    /// When the unresponsive timeout expires. The first failed request probe sets it, and a response clears it.
    unresponsive_at: Option<Duration>,
    /// When the broker's lease expires. Until then, it may assume that it still leads its partitions.
    lease_until: Duration,
}

impl Session {
    fn new(
        epoch: i64,
        last_heartbeat: Duration,
        connection: Option<u64>,
        connect_probe_at: Option<Duration>,
    ) -> Session {
        Session {
            epoch,
            last_heartbeat,
            connection,
            connect_probe_at,
            connect_probe_in_flight: false,
            reported_by: BTreeMap::new(),
            expected_since: None,
            request_probe_in_flight: false,
            request_probe_failed: false,
            unresponsive_at: None,
            lease_until: last_heartbeat + LEASE,
        }
    }

    /// Whether the broker runs in another process than this controller.
    fn is_remote(&self) -> bool {
        self.connection.is_some() || self.connect_probe_at.is_some()
    }

    /// Whether a recent report names the broker as silent, or a controller that has just started still awaits its first
    /// heartbeat.
    fn is_suspected(&self, now: Duration) -> bool {
        self.reported_by.values().chain(&self.expected_since).any(|at| now.saturating_sub(*at) < REPORT_LIFETIME)
    }

    /// Whether the broker must be fenced now, because it responds neither to its followers nor to request probes.
    fn is_unresponsive(&self, now: Duration) -> bool {
        self.fence_at(now).is_some_and(|at| at <= now)
    }

    /// When a suspected broker that keeps failing its request probes is fenced: once both the unresponsive timeout and
    /// its lease have expired.
    fn fence_at(&self, now: Duration) -> Option<Duration> {
        self.unresponsive_at
            .filter(|_| self.request_probe_failed && self.is_suspected(now))
            .map(|at| at.max(self.lease_until))
    }
}

/// The sessions of all brokers that are not fenced.
pub struct Liveness {
    session: Duration,
    /// The value of `broker.unresponsive.timeout.ms`.
    unresponsive_timeout: Duration,
    sessions: BTreeMap<i32, Session>,
    backoffs: Backoffs,
    last_tick: Duration,
}

impl Liveness {
    /// Creates a tracker without sessions. `session` is `broker.session.timeout.ms`: a broker without a heartbeat for
    /// that time is fenced.
    pub fn new(session: Duration) -> Liveness {
        let (sessions, backoffs) = Default::default();
        Liveness { session, unresponsive_timeout: FIRST_PROBE_FAILED, sessions, backoffs, last_tick: Duration::ZERO }
    }

    /// Sets how long a broker may respond neither to its followers nor to request probes before it is fenced.
    pub fn set_unresponsive_timeout(&mut self, timeout: Duration) {
        self.unresponsive_timeout = timeout;
    }

    /// The backoffs of the brokers. Unlike the sessions, they are kept when this node stops being the active
    /// controller.
    pub fn backoffs(&mut self) -> &mut Backoffs {
        &mut self.backoffs
    }

    /// Starts a full session for each of these unfenced brokers, when this node becomes the active controller. A broker
    /// that does not connect soon gets a connect probe.
    pub fn begin(&mut self, now: Duration, brokers: impl IntoIterator<Item = (i32, i64)>) {
        self.last_tick = now;
        let before = std::mem::take(&mut self.sessions);
        for (broker, epoch) in brokers {
            let connection =
                before.get(&broker).filter(|known| known.epoch == epoch).and_then(|known| known.connection);
            let connect_probe_at = connection.is_none().then_some(now + FIRST_CONNECT_PROBE_AFTER);
            self.sessions.insert(broker, Session::new(epoch, now, connection, connect_probe_at));
        }
    }

    /// Starts a full session for each of these unfenced brokers that has none. The record that unfences a broker can be
    /// committed after its heartbeat has failed, and that heartbeat then started no session.
    pub fn track(&mut self, now: Duration, brokers: impl IntoIterator<Item = (i32, i64)>) {
        let connect_probe_at = Some(now + self.session);
        for (broker, epoch) in brokers {
            self.sessions.entry(broker).or_insert_with(|| Session::new(epoch, now, None, connect_probe_at));
        }
    }

    /// Suspects the broker of the previous active controller. The voters have had no heartbeat from it for `silence`,
    /// so that much of its lease has already passed.
    pub fn deposed(&mut self, now: Duration, broker: i32, silence: Duration) {
        if let Some(session) = self.sessions.get_mut(&broker) {
            session.reported_by.insert(VOTERS, now);
            session.lease_until = (now + LEASE).saturating_sub(silence);
        }
    }

    /// Suspects each remote broker until its first heartbeat, when this node has just started. After a power failure of
    /// all nodes, no follower reports a dead leader, so only request probes can detect it.
    pub fn probe_until_first_heartbeat(&mut self, now: Duration) {
        self.sessions
            .values_mut()
            .filter(|it| it.connect_probe_at.is_some())
            .for_each(|it| it.expected_since = Some(now));
    }

    /// Discards all sessions, when this node stops being the active controller.
    pub fn end(&mut self) {
        self.sessions.clear();
    }

    /// Records a heartbeat that arrived on `connection`, which is `None` for the broker in this process. Returns
    /// whether the response grants a lease. A suspected broker gets none, because it may be able to send but not to
    /// receive.
    pub fn heartbeat_received(&mut self, now: Duration, broker: i32, epoch: i64, connection: Option<u64>) -> bool {
        // A delayed heartbeat of an earlier broker epoch must not replace the session of the current one.
        if self.sessions.get(&broker).is_some_and(|known| known.epoch > epoch) {
            return false;
        }
        let mut session = Session::new(epoch, now, connection, None);
        if let Some(before) = self.sessions.remove(&broker).filter(|before| before.epoch == epoch)
            && !before.reported_by.is_empty()
            && connection.is_some()
            && before.is_suspected(now)
        {
            let Session { reported_by, request_probe_in_flight, unresponsive_at, lease_until, .. } = before;
            session = Session { reported_by, request_probe_in_flight, unresponsive_at, lease_until, ..session };
        }
        let grants_lease = session.reported_by.is_empty();
        self.sessions.insert(broker, session);
        grants_lease
    }

    /// Replaces the report of broker `by` about which of its leaders are silent. Returns whether a request probe is
    /// due.
    pub fn report_silent(&mut self, now: Duration, by: i32, silent: &[i32]) -> bool {
        // A request probe uses the same network path as a follower in this process, so it cannot confirm that
        // follower's report. Such a report counts only once the broker's heartbeats are overdue too.
        let is_local = self.sessions.get(&by).is_some_and(|it| !it.is_remote());
        // The limit keeps a long session from delaying the detection that a short `broker.unresponsive.timeout.ms` is
        // set for.
        let heartbeat_due = (self.session / 3).min(REPORT_LIFETIME.max(self.unresponsive_timeout * 2));
        for (broker, session) in &mut self.sessions {
            let sends_heartbeats = session.connection.is_some() && now < session.last_heartbeat + heartbeat_due;
            if silent.contains(broker) && session.is_remote() && !(is_local && sends_heartbeats) {
                session.reported_by.insert(by, now);
            } else {
                session.reported_by.remove(&by);
            }
        }
        self.sessions.values().any(|session| !session.request_probe_in_flight && session.is_suspected(now))
    }

    /// Records the result of a request probe. The returned actions fence the broker if it has exited or is
    /// unresponsive.
    pub fn request_probe_ended(&mut self, now: Duration, broker: i32, epoch: i64, result: ProbeResult) -> Due {
        let mut due = Due::default();
        let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) else { return due };
        session.request_probe_in_flight = false;
        match result {
            ProbeResult::Reached => {
                (session.request_probe_failed, session.unresponsive_at) = (false, None);
                session.reported_by.clear();
                session.expected_since = None;
            }
            ProbeResult::Unknown => {
                let factor = 2_u32.saturating_pow(self.backoffs.verdicts(now, (broker, epoch)));
                let longest = self.unresponsive_timeout.max(self.session);
                let timeout = self.unresponsive_timeout.saturating_mul(factor).min(longest);
                session.request_probe_failed = true;
                session.unresponsive_at.get_or_insert(now + timeout.saturating_sub(FIRST_PROBE_FAILED));
            }
            ProbeResult::Refused => {}
        }
        if session.is_unresponsive(now) {
            self.backoffs.note_fenced(now, (broker, epoch));
        }
        if result == ProbeResult::Refused || session.is_unresponsive(now) {
            self.sessions.remove(&broker);
            due.fence.push((broker, epoch));
        }
        due
    }

    /// Discards a failed request probe that ended so late that this process may have missed the response. The next tick
    /// repeats the probe.
    pub fn request_probe_was_late(&mut self, broker: i32, epoch: i64) {
        if let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) {
            (session.request_probe_in_flight, session.request_probe_failed) = (false, false);
        }
    }

    /// Records that a connection has closed. Returns true if it carried a broker's heartbeats, and then a connect probe
    /// is due at once.
    pub fn closed(&mut self, now: Duration, connection: u64) -> bool {
        let of = |session: &&mut Session| session.connection == Some(connection);
        let Some(session) = self.sessions.values_mut().find(of) else { return false };
        session.connection = None;
        session.connect_probe_at = Some(now);
        true
    }

    /// Records the result of a connect probe. The returned actions fence the broker if the connection was refused.
    pub fn connect_probe_ended(&mut self, now: Duration, broker: i32, epoch: i64, result: ProbeResult) -> Due {
        let mut due = Due::default();
        let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) else { return due };
        session.connect_probe_in_flight = false;
        if session.connect_probe_at.is_none() {
            // A heartbeat has arrived since the probe began, so the result is stale.
            return due;
        }
        match result {
            ProbeResult::Refused => {
                self.sessions.remove(&broker);
                due.fence.push((broker, epoch));
            }
            ProbeResult::Reached | ProbeResult::Unknown => {
                session.connect_probe_at = Some(now + CONNECT_PROBE_INTERVAL);
            }
        }
        due
    }

    /// Returns the brokers to fence and to probe now. The returned probes count as in flight until their results are
    /// recorded.
    pub fn tick(&mut self, now: Duration) -> Due {
        let pause = now.saturating_sub(self.last_tick);
        self.last_tick = now;
        if pause > self.max_tick_gap() {
            // This process was paused or starved, so the heartbeats that the brokers sent meanwhile are still unread.
            for session in self.sessions.values_mut() {
                session.last_heartbeat = (session.last_heartbeat + pause).min(now);
                session.request_probe_failed = false;
            }
        }
        let mut due = Due::default();
        let session_timeout = self.session;
        self.sessions.retain(|broker, session| {
            if session.is_unresponsive(now) {
                self.backoffs.note_fenced(now, (*broker, session.epoch));
            } else if now.saturating_sub(session.last_heartbeat) < session_timeout {
                return true;
            }
            due.fence.push((*broker, session.epoch));
            false
        });
        for (broker, session) in &mut self.sessions {
            if !session.connect_probe_in_flight && session.connect_probe_at.is_some_and(|at| at <= now) {
                session.connect_probe_in_flight = true;
                due.connect_probes.push((*broker, session.epoch));
            }
            if !session.request_probe_in_flight && session.is_suspected(now) {
                session.request_probe_in_flight = true;
                due.request_probes.push((*broker, session.epoch));
            }
        }
        due
    }

    /// Extends all sessions while a metadata command that was queued at `since` is slow, because heartbeats may be
    /// waiting for that command.
    pub fn heartbeats_delayed(&mut self, now: Duration, since: Duration) {
        let max_tick_gap = self.max_tick_gap();
        if now.saturating_sub(since) > max_tick_gap {
            for session in self.sessions.values_mut() {
                session.last_heartbeat = session.last_heartbeat.max(now.saturating_sub(max_tick_gap));
            }
        }
    }

    /// The longest interval between two ticks that does not count as a pause of this process.
    fn max_tick_gap(&self) -> Duration {
        self.session / 4
    }

    /// The time until the next [`Liveness::tick`] is due, unless an event arrives before.
    pub fn wait(&self, now: Duration) -> Duration {
        let session = |session: &Session| {
            let ends = (session.last_heartbeat + self.session).min(session.fence_at(now).unwrap_or(Duration::MAX));
            let probe_at = session.connect_probe_at.filter(|_| !session.connect_probe_in_flight).unwrap_or(ends);
            ends.min(probe_at).saturating_sub(now)
        };
        self.sessions.values().map(session).min().unwrap_or(self.session).min(self.max_tick_gap() / 2)
    }

    /// Discards the session of a broker that was fenced or unregistered for another reason.
    pub fn forget(&mut self, broker: i32) {
        self.sessions.remove(&broker);
    }

    /// Whether the broker's registered process is still running, according to its session.
    pub fn presence(&self, now: Duration, broker: i32) -> Presence {
        match self.sessions.get(&broker) {
            None => Presence::Gone,
            Some(session) if now.saturating_sub(session.last_heartbeat) >= self.session => Presence::Gone,
            Some(session) if session.connect_probe_at.is_some() => Presence::Disconnected,
            Some(_) => Presence::Connected,
        }
    }
}

#[cfg(test)]
mod tests;
