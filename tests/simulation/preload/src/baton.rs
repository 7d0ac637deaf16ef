//! Passes the baton between threads. A thread without it sleeps on a real futex.

use std::cell::Cell;
use std::sync::atomic::Ordering;

use jackdaw_simulation::scheduler::{Event, Exiting, Wait};
use jackdaw_simulation::{SHARED, world};

use crate::kernel::call;

thread_local! {
    /// This thread's index, while it is part of the simulation.
    static THREAD: Cell<Option<usize>> = const { Cell::new(None) };
}

pub(crate) fn is_simulated() -> bool {
    THREAD.get().is_some()
}

pub(crate) fn process() -> usize {
    world(|world| world.scheduler.process())
}

pub(crate) fn now() -> i64 {
    world(|world| world.scheduler.now)
}

/// Waits for the first turn of a new thread.
pub(crate) fn join(thread: usize) {
    receive(thread);
    THREAD.set(Some(thread));
}

/// Passes the baton for good, after the scheduler has removed this thread.
pub(crate) fn leave(exiting: Exiting) {
    THREAD.set(None);
    pass(world(|world| {
        world.scheduler.exiting = Some(exiting);
        world.next_thread()
    }));
}

/// Lets other threads run until `due`, or until this one is woken. Returns whether it was.
pub(crate) fn block(wait: Wait, due: i64) -> bool {
    let index = THREAD.get().expect("only a simulated thread blocks");
    let next = world(|world| {
        let thread = world.scheduler.thread(index);
        (thread.wait, thread.due) = (wait, due);
        world.next_thread()
    });
    if next != index {
        pass(next);
        receive(index);
    }
    world(|world| std::mem::replace(&mut world.scheduler.thread(index).wait, Wait::Nothing) != wait)
}

pub(crate) fn sleep(duration: i64) {
    block(Wait::Nothing, now().saturating_add(duration));
}

pub(crate) fn wake(wait: Wait, limit: usize) -> usize {
    let process = process();
    world(|world| world.scheduler.wake(process, wait, limit))
}

/// A point at which the scheduler may delay this thread.
pub(crate) fn preempt() {
    if let Some(duration) = world(|world| world.scheduler.stall()) {
        sleep(duration);
    }
}

/// Precedes an event, so that a fault can.
pub(crate) fn announce(event: Event) {
    if world(|world| world.scheduler.count(event)) { sleep(0) } else { preempt() }
}

fn pass(thread: usize) {
    SHARED.passes.fetch_add(1, Ordering::Relaxed);
    SHARED.batons[thread].store(1, Ordering::Release);
    futex(thread, libc::FUTEX_WAKE, 1);
}

fn receive(thread: usize) {
    while SHARED.batons[thread].swap(0, Ordering::Acquire) == 0 {
        futex(thread, libc::FUTEX_WAIT, 0);
    }
    // An exiting thread still frees memory, and a process still holds its file locks.
    match world(|world| world.scheduler.exiting.take()) {
        // SAFETY: these calls use no memory, and signal 0 only checks that the thread exists.
        Some(Exiting::Thread { pid, tid }) => unsafe {
            while call(libc::SYS_tgkill, &[pid.into(), tid, 0]).is_ok() {
                let _ = call(libc::SYS_sched_yield, &[]);
            }
        },
        // SAFETY: the descriptor is ours, and `poll` gets one valid entry.
        Some(Exiting::Process { pid }) => unsafe {
            let fd = call(libc::SYS_pidfd_open, &[pid.into()]).expect("the harness has not reaped the process");
            libc::poll(&mut libc::pollfd { fd: fd as i32, events: libc::POLLIN, revents: 0 }, 1, -1);
            let _ = call(libc::SYS_close, &[fd]);
        },
        None => {}
    }
}

/// A wait may fail spuriously, and is then repeated.
fn futex(thread: usize, operation: i32, value: i64) {
    // SAFETY: the word stays mapped.
    let _ = unsafe { call(libc::SYS_futex, &[SHARED.batons[thread].as_ptr() as i64, operation.into(), value]) };
}
