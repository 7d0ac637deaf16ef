//! The descriptors of this process, and edge-triggered epoll over them.
//!
//! A socket's descriptor is a placeholder. Others, such as a runtime's eventfd, are real, and become ready when they are written.

use std::sync::{Mutex, PoisonError};
use std::{mem, ptr};

use jackdaw_simulation::scheduler::{MICROSECOND, MILLISECOND, NEVER, Wait};
use jackdaw_simulation::world;
use libc::epoll_event;

use crate::baton;
use crate::kernel::{Outcome, call, to_c};

#[derive(Clone, Copy, Default)]
struct Descriptor {
    socket: Option<usize>,
    epoll: Option<i32>,
    token: u64,
    was_written: bool,
    /// Of a file, the number of its writeback errors that this descriptor does not report any more.
    reported_errors: u32,
}

/// The lock is never held while the baton is passed.
fn with_table<T>(access: impl FnOnce(&mut Vec<Descriptor>) -> T) -> T {
    static TABLE: Mutex<Vec<Descriptor>> = Mutex::new(Vec::new());
    access(&mut TABLE.lock().unwrap_or_else(PoisonError::into_inner))
}

fn get(fd: i32) -> Descriptor {
    with_table(|table| table.get(fd as usize).copied().unwrap_or_default())
}

fn set(fd: i32, descriptor: Descriptor) {
    with_table(|table| {
        table.resize(table.len().max(fd as usize + 1), Descriptor::default());
        table[fd as usize] = descriptor;
    });
}

pub(crate) fn socket_of(fd: i32) -> Option<usize> {
    get(fd).socket
}

pub(crate) fn add_socket(socket: usize) -> Outcome {
    // SAFETY: the call uses no memory.
    let fd = unsafe { call(libc::SYS_eventfd2, &[0, libc::EFD_CLOEXEC.into()]) }?;
    set(fd as i32, Descriptor { socket: Some(socket), ..Descriptor::default() });
    Ok(fd)
}

pub(crate) fn reported_errors(fd: i32) -> u32 {
    get(fd).reported_errors
}

pub(crate) fn set_reported_errors(fd: i32, reported_errors: u32) {
    if get(fd).reported_errors != reported_errors {
        set(fd, Descriptor { reported_errors, ..get(fd) });
    }
}

/// Makes a descriptor ready. Returns false if no epoll watches it.
pub(crate) fn notify(fd: i32) -> bool {
    let Some(epoll) = get(fd).epoll else { return false };
    set(fd, Descriptor { was_written: true, ..get(fd) });
    baton::wake(Wait::Epoll(epoll), 1);
    true
}

#[unsafe(no_mangle)]
unsafe extern "C" fn close(fd: i32) -> i32 {
    if let Some(socket) = with_table(|table| mem::take(table.get_mut(fd as usize)?).socket) {
        world(|world| world.network.close(socket, world.scheduler.now));
    }
    to_c(call(libc::SYS_close, &[fd.into()])) as i32
}

/// An instance is identified by the position of its placeholder, which duplicates of the descriptor share.
#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_create1(_flags: i32) -> i32 {
    let fd = libc::memfd_create(c"epoll".as_ptr(), libc::MFD_CLOEXEC);
    libc::lseek(fd, fd.into(), libc::SEEK_SET) as i32
}

unsafe fn instance(fd: i32) -> i32 {
    libc::lseek(fd, 0, libc::SEEK_CUR) as i32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_ctl(epoll: i32, operation: i32, fd: i32, event: *const epoll_event) -> i32 {
    let epoll = (operation != libc::EPOLL_CTL_DEL).then(|| instance(epoll));
    set(fd, Descriptor { epoll, token: event.as_ref().map_or(0, |event| event.u64), ..get(fd) });
    if let Some(socket) = socket_of(fd) {
        world(|world| {
            world.network.sockets[socket].epoll = epoll;
            world.network.notify(socket, &mut world.scheduler);
        });
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(epoll: i32, events: *mut epoll_event, capacity: i32, timeout_ms: i32) -> i32 {
    let epoll = instance(epoll);
    // Even a poll takes time, or a task that yields in a loop would stop the clock.
    let due = if timeout_ms < 0 { NEVER } else { baton::now() + MICROSECOND.max(i64::from(timeout_ms) * MILLISECOND) };
    loop {
        raise_pending_sigterm();
        let count = take_events(epoll, events, capacity as usize);
        if count > 0 || baton::now() >= due {
            return count as i32;
        }
        baton::block(Wait::Epoll(epoll), due);
    }
}

unsafe fn take_events(epoll: i32, into: *mut epoll_event, capacity: usize) -> usize {
    let mut count = 0;
    with_table(|table| {
        world(|world| {
            let ready = table.iter_mut().filter(|it| it.epoll == Some(epoll)).filter_map(|it| {
                let events = match it.socket {
                    Some(socket) => mem::take(&mut world.network.sockets[socket].has_event)
                        .then(|| world.network.readiness(socket))?,
                    None => mem::take(&mut it.was_written).then_some(libc::EPOLLIN as u32)?,
                };
                (events != 0).then_some(epoll_event { events, u64: it.token })
            });
            for event in ready.take(capacity) {
                into.add(count).write(event);
                count += 1;
            }
        });
    });
    count
}

/// The signal waits for a handler, because its default action would end the process with the baton.
unsafe fn raise_pending_sigterm() {
    let process = baton::process();
    if !world(|world| world.scheduler.processes[process].has_pending_sigterm) {
        return;
    }
    let mut action: libc::sigaction = mem::zeroed();
    libc::sigaction(libc::SIGTERM, ptr::null(), &raw mut action);
    if action.sa_sigaction != libc::SIG_DFL {
        world(|world| world.scheduler.processes[process].has_pending_sigterm = false);
        libc::raise(libc::SIGTERM);
        // The handler has written to the other end of one of them.
        for fd in 0..with_table(|table| table.len()) {
            notify(fd as i32);
        }
    }
}
