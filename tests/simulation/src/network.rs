//! TCP between the hosts: latency, limited bandwidth, full buffers, refusals, resets, retransmission after a partition, and `TCP_USER_TIMEOUT`.
//!
//! Process N has the address 127.0.N.1, and no real socket exists. Sockets are allocated in pairs, so the peer of `s` is `s ^ 1`.

use libc::{EAGAIN, ECONNREFUSED, ECONNRESET, EPIPE, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP, ETIMEDOUT};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::scheduler::{MICROSECOND, MILLISECOND, NEVER, PROCESSES, SECOND, Scheduler, Wait};

const SOCKETS: usize = 8_192;
pub const BUFFER_BYTES: usize = 64 << 10;
const FIRST_EPHEMERAL_PORT: u16 = 32_768;
/// What arrives at once on a slow link.
const PACKET_BYTES: usize = 8 << 10;
const MIN_RETRANSMISSION: i64 = 200 * MILLISECOND;

/// The unread bytes that were sent to each socket.
pub type Buffers = [[u8; BUFFER_BYTES]; SOCKETS];
pub type Errno = i32;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Closed,
    Unconnected,
    Listening,
    /// The server's side, until the SYN arrives.
    Incoming,
    /// The server's side, until it is accepted.
    Queued,
    Connected,
}

#[derive(Clone, Copy, Default)]
pub struct Socket {
    pub process: usize,
    pub port: u16,
    pub error: Option<Errno>,
    pub user_timeout: Option<i64>,
    pub epoll: Option<i32>,
    /// Its readiness has changed since epoll last reported it.
    pub has_event: bool,
    state: State,
    /// The bytes in its buffer, and how many of them have arrived.
    buffered: usize,
    arrived: usize,
    has_sent_fin: bool,
    has_received_fin: bool,
    /// Since when its peer has been unable to reach it.
    unreachable_since: Option<i64>,
    /// A slow link delivers nothing more to it before this time.
    busy_until: i64,
}

pub struct Network {
    pub sockets: [Socket; SOCKETS],
    pub max_latency: i64,
    /// The bytes per second in each direction of a connection between two of the `slow_hosts`.
    pub bandwidth: i64,
    pub slow_hosts: [bool; PROCESSES],
    /// When the peer's next packet reaches each socket.
    arrivals: [i64; SOCKETS],
    /// No arrival is earlier.
    next_arrival: i64,
    /// No later socket has been used.
    used: usize,
    pub is_partitioned: [[bool; PROCESSES]; PROCESSES],
    is_powered_off: [bool; PROCESSES],
    random: SmallRng,
}

impl Network {
    pub(crate) fn new(seed: u64) -> Network {
        Network {
            sockets: [Socket::default(); SOCKETS],
            max_latency: 500 * MICROSECOND,
            bandwidth: i64::MAX,
            slow_hosts: Default::default(),
            arrivals: [NEVER; SOCKETS],
            next_arrival: NEVER,
            used: 0,
            is_partitioned: Default::default(),
            is_powered_off: Default::default(),
            random: SmallRng::seed_from_u64(!seed),
        }
    }

    pub fn open(&mut self, process: usize) -> usize {
        let free = self.sockets.chunks(2).position(|pair| pair.iter().all(|it| it.state == State::Closed));
        let socket = 2 * free.expect("a run has at most SOCKETS sockets");
        let port = FIRST_EPHEMERAL_PORT + socket as u16;
        self.sockets[socket] = Socket { process, port, state: State::Unconnected, ..Socket::default() };
        self.sockets[socket ^ 1] = Socket { process, ..Socket::default() };
        self.arrivals[socket..socket + 2].fill(NEVER);
        self.used = self.used.max(socket + 2);
        socket
    }

    pub fn listen(&mut self, socket: usize) {
        self.sockets[socket].state = State::Listening;
    }

    pub fn connect(&mut self, socket: usize, process: usize, port: u16, now: i64) {
        self.sockets[socket ^ 1] = Socket { process, port, state: State::Incoming, ..Socket::default() };
        self.transmit(socket, now);
    }

    pub fn accept(&mut self, listener: usize) -> Result<usize, Errno> {
        let socket = self.find_on_port_of(listener, State::Queued).ok_or(EAGAIN)?;
        self.sockets[socket].state = State::Connected;
        Ok(socket)
    }

