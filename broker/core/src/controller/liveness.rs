//! Who is heard, on the active controller. Pure: monotonic time in; whom to fence and whom to dial, out.
//!
//! A broker that stops is noticed by its connection, which closes: then its listener is dialled, and if nothing listens
//! there, its process has ended. One that answers nothing any more is noticed by its session, and before that by those who
//! follow it: whom somebody misses is asked, and given up if it does not answer. Time is the monotonic clock's; a pause of this
//! process itself, or of its disk, is held against nobody.
//!
//! The deadline of a probe grows with the broker's [backoff](crate::health::backoff), up to the session timeout.

use std::collections::BTreeMap;
use std::time::Duration;

use super::registration::Presence;
use crate::health::SILENCE;
use crate::health::backoff::Backoffs;
use crate::limits::FOLLOWERS_ASK_WITHIN;

/// How long after a dial that was taken, or found no way, the broker is dialled again while it is not heard.
pub const REDIAL: Duration = Duration::from_millis(100);
/// How long a new controller waits for a broker's connection before it dials the broker: those that are there come by
/// themselves within moments, and one that went together with the last controller is not led by for long.
pub const INTRODUCTION: Duration = Duration::from_millis(20);

/// A broker whose heartbeat was answered may take itself for the leader of what it led for so long, and is not given up
/// before, whoever misses it.
pub const SURE_FOR: Duration = Duration::from_secs(1);
/// Brokers that miss another one say so with each heartbeat; older reports count no more.
const MISSED_FOR: Duration = Duration::from_secs(3);
/// How long it takes until followers miss a broker, and its first probe has failed.
const FIRST_PROBE_FAILED: Duration = FOLLOWERS_ASK_WITHIN.saturating_add(SILENCE);
/// Stands among those who miss a broker for the voters that elected another controller in its place.
const VOTERS: i32 = -1;

/// What a dial found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialed {
    /// Nothing listens there.
    Refused,
    /// The connection was taken. The kernel may take it too for a process that is just ending, or stands still.
    Taken,
    /// No way, or no answer in time: it may be alive.
    Unknown,
}

/// What is to be done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Due {
    /// Brokers that are not heard any more, with their epochs.
    pub fence: Vec<(i32, i64)>,
    /// Brokers to dial, with their epochs.
    pub dial: Vec<(i32, i64)>,
    /// Brokers to ask whether they are there, with their epochs: somebody misses them.
    pub ask: Vec<(i32, i64)>,
}

struct Session {
    epoch: i64,
    /// When it was heard last.
    heard: Duration,
    /// The connection that it was heard on. None: it has none, or needs none.
    connection: Option<u64>,
    /// When to dial it, while it has no connection.
    dial_at: Option<Duration>,
    /// A dial is under way.
    dialing: bool,
    /// Who follows it and has no answer, and when that was said.
    missed_by: BTreeMap<i32, Duration>,
    /// When a controller that has just started began to wait for its first heartbeat.
    expected_since: Option<Duration>,
    /// It is being asked whether it is there.
    asking: bool,
    /// It did not answer that.
    is_silent: bool,
    /// When it has failed its probes for too long; none if it has responded to the last one.
    unresponsive_at: Option<Duration>,
    /// Until then it may take itself for the leader of what it led.
    sure_until: Duration,
}

impl Session {
    fn new(epoch: i64, heard: Duration, connection: Option<u64>, dial_at: Option<Duration>) -> Session {
        Session {
            epoch,
            heard,
            connection,
            dial_at,
            dialing: false,
            missed_by: BTreeMap::new(),
            expected_since: None,
            asking: false,
            is_silent: false,
            unresponsive_at: None,
            sure_until: heard + SURE_FOR,
        }
    }

    /// Whether it is not the broker in this process.
    fn is_elsewhere(&self) -> bool {
        self.connection.is_some() || self.dial_at.is_some()
    }

    fn is_missed(&self, now: Duration) -> bool {
        self.missed_by.values().chain(&self.expected_since).any(|said| now.saturating_sub(*said) < MISSED_FOR)
    }

    /// Whether those who follow it and this controller wait in vain for it.
    fn is_lost(&self, now: Duration) -> bool {
        self.lost_at(now).is_some_and(|at| at <= now)
    }

    /// When it is lost, if it stays silent.
    fn lost_at(&self, now: Duration) -> Option<Duration> {
        self.unresponsive_at.filter(|_| self.is_silent && self.is_missed(now)).map(|at| at.max(self.sure_until))
    }
}

/// The sessions of all brokers that are not fenced.
pub struct Liveness {
    session: Duration,
    /// `broker.unresponsive.timeout.ms`
    unresponsive_timeout: Duration,
    sessions: BTreeMap<i32, Session>,
    backoffs: Backoffs,
    looked: Duration,
}

