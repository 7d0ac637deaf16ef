//! A node's calls on files. Each waits for its disk, may fail by that disk's condition, runs on the real file, and is recorded.

use std::ffi::{CStr, CString};
use std::mem;

use jackdaw_simulation::disks::{Change, Condition, Disks, Inode, MOUNT_PREFIX};
use jackdaw_simulation::scheduler::{Event, MICROSECOND, MILLISECOND, NEVER, SECOND, Wait};
use jackdaw_simulation::{SHARED, world};
use rand::RngExt;

use crate::kernel::{Errno, Outcome, call};
use crate::{baton, descriptors, threads};

const BLOCK_BYTES: usize = 4_096;
const DISK_BLOCKS: u64 = 1 << 24;
/// The latency is log-normal. The spread is the standard deviation of its logarithm.
const MEDIAN_LATENCY: i64 = 1_500 * MICROSECOND;
const LATENCY_SPREAD: f64 = 0.7;

/// A real path, relative to a directory's descriptor.
#[derive(Clone, Copy)]
pub(crate) struct Name<'a> {
    dir: i64,
    path: &'a CStr,
}

impl<'a> Name<'a> {
    /// Does not allocate, because `malloc` itself opens files.
    pub(crate) unsafe fn new(dir: i64, path: i64) -> Result<Name<'a>, Errno> {
        if path == 0 {
            return Err(libc::EFAULT);
        }
        let path = CStr::from_ptr(path as *const _);
        let is_in = |prefix: &str| path.to_bytes().starts_with(prefix.as_bytes());
        // These show the real machine's load, memory and cores.
        if is_in("/sys/") || (is_in("/proc/") && !is_in("/proc/sys/")) {
            return Err(libc::ENOENT);
        }
        Ok(Name { dir, path: if is_in(MOUNT_PREFIX) { &path[1..] } else { path } })
    }

    pub(crate) fn of_descriptor(fd: i64) -> Name<'a> {
        Name { dir: fd, path: c"" }
    }

    pub(crate) unsafe fn call(self, number: i64, [a, b, c]: [i64; 3]) -> Outcome {
        call(number, &[self.dir, self.path.as_ptr() as i64, a, b, c])
    }

    unsafe fn real_stat(self) -> Result<libc::stat, Errno> {
        let mut stat: libc::stat = mem::zeroed();
        self.call(libc::SYS_newfstatat, [&raw mut stat as i64, libc::AT_EMPTY_PATH.into(), 0])?;
        Ok(stat)
    }

    /// What is on no simulated disk is read-only.
    unsafe fn inode(self) -> Result<usize, Errno> {
        let stat = self.real_stat()?;
        world(|world| world.disks.find(stat.st_dev, stat.st_ino)).ok_or(libc::EROFS)
    }

    /// The inode of its directory, and its last component.
    unsafe fn split(self) -> Result<(usize, &'a [u8]), Errno> {
        let bytes = self.path.to_bytes();
        let (parent, last) = bytes.split_at(bytes.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1));
        Ok((Name { dir: self.dir, path: &CString::from_vec_unchecked(parent.to_vec()) }.inode()?, last))
    }
}

fn sleep_up_to(limit: i64) {
    baton::sleep(world(|world| world.scheduler.random.random_range(100 * MICROSECOND..limit)));
}

fn await_disk(inode: usize) -> Condition {
    let condition = || world(|world| world.disks.condition(inode));
    if condition() == Condition::Slow {
        sleep_up_to(100 * MILLISECOND);
    }
    while condition() == Condition::Hung {
        baton::block(Wait::HungDisk, NEVER);
    }
    condition()
}

pub(crate) unsafe fn await_read(fd: i64) {
    if let Ok(inode) = Name::of_descriptor(fd).inode() {
        await_disk(inode);
    }
}

/// Precedes a change. No other thread runs between this and its record.
fn admit(inode: usize, event: Event, needs_space: bool) -> Result<Condition, Errno> {
    baton::announce(event);
    match await_disk(inode) {
        Condition::Failed => Err(libc::EIO),
        Condition::Full if needs_space => Err(libc::ENOSPC),
        condition => Ok(condition),
    }
}