    pub fn send(&mut self, socket: usize, bytes: &[u8], buffers: &mut Buffers, now: i64) -> Result<usize, Errno> {
        if let Some(error) = self.sockets[socket].error.or(self.sockets[socket].has_sent_fin.then_some(EPIPE)) {
            return Err(error);
        }
        let peer = &mut self.sockets[socket ^ 1];
        if peer.buffered == BUFFER_BYTES {
            return Err(EAGAIN);
        }
        let count = bytes.len().min(BUFFER_BYTES - peer.buffered);
        buffers[socket ^ 1][peer.buffered..][..count].copy_from_slice(&bytes[..count]);
        peer.buffered += count;
        self.transmit(socket, now);
        Ok(count)
    }

    pub fn receive(
        &mut self,
        socket: usize,
        into: &mut [u8],
        buffers: &mut Buffers,
        scheduler: &mut Scheduler,
    ) -> Result<usize, Errno> {
        let Socket { buffered, arrived, has_received_fin, error, .. } = self.sockets[socket];
        if arrived == 0 && !has_received_fin {
            return Err(error.unwrap_or(EAGAIN));
        }
        let count = arrived.min(into.len());
        into[..count].copy_from_slice(&buffers[socket][..count]);
        buffers[socket].copy_within(count..buffered, 0);
        (self.sockets[socket].buffered, self.sockets[socket].arrived) = (buffered - count, arrived - count);
        if buffered == BUFFER_BYTES {
            self.notify(socket ^ 1, scheduler);
        }
        Ok(count)
    }

    pub fn shut_down(&mut self, socket: usize, now: i64) {
        self.sockets[socket].has_sent_fin = true;
        self.transmit(socket, now);
    }

    pub fn close(&mut self, socket: usize, now: i64) {
        if self.sockets[socket].state == State::Listening {
            while let Ok(queued) = self.accept(socket) {
                self.close(queued, now);
            }
        }
        self.shut_down(socket, now);
        (self.sockets[socket].state, self.sockets[socket].epoll) = (State::Closed, None);
        if self.sockets[socket].buffered > 0 {
            // Unread bytes cause a reset.
            self.transmit(socket ^ 1, now);
        }
    }

    /// The events that epoll reports.
    pub fn readiness(&self, socket: usize) -> u32 {
        let it = &self.sockets[socket];
        let conditions = [
            (it.arrived > 0 || it.state == State::Listening, EPOLLIN),
            (it.state == State::Connected && self.sockets[socket ^ 1].buffered < BUFFER_BYTES, EPOLLOUT),
            (it.has_received_fin, EPOLLIN | EPOLLRDHUP),
            (it.error.is_some(), EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLERR | EPOLLHUP),
        ];
        conditions.iter().filter(|(holds, _)| *holds).fold(0, |all, (_, events)| all | *events as u32)
    }

    pub fn notify(&mut self, socket: usize, scheduler: &mut Scheduler) {
        let socket = &mut self.sockets[socket];
        socket.has_event = true;
        if let Some(epoll) = socket.epoll {
            scheduler.wake(socket.process, Wait::Epoll(epoll), 1);
        }
    }

    /// Closes the sockets of a process, as its kernel does.
    pub fn end_process(&mut self, process: usize, now: i64) {
        for socket in 0..self.used {
            let it = &self.sockets[socket];
            if it.process == process && ![State::Closed, State::Incoming].contains(&it.state) {
                self.close(socket, now);
            }
        }
    }

    /// Drops what the host has in flight, so its peers do not learn that its process has ended.
    pub fn power_off(&mut self, process: usize, now: i64) {
        self.is_powered_off[process] = true;
        for socket in 0..self.used {
            if self.sockets[socket].process == process {
                self.sockets[socket].has_sent_fin = false;
                self.sockets[socket ^ 1].buffered = self.sockets[socket ^ 1].arrived;
            }
        }
        self.probe_unreachable_peers(now);
    }

    pub fn power_on(&mut self, process: usize) {
        self.is_powered_off[process] = false;
    }

    pub fn set_partitioned(&mut self, one: usize, other: usize, is_partitioned: bool, now: i64) {
        (self.is_partitioned[one][other], self.is_partitioned[other][one]) = (is_partitioned, is_partitioned);
        self.probe_unreachable_peers(now);
    }

    /// The keepalive of the sockets that have a user timeout. Probes that would succeed are omitted.
    fn probe_unreachable_peers(&mut self, now: i64) {
        for socket in 0..self.used {
            if self.sockets[socket].user_timeout.is_some() && !self.is_reachable(socket ^ 1) {
                self.transmit(socket, now);
            }
        }
    }

