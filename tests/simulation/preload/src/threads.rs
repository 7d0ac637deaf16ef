//! Threads, futexes, clocks and entropy.

use std::ffi::c_void;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{mem, ptr, slice};

use jackdaw_simulation::scheduler::{Exiting, MICROSECOND, NEVER, SECOND, Wait};
use jackdaw_simulation::world;
use libc::{pthread_attr_t, pthread_key_t, pthread_t, timespec};
use rand::Rng;

use crate::baton;
use crate::kernel::{Outcome, call, to_c};

/// How long a reading of the clock takes.
const CLOCK_READ: i64 = 200;
/// How often glibc repeats the destructors of a thread's keys.
const DESTRUCTOR_ROUNDS: usize = 4;

type Routine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;
type Create = unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> i32;
type Join = unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> i32;

struct Start {
    routine: Routine,
    argument: *mut c_void,
    thread: usize,
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: *mut c_void,
) -> i32 {
    let create = mem::transmute::<*mut c_void, Create>(libc::dlsym(libc::RTLD_NEXT, c"pthread_create".as_ptr()));
    let process = baton::process();
    let thread = world(|world| world.scheduler.add_thread(process));
    let start = Box::into_raw(Box::new(Start { routine, argument, thread }));
    assert_eq!(create(handle, attributes, start_thread, start.cast()), 0, "cannot create a thread");
    world(|world| world.scheduler.thread(thread).handle = *handle);
    0
}

unsafe extern "C" fn start_thread(start: *mut c_void) -> *mut c_void {
    baton::join((*start.cast::<Start>()).thread);
    let Start { routine, argument, .. } = *Box::from_raw(start.cast());
    end_thread(ptr::null_mut());
    routine(argument)
}

/// Registers itself as a destructor until the last round, so that all others run with the baton.
unsafe extern "C" fn end_thread(round: *mut c_void) {
    static KEY: OnceLock<pthread_key_t> = OnceLock::new();
    let key = KEY.get_or_init(|| {
        let mut key = 0;
        libc::pthread_key_create(&raw mut key, Some(end_thread));
        key
    });
    if round.addr() < DESTRUCTOR_ROUNDS {
        libc::pthread_setspecific(*key, ptr::without_provenance(round.addr() + 1));
    } else {
        world(|world| world.scheduler.end_running_thread());
        baton::leave(Exiting::Thread { pid: std::process::id(), tid: libc::gettid().into() });
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, value: *mut *mut c_void) -> i32 {
    let process = baton::process();
    if world(|world| world.scheduler.has_thread(process, handle)) {
        baton::block(Wait::Join(handle), NEVER);
    }
    mem::transmute::<*mut c_void, Join>(libc::dlsym(libc::RTLD_NEXT, c"pthread_join".as_ptr()))(handle, value)
}

/// On x86-64, variadic integers are passed like fixed ones.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(number: i64, a: i64, b: i64, c: i64, d: i64, e: i64, f: i64) -> i64 {
    match number {
        libc::SYS_getrandom => getrandom(a as *mut u8, b as usize, c as u32),
        libc::SYS_futex if baton::is_simulated() => {
            to_c(futex(a as *mut u32, b as i32, c as u32, d as *const timespec))
        }
        _ => to_c(call(number, &[a, b, c, d, e, f])),
    }
}

unsafe fn futex(word: *mut u32, operation: i32, value: u32, timeout: *const timespec) -> Outcome {
    baton::preempt();
    let (wait, timeout) = (Wait::Futex(word.addr()), || timeout.as_ref().map_or(NEVER, nanoseconds));
    let due = match operation & !libc::FUTEX_PRIVATE_FLAG {
        libc::FUTEX_WAKE => return Ok(baton::wake(wait, value as usize) as i64),
        libc::FUTEX_WAIT => baton::now().saturating_add(timeout()),
        libc::FUTEX_WAIT_BITSET => timeout(),
        other => panic!("futex operation {other} is not simulated"),
    };
    if AtomicU32::from_ptr(word).load(Ordering::SeqCst) != value {
        return Err(libc::EAGAIN);
    }
    if baton::block(wait, due) { Ok(0) } else { Err(libc::ETIMEDOUT) }
}

pub(crate) fn nanoseconds(time: &timespec) -> i64 {
    time.tv_sec.saturating_mul(SECOND).saturating_add(time.tv_nsec)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: i32, time: *mut timespec) -> i32 {
    baton::preempt();
    world(|world| world.scheduler.now += CLOCK_READ);
    let now = if clock == libc::CLOCK_REALTIME { world(|world| world.scheduler.wall_clock()) } else { baton::now() };
    time.write(timespec { tv_sec: now / SECOND, tv_nsec: now % SECOND });
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(_clock: i32, flags: i32, time: *const timespec, _left: *mut timespec) -> i32 {
    baton::sleep(nanoseconds(&*time) - if flags == libc::TIMER_ABSTIME { baton::now() } else { 0 });
    0
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> i32 {
    baton::sleep(5 * MICROSECOND);
    0
}

/// Each host has two cores.
#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(_pid: i32, size: usize, cores: *mut u8) -> i32 {
    cores.write_bytes(0, size);
    cores.write(0b11);
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(bytes: *mut u8, len: usize, _flags: u32) -> i64 {
    if len > 0 {
        let process = baton::process();
        world(|world| world.scheduler.processes[process].entropy.fill_bytes(slice::from_raw_parts_mut(bytes, len)));
    }
    len as i64
}