fn record(inode: usize, change: impl FnOnce(&mut Disks) -> Change) {
    world(|world| {
        let change = change(&mut world.disks);
        world.disks.record(inode, change, world.scheduler.wall_clock());
    });
}

pub(crate) unsafe fn write(fd: i64, mut bytes: &[u8], offset: i64) -> Outcome {
    let (file, start) = (Name::of_descriptor(fd), offset as usize);
    let inode = file.inode()?;
    if admit(inode, Event::Write, false)? == Condition::Full {
        let allocated = (file.real_stat()?.st_size as usize).max(world(|world| world.disks.inodes[inode].reserved));
        match allocated.next_multiple_of(BLOCK_BYTES).saturating_sub(start) {
            0 => return Err(libc::ENOSPC),
            space => bytes = &bytes[..bytes.len().min(space)],
        }
    }
    let written = call(libc::SYS_pwrite64, &[fd, bytes.as_ptr() as i64, bytes.len() as i64, offset])?;
    world(|world| world.scheduler.trace_bytes(bytes));
    world(|world| world.disks.inodes[inode].add_dirty(start..start + written as usize));
    record(inode, |disks| Change::Write { offset: start, bytes: disks.store(&bytes[..written as usize]) });
    Ok(written)
}

/// `None` if the file is on no simulated disk.
pub(crate) unsafe fn write_at_position(fd: i64, bytes: &[u8]) -> Option<Outcome> {
    Name::of_descriptor(fd).inode().ok()?;
    let appends = libc::fcntl(fd as i32, libc::F_GETFL) & libc::O_APPEND != 0;
    let offset = libc::lseek(fd as i32, 0, if appends { libc::SEEK_END } else { libc::SEEK_CUR });
    Some(write(fd, bytes, offset).inspect(|written| {
        libc::lseek(fd as i32, offset + written, libc::SEEK_SET);
    }))
}

pub(crate) unsafe fn resize(fd: i64, len: i64) -> Outcome {
    let inode = Name::of_descriptor(fd).inode()?;
    admit(inode, Event::Write, false)?;
    call(libc::SYS_ftruncate, &[fd, len])?;
    world(|world| world.disks.inodes[inode].reserved = 0);
    world(|world| world.disks.inodes[inode].take_dirty(&(len as usize..usize::MAX)));
    record(inode, |_| Change::Resize { len: len as usize });
    Ok(0)
}

pub(crate) unsafe fn reserve(fd: i64, end: usize) -> Outcome {
    let inode = Name::of_descriptor(fd).inode()?;
    let reserved = world(|world| world.disks.inodes[inode].reserved);
    admit(inode, Event::Write, end > reserved)?;
    world(|world| world.disks.inodes[inode].reserved = reserved.max(end));
    Ok(0)
}

/// Covers the changes before its start, except the last appends from the position `end` on, and takes effect at its end.
pub(crate) unsafe fn sync(fd: i64, is_of_disk: bool, end: usize) -> Outcome {
    let Ok(inode) = Name::of_descriptor(fd).inode() else { return Ok(0) };
    let covered = world(|world| world.disks.changes_before_appends(inode, end));
    world(|world| world.disks.start_sync(inode, is_of_disk, end, world.scheduler.now));
    await_queue(world(|world| world.disks.queue(inode).busy_until));
    admit(inode, Event::Sync, false)?;
    if !is_of_disk {
        take_error(fd, inode)?;
    } else if world(|world| world.disks.disks[world.disks.inodes[inode].disk].has_lost_writes) {
        return Err(libc::EIO);
    }
    world(|world| world.disks.end_sync(inode, is_of_disk, covered));
    Ok(0)
}