impl Liveness {
    /// Knows nobody. A broker that is not heard for `session` (`broker.session.timeout.ms`) is given up.
    pub fn new(session: Duration) -> Liveness {
        let (sessions, backoffs) = Default::default();
        Liveness { session, unresponsive_timeout: FIRST_PROBE_FAILED, sessions, backoffs, looked: Duration::ZERO }
    }

    /// Sets how long a broker may respond neither to its followers nor to probes.
    pub fn set_unresponsive_timeout(&mut self, timeout: Duration) {
        self.unresponsive_timeout = timeout;
    }

    /// They outlast a term.
    pub fn backoffs(&mut self) -> &mut Backoffs {
        &mut self.backoffs
    }

    /// This controller becomes the active one: these brokers are not fenced, and begin with full sessions. Where one has no
    /// connection to us soon, it is dialled.
    pub fn begin(&mut self, now: Duration, brokers: impl IntoIterator<Item = (i32, i64)>) {
        self.looked = now;
        let before = std::mem::take(&mut self.sessions);
        for (broker, epoch) in brokers {
            let connection =
                before.get(&broker).filter(|known| known.epoch == epoch).and_then(|known| known.connection);
            let dial_at = connection.is_none().then_some(now + INTRODUCTION);
            self.sessions.insert(broker, Session::new(epoch, now, connection, dial_at));
        }
    }

    /// These brokers are not fenced. One that is not looked after yet begins with a full session: the change that let
    /// it in may have been carried out after its heartbeat was answered with an error.
    pub fn look_after(&mut self, now: Duration, brokers: impl IntoIterator<Item = (i32, i64)>) {
        let dial_at = Some(now + self.session);
        for (broker, epoch) in brokers {
            self.sessions.entry(broker).or_insert_with(|| Session::new(epoch, now, None, dial_at));
        }
    }

    /// This broker was the active controller before, and the voters have not heard it for so long.
    pub fn deposed(&mut self, now: Duration, broker: i32, unheard: Duration) {
        if let Some(session) = self.sessions.get_mut(&broker) {
            session.missed_by.insert(VOTERS, now);
            session.sure_until = (now + SURE_FOR).saturating_sub(unheard);
        }
    }

    /// This controller has just started, perhaps after a power failure of all nodes. No follower reports a dead leader then, so
    /// each broker is probed until its first heartbeat.
    pub fn probe_until_heard(&mut self, now: Duration) {
        self.sessions.values_mut().filter(|it| it.dial_at.is_some()).for_each(|it| it.expected_since = Some(now));
    }

    /// This controller is the active one no more.
    pub fn end(&mut self) {
        self.sessions.clear();
    }

    /// A broker was heard, on this connection; none for the broker in this process. Whether it may rely on the answer: not if
    /// others miss it. It may be one that is heard and hears nothing.
    pub fn heard(&mut self, now: Duration, broker: i32, epoch: i64, connection: Option<u64>) -> bool {
        // One of an earlier life may have been held up since it was taken. The later one would not be looked after.
        if self.sessions.get(&broker).is_some_and(|known| known.epoch > epoch) {
            return false;
        }
        let mut session = Session::new(epoch, now, connection, None);
        if let Some(before) = self.sessions.remove(&broker).filter(|before| before.epoch == epoch)
            && !before.missed_by.is_empty()
            && connection.is_some()
            && before.is_missed(now)
        {
            let Session { missed_by, asking, unresponsive_at, sure_until, .. } = before;
            session = Session { missed_by, asking, unresponsive_at, sure_until, ..session };
        }
        let is_sure = session.missed_by.is_empty();
        self.sessions.insert(broker, session);
        is_sure
    }

    /// Broker `by` has just said which brokers do not answer it; whether one of them is to be asked for that.
    pub fn missed(&mut self, now: Duration, by: i32, missed: &[i32]) -> bool {
        // A probe takes the same link as a follower in this process, so it could not confirm that follower's report.
        let is_local = self.sessions.get(&by).is_some_and(|it| !it.is_elsewhere());
        // A long session must not delay the detection that a short `broker.unresponsive.timeout.ms` is set for.
        let heartbeat_due = (self.session / 3).min(MISSED_FOR.max(self.unresponsive_timeout * 2));
        for (broker, session) in &mut self.sessions {
            let sends_heartbeats = session.connection.is_some() && now < session.heard + heartbeat_due;
            if missed.contains(broker) && session.is_elsewhere() && !(is_local && sends_heartbeats) {
                session.missed_by.insert(by, now);
            } else {
                session.missed_by.remove(&by);
            }
        }
        self.sessions.values().any(|session| !session.asking && session.is_missed(now))
    }

