//! The state of a simulation, in memory that all of its processes share.
//!
//! One thread of all those processes runs at a time: it has the *baton*. `tests/simulation/preload/src/` turns its system calls into
//! changes of this state, and `tests/simulation/src/simulate/` injects the faults. [`scheduler`], [`network`] and [`disks`] are pure.

#![allow(clippy::disallowed_methods, reason = "the shared memory is a file")]
#![expect(unsafe_code, reason = "memory is shared between processes")]

pub mod disks;
pub mod network;
pub mod scheduler;

use std::cell::UnsafeCell;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::ptr::{self, NonNull};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::{io, ops};

use disks::Disks;
use network::{Buffers, Network};
use scheduler::{Scheduler, THREADS};

/// The file of the shared memory, in the run's directory.
pub const WORLD_FILE: &str = "world";
/// The environment variable with the index of a new process's first thread.
pub const THREAD_VARIABLE: &str = "SIMULATED_THREAD";

/// It has no pointers. `buffers` and `disks` are large, and begin as zeros.
pub struct World {
    pub scheduler: Scheduler,
    pub network: Network,
    pub buffers: Buffers,
    pub disks: Disks,
}

impl World {
    /// Advances the time until a thread is due, and returns that thread.
    pub fn next_thread(&mut self) -> usize {
        loop {
            let (due, thread) = self.scheduler.earliest();
            if !self.network.deliver_before(due, &mut self.scheduler) {
                self.scheduler.run(thread, due);
                return thread;
            }
        }
    }
}

pub struct Shared {
    world: UnsafeCell<World>,
    is_borrowed: AtomicBool,
    /// A futex for each thread, which is 1 when it gets the baton.
    pub batons: [AtomicU32; THREADS],
    /// How often the baton was passed, for the watchdog.
    pub passes: AtomicU64,
}

impl Shared {
    /// # Panics
    /// If the world is in use: a thread runs without the baton, or has passed it within `access`.
    pub fn with<T>(&self, access: impl FnOnce(&mut World) -> T) -> T {
        self.try_with(access).expect("only the thread with the baton uses the world")
    }

    pub fn try_with<T>(&self, access: impl FnOnce(&mut World) -> T) -> Option<T> {
        if self.is_borrowed.swap(true, Ordering::Acquire) {
            return None;
        }
        // SAFETY: the flag excludes every other reference, also in other processes.
        let result = access(unsafe { &mut *self.world.get() });
        self.is_borrowed.store(false, Ordering::Release);
        Some(result)
    }
}

/// A map of the shared memory.
pub struct Mapping(NonNull<Shared>);

// SAFETY: `Shared` has only atomics, and a world that they guard.
unsafe impl Send for Mapping {}
// SAFETY: as for `Send`.
unsafe impl Sync for Mapping {}

impl Mapping {
    /// Creates the world of a run in `dir`. Thread 0 of the harness has the baton.
    pub fn create(dir: &Path, seed: u64) -> io::Result<Mapping> {
        let file = File::create_new(dir.join(WORLD_FILE))?;
        file.set_len(size_of::<Shared>() as u64)?;
        let mapping = Mapping::of(&file)?;
        // SAFETY: no other process has the new file, and zeros are valid for all other fields.
        unsafe {
            let world = UnsafeCell::raw_get(&raw const (*mapping.0.as_ptr()).world);
            (&raw mut (*world).scheduler).write(Scheduler::new(seed));
            (&raw mut (*world).network).write(Network::new(seed));
        }
        let device = file.metadata()?.dev();
        mapping.with(|world| world.disks.real_device = device);
        mapping.batons[0].store(1, Ordering::Release);
        Ok(mapping)
    }

    fn of(file: &File) -> io::Result<Mapping> {
        assert_eq!(file.metadata()?.len(), size_of::<Shared>() as u64, "the library and the harness are one build");
        let (size, access) = (size_of::<Shared>(), libc::PROT_READ | libc::PROT_WRITE);
        // SAFETY: the kernel chooses an unused address.
        let start = unsafe { libc::mmap(ptr::null_mut(), size, access, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        NonNull::new(start.cast())
            .filter(|_| start != libc::MAP_FAILED)
            .map(Mapping)
            .ok_or_else(io::Error::last_os_error)
    }
}

impl ops::Deref for Mapping {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        // SAFETY: `create` has initialized the memory, which stays mapped until the drop.
        unsafe { self.0.as_ref() }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: no reference outlives `self`.
        unsafe { libc::munmap(self.0.as_ptr().cast(), size_of::<Shared>()) };
    }
}

/// The memory of the simulation that this process is part of.
pub static SHARED: LazyLock<Mapping> = LazyLock::new(|| {
    let file = File::options().read(true).write(true).open(WORLD_FILE);
    file.and_then(|file| Mapping::of(&file)).expect("a simulated process runs in the directory of its world")
});

/// [`Shared::with`] for that simulation.
pub fn world<T>(access: impl FnOnce(&mut World) -> T) -> T {
    SHARED.with(access)
}