/// `sync_file_range`, which makes nothing durable. A `len` of 0 reaches to the end of the file.
pub(crate) unsafe fn write_back(fd: i64, start: usize, len: usize, flags: u32) -> Outcome {
    let Ok(inode) = Name::of_descriptor(fd).inode() else { return Ok(0) };
    let range = start..if len == 0 { usize::MAX } else { start + len };
    if flags & libc::SYNC_FILE_RANGE_WRITE != 0 {
        world(|world| world.disks.start_writeback(inode, range.clone(), world.scheduler.now));
    }
    if flags & (libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WAIT_AFTER) != 0 {
        await_queue(world(|world| world.disks.queue(inode).end_of(inode, &range, world.scheduler.now)));
        admit(inode, Event::Sync, false)?;
        take_error(fd, inode)?;
    }
    Ok(0)
}

/// Waits until `end`, and then for the disk's latency, which varies like that of the benchmarks' disk `uneven`.
fn await_queue(end: i64) {
    if end > baton::now() {
        baton::block(Wait::Nothing, end);
    }
    let [radius, angle]: [f64; 2] = world(|world| world.scheduler.random.random());
    let normal = (-2.0 * (1.0 - radius).ln()).sqrt() * (std::f64::consts::TAU * angle).cos();
    baton::sleep((MEDIAN_LATENCY as f64 * (LATENCY_SPREAD * normal).exp()) as i64);
}

/// Reports a writeback error of the file once to each descriptor.
fn take_error(fd: i64, inode: usize) -> Result<(), Errno> {
    let mut reported = descriptors::reported_errors(fd as i32);
    if world(|world| world.disks.inodes[inode].take_error(&mut reported)) {
        descriptors::set_reported_errors(fd as i32, reported);
        return Err(libc::EIO);
    }
    Ok(())
}

pub(crate) unsafe fn open(name: Name<'_>, flags: i32, mode: i64) -> Outcome {
    assert_eq!(flags & libc::O_DSYNC, 0, "synchronous writes are not simulated");
    let open_really = || name.call(libc::SYS_openat, [(flags & !libc::O_TRUNC).into(), mode, 0]);
    let is_new = flags & libc::O_CREAT != 0 && name.real_stat().is_err();
    let fd = if is_new { create(name, false, open_really) } else { open_really() }?;
    // Otherwise all counts of errors are 0. `malloc` opens files too, perhaps while the world is in use.
    if SHARED.try_with(|world| world.disks.disks.iter().any(|disk| disk.has_lost_writes)) == Some(true)
        && let Ok(inode) = Name::of_descriptor(fd).inode()
    {
        descriptors::set_reported_errors(fd as i32, world(|world| world.disks.inodes[inode].reported_errors()));
    }
    if flags & libc::O_TRUNC != 0 && !is_new {
        resize(fd, 0).or_else(|errno| call(libc::SYS_close, &[fd]).and(Err(errno)))?;
    }
    Ok(fd)
}

pub(crate) unsafe fn create_dir(name: Name<'_>, mode: i64) -> Outcome {
    if name.real_stat().is_ok() {
        return Err(libc::EEXIST);
    }
    create(name, true, || name.call(libc::SYS_mkdirat, [mode, 0, 0]))
}

unsafe fn create(name: Name<'_>, is_dir: bool, create_really: impl FnOnce() -> Outcome) -> Outcome {
    // An empty file needs no block.
    admit(name.split()?.0, Event::Write, is_dir)?;
    let ((parent, last), is_new) = (name.split()?, name.real_stat().is_err());
    let result = create_really()?;
    if is_new {
        let (real, now) = (name.real_stat()?.st_ino, world(|world| world.scheduler.wall_clock()));
        record(parent, |disks| {
            let inode = disks.add_inode(disks.inodes[parent].disk, is_dir, now);
            disks.bind(real, inode);
            Change::Link { name: disks.store(last), inode }
        });
    }
    Ok(result)
}

pub(crate) unsafe fn link(from: Name<'_>, to: Name<'_>) -> Outcome {
    admit(to.split()?.0, Event::Write, false)?;
    let (inode, (parent, last)) = (from.inode()?, to.split()?);
    if world(|world| world.disks.inodes[inode].disk != world.disks.inodes[parent].disk) {
        return Err(libc::EXDEV);
    }
    from.call(libc::SYS_linkat, [to.dir, to.path.as_ptr() as i64, 0])?;
    record(parent, |disks| Change::Link { name: disks.store(last), inode });
    Ok(0)
}