    /// What came of asking whether a broker is there, `Taken` for an answer; whom to fence for it.
    pub fn asked(&mut self, now: Duration, broker: i32, epoch: i64, found: Dialed) -> Due {
        let mut due = Due::default();
        let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) else { return due };
        session.asking = false;
        match found {
            Dialed::Taken => {
                (session.is_silent, session.unresponsive_at) = (false, None);
                session.missed_by.clear();
                session.expected_since = None;
            }
            Dialed::Unknown => {
                let factor = 2_u32.saturating_pow(self.backoffs.verdicts(now, (broker, epoch)));
                let longest = self.unresponsive_timeout.max(self.session);
                let timeout = self.unresponsive_timeout.saturating_mul(factor).min(longest);
                session.is_silent = true;
                session.unresponsive_at.get_or_insert(now + timeout.saturating_sub(FIRST_PROBE_FAILED));
            }
            Dialed::Refused => {}
        }
        if session.is_lost(now) {
            self.backoffs.note_fenced(now, (broker, epoch));
        }
        if found == Dialed::Refused || session.is_lost(now) {
            self.sessions.remove(&broker);
            due.fence.push((broker, epoch));
        }
        due
    }

    /// A probe has ended so late that this process may have missed the response. It is repeated.
    pub fn probe_was_late(&mut self, broker: i32, epoch: i64) {
        if let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) {
            (session.asking, session.is_silent) = (false, false);
        }
    }

    /// A connection closed. If a broker was heard on it, it is to be dialled at once: then true.
    pub fn closed(&mut self, now: Duration, connection: u64) -> bool {
        let of = |session: &&mut Session| session.connection == Some(connection);
        let Some(session) = self.sessions.values_mut().find(of) else { return false };
        session.connection = None;
        session.dial_at = Some(now);
        true
    }

    /// What a dial found; whom to fence for it.
    pub fn dialed(&mut self, now: Duration, broker: i32, epoch: i64, found: Dialed) -> Due {
        let mut due = Due::default();
        let Some(session) = self.sessions.get_mut(&broker).filter(|session| session.epoch == epoch) else { return due };
        session.dialing = false;
        if session.dial_at.is_none() {
            // It was heard meanwhile.
            return due;
        }
        match found {
            Dialed::Refused => {
                self.sessions.remove(&broker);
                due.fence.push((broker, epoch));
            }
            Dialed::Taken | Dialed::Unknown => session.dial_at = Some(now + REDIAL),
        }
        due
    }

    /// What is due at this moment.
    pub fn tick(&mut self, now: Duration) -> Due {
        let pause = now.saturating_sub(self.looked);
        self.looked = now;
        if pause > self.patience() {
            // We were stopped, or starved: the messages that the brokers sent meanwhile are still unread.
            for session in self.sessions.values_mut() {
                session.heard = (session.heard + pause).min(now);
                session.is_silent = false;
            }
        }
        let mut due = Due::default();
        let patience = self.session;
        self.sessions.retain(|broker, session| {
            if session.is_lost(now) {
                self.backoffs.note_fenced(now, (*broker, session.epoch));
            } else if now.saturating_sub(session.heard) < patience {
                return true;
            }
            due.fence.push((*broker, session.epoch));
            false
        });
        for (broker, session) in &mut self.sessions {
            if !session.dialing && session.dial_at.is_some_and(|at| at <= now) {
                session.dialing = true;
                due.dial.push((*broker, session.epoch));
            }
            if !session.asking && session.is_missed(now) {
                session.asking = true;
                due.ask.push((*broker, session.epoch));
            }
        }
        due
    }

    /// Messages of brokers wait here behind a command that came at `since`. While that takes long, silence is held
    /// against nobody.
    pub fn held_up(&mut self, now: Duration, since: Duration) {
        let patience = self.patience();
        if now.saturating_sub(since) > patience {
            for session in self.sessions.values_mut() {
                session.heard = session.heard.max(now.saturating_sub(patience));
            }
        }
    }

    /// The longest time between two looks that is no pause of ours.
    fn patience(&self) -> Duration {
        self.session / 4
    }

    /// How long [`Liveness::tick`] may wait from now, if nothing happens before.
    pub fn wait(&self, now: Duration) -> Duration {
        let session = |session: &Session| {
            let ends = (session.heard + self.session).min(session.lost_at(now).unwrap_or(Duration::MAX));
            let dial = session.dial_at.filter(|_| !session.dialing).unwrap_or(ends);
            ends.min(dial).saturating_sub(now)
        };
        self.sessions.values().map(session).min().unwrap_or(self.session).min(self.patience() / 2)
    }

    /// The broker is fenced or gone for another reason.
    pub fn forget(&mut self, broker: i32) {
        self.sessions.remove(&broker);
    }

    /// Whether the broker is here.
    pub fn presence(&self, now: Duration, broker: i32) -> Presence {
        match self.sessions.get(&broker) {
            None => Presence::Gone,
            Some(session) if now.saturating_sub(session.heard) >= self.session => Presence::Gone,
            Some(session) if session.dial_at.is_some() => Presence::Doubtful,
            Some(_) => Presence::Here,
        }
    }
}

#[cfg(test)]
mod tests;