    fn is_reachable(&self, socket: usize) -> bool {
        let (from, to) = (self.sockets[socket ^ 1].process, self.sockets[socket].process);
        !self.is_partitioned[from][to] && !self.is_powered_off[to]
    }

    fn find_on_port_of(&self, socket: usize, state: State) -> Option<usize> {
        let Socket { process, port, .. } = self.sockets[socket];
        self.sockets[..self.used].iter().position(|it| (it.state, it.process, it.port) == (state, process, port))
    }

    fn transmit(&mut self, from: usize, now: i64) {
        if self.arrivals[from ^ 1] == NEVER {
            let latency = self.random.random_range(20 * MICROSECOND..self.max_latency);
            self.arrivals[from ^ 1] = (now + latency).max(self.sockets[from ^ 1].busy_until);
            self.next_arrival = self.next_arrival.min(self.arrivals[from ^ 1]);
        }
    }

    /// Advances the time to the next arrivals and delivers them, unless they are not before `limit`.
    pub(crate) fn deliver_before(&mut self, limit: i64, scheduler: &mut Scheduler) -> bool {
        if self.next_arrival >= limit {
            return false;
        }
        scheduler.now = scheduler.now.max(std::mem::replace(&mut self.next_arrival, NEVER));
        for socket in 0..self.used {
            if self.arrivals[socket] <= scheduler.now {
                self.arrivals[socket] = NEVER;
                self.deliver(socket, scheduler);
            }
            self.next_arrival = self.next_arrival.min(self.arrivals[socket]);
        }
        true
    }

    fn deliver(&mut self, socket: usize, scheduler: &mut Scheduler) {
        let (state, sender) = (self.sockets[socket].state, self.sockets[socket ^ 1]);
        if sender.error.is_some() {
            return;
        }
        if sender.state == State::Closed && [State::Closed, State::Incoming].contains(&state) {
            self.sockets[socket].state = State::Closed;
        } else if !self.is_reachable(socket) {
            self.retransmit(socket, scheduler);
        } else if state == State::Incoming {
            self.complete_handshake(socket, scheduler);
        } else if state == State::Closed || self.sockets[socket].error.is_some() {
            self.fail(socket ^ 1, ECONNRESET, scheduler);
        } else {
            let it = &mut self.sockets[socket];
            let mut count = it.buffered - it.arrived;
            if self.slow_hosts[it.process] && self.slow_hosts[sender.process] {
                count = count.min(PACKET_BYTES);
                it.busy_until = scheduler.now + count as i64 * SECOND / self.bandwidth;
            }
            (it.arrived, it.unreachable_since) = (it.arrived + count, None);
            if it.arrived < it.buffered {
                self.arrivals[socket] = it.busy_until;
            } else {
                it.has_received_fin |= sender.has_sent_fin;
            }
            self.notify(socket, scheduler);
        }
    }

    fn complete_handshake(&mut self, socket: usize, scheduler: &mut Scheduler) {
        let Some(listener) = self.find_on_port_of(socket, State::Listening) else {
            self.sockets[socket].state = State::Closed;
            return self.fail(socket ^ 1, ECONNREFUSED, scheduler);
        };
        (self.sockets[socket].state, self.sockets[socket].unreachable_since) = (State::Queued, None);
        self.sockets[socket ^ 1].state = State::Connected;
        self.notify(listener, scheduler);
        self.notify(socket ^ 1, scheduler);
    }

    /// The pause doubles, up to the sender's timeout.
    fn retransmit(&mut self, socket: usize, scheduler: &mut Scheduler) {
        let since = *self.sockets[socket].unreachable_since.get_or_insert(scheduler.now);
        let deadline = self.sockets[socket ^ 1].user_timeout.map_or(NEVER, |timeout| since + timeout);
        if scheduler.now >= deadline {
            return self.fail(socket ^ 1, ETIMEDOUT, scheduler);
        }
        let least = if self.sockets[socket].state == State::Incoming { SECOND } else { MIN_RETRANSMISSION };
        self.arrivals[socket] = deadline.min(scheduler.now + least.max(scheduler.now - since));
    }

    fn fail(&mut self, socket: usize, error: Errno, scheduler: &mut Scheduler) {
        self.sockets[socket].error = Some(error);
        self.notify(socket, scheduler);
    }
}