pub(crate) unsafe fn rename(from: Name<'_>, to: Name<'_>) -> Outcome {
    admit(from.split()?.0, Event::Rename, false)?;
    let ((parent, old), (new_parent, new)) = (from.split()?, to.split()?);
    assert_eq!(parent, new_parent, "a rename between directories is not atomic on every disk");
    from.call(libc::SYS_renameat, [to.dir, to.path.as_ptr() as i64, 0])?;
    record(parent, |disks| Change::Rename { from: disks.store(old), to: disks.store(new) });
    Ok(0)
}

pub(crate) unsafe fn unlink(name: Name<'_>, flags: i64) -> Outcome {
    admit(name.inode()?, Event::Write, false)?;
    let (parent, last) = name.split()?;
    name.call(libc::SYS_unlinkat, [flags, 0, 0])?;
    record(parent, |disks| Change::Unlink { name: disks.store(last) });
    Ok(0)
}

pub(crate) unsafe fn set_modified(fd: i64, time: &libc::timespec) -> Outcome {
    let inode = Name::of_descriptor(fd).inode()?;
    world(|world| {
        let inode = &mut world.disks.inodes[inode];
        (inode.modified, inode.changed) = (threads::nanoseconds(time), world.scheduler.wall_clock());
    });
    Ok(0)
}

fn simulated(device: u64, real: u64) -> Option<(u64, Inode)> {
    world(|world| world.disks.find(device, real).map(|inode| (inode as u64, world.disks.inodes[inode])))
}

pub(crate) unsafe fn stat(name: Name<'_>, stat: *mut libc::stat, flags: i64) -> Outcome {
    name.call(libc::SYS_newfstatat, [stat as i64, flags, 0])?;
    let stat = &mut *stat;
    if let Some((number, inode)) = simulated(stat.st_dev, stat.st_ino) {
        (stat.st_dev, stat.st_ino) = (libc::makedev(0, inode.disk as u32), number);
        (stat.st_mtime, stat.st_mtime_nsec) = (inode.modified / SECOND, inode.modified % SECOND);
        (stat.st_ctime, stat.st_ctime_nsec) = (inode.changed / SECOND, inode.changed % SECOND);
    }
    Ok(0)
}

pub(crate) unsafe fn statx(name: Name<'_>, flags: i64, stat: *mut libc::statx) -> Outcome {
    name.call(libc::SYS_statx, [flags, libc::STATX_BASIC_STATS.into(), stat as i64])?;
    let stat = &mut *stat;
    if let Some((number, inode)) = simulated(libc::makedev(stat.stx_dev_major, stat.stx_dev_minor), stat.stx_ino) {
        (stat.stx_dev_major, stat.stx_dev_minor, stat.stx_ino) = (0, inode.disk as u32, number);
        stat.stx_mask |= libc::STATX_BTIME;
        let fields = [&mut stat.stx_btime, &mut stat.stx_mtime, &mut stat.stx_ctime];
        for (field, time) in fields.into_iter().zip([inode.created, inode.modified, inode.changed]) {
            (field.tv_sec, field.tv_nsec) = (time / SECOND, (time % SECOND) as u32);
        }
    }
    Ok(0)
}

pub(crate) unsafe fn statfs(fd: i64, stat: *mut libc::statfs) -> Outcome {
    let inode = Name::of_descriptor(fd).inode()?;
    let free = if world(|world| world.disks.condition(inode)) == Condition::Full { 0 } else { DISK_BLOCKS / 2 };
    stat.write_bytes(0, 1);
    let stat = &mut *stat;
    (stat.f_type, stat.f_bsize, stat.f_frsize) = (libc::EXT4_SUPER_MAGIC, BLOCK_BYTES as i64, BLOCK_BYTES as i64);
    (stat.f_blocks, stat.f_bfree, stat.f_bavail) = (DISK_BLOCKS, free, free);
    Ok(0)
}
