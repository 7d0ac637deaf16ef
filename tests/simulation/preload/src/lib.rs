//! Preloaded into each process of a simulation, this library replaces the kernel's scheduler, clocks, entropy and network, and
//! observes its file system. It needs Linux on x86-64 with a dynamically linked glibc, and is never shipped.
//!
//! - `baton` blocks and resumes threads, and `kernel` makes the real system calls.
//! - `threads`, `descriptors` and `sockets` replace functions of libc.
//! - `trap` catches the system calls on files, which rustix and libc itself make directly, and `files` performs them.
//!
//! # Safety
//!
//! Each exported function has the contract of the C function that it replaces, and each trapped call that of its system call.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![expect(unsafe_code, reason = "it replaces functions of libc")]
#![allow(unsafe_op_in_unsafe_fn, reason = "these functions only use their arguments as their C contracts allow")]

mod baton;
mod descriptors;
mod files;
mod kernel;
mod sockets;
mod threads;
mod trap;

use jackdaw_simulation::scheduler::{Exiting, HARNESS};
use jackdaw_simulation::{THREAD_VARIABLE, world};

#[used]
#[unsafe(link_section = ".init_array")]
static START: unsafe extern "C" fn() = start_process;
#[used]
#[unsafe(link_section = ".fini_array")]
static END: extern "C" fn() = end_process;

unsafe extern "C" fn start_process() {
    let thread = std::env::var(THREAD_VARIABLE).ok().and_then(|index| index.parse().ok());
    libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
    baton::join(thread.expect("the harness names the first thread"));
    // The harness uses the real files, and its children would inherit the filter before they have a handler.
    if baton::process() != HARNESS {
        trap::install();
    }
}

extern "C" fn end_process() {
    let process = baton::process();
    if process != HARNESS {
        world(|world| {
            world.network.end_process(process, world.scheduler.now);
            world.scheduler.end_process(process);
        });
        baton::leave(Exiting::Process { pid: std::process::id() });
    }
}
