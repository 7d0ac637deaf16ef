//! The disks: their condition, the simulated metadata of their files, and a log of all changes.
//!
//! The files are real, so that they can be mapped, and stand for the page cache. The harness derives from the log what a power
//! failure leaves of them. All types are valid as zeros.

mod queue;

use std::ops::Range;

use crate::scheduler::PROCESSES;
pub use queue::Queue;

/// Nodes see the disks under paths that begin with this. Without the slash, those are relative to the run's directory.
pub const MOUNT_PREFIX: &str = "/disk-";
pub const DISKS_PER_NODE: usize = 3;
/// The bytes per second of a disk without a limit.
const FULL_BANDWIDTH: i64 = 50_000_000;
const INODES: usize = 1 << 17;
const CHANGES: usize = 1 << 21;
const STORED_BYTES: usize = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Condition {
    Healthy,
    Slow,
    Hung,
    /// Only allocated blocks can be written.
    Full,
    /// Writes and syncs fail, and reads succeed.
    Failed,
    /// Only the writeback that `sync_file_range` starts fails. Its pages stay in the cache, as if they were written.
    FailingWriteback,
}

pub struct Disk {
    pub condition: Condition,
    /// `syncfs` has made its changes before this index durable.
    pub synced: usize,
    /// A writeback has failed since it was mounted.
    pub has_lost_writes: bool,
    pub queue: Queue,
}

/// A file or a directory. Its index is the inode number that nodes see. Times are of the wall clock.
#[derive(Clone, Copy, Default)]
pub struct Inode {
    pub disk: usize,
    pub is_dir: bool,
    pub created: i64,
    pub modified: i64,
    pub changed: i64,
    /// The length that `fallocate` has reserved.
    pub reserved: usize,
    /// Its changes before this index are durable.
    pub synced: usize,
    /// The bytes that its next sync has to write, and the start and the end of a range that contains them.
    dirty_bytes: usize,
    dirty: (usize, usize),
    /// The number of its failed writebacks, and how many of them any descriptor has reported.
    errors: u32,
    reported_errors: u32,
}

impl Inode {
    pub fn add_dirty(&mut self, range: Range<usize>) {
        let (start, end) = if self.dirty_bytes == 0 { (range.start, range.end) } else { self.dirty };
        self.dirty = (start.min(range.start), end.max(range.end));
        self.dirty_bytes = (self.dirty_bytes + range.len()).min(self.dirty.1 - self.dirty.0);
    }

    /// Marks a range as clean, and returns its dirty bytes.
    pub fn take_dirty(&mut self, range: &Range<usize>) -> usize {
        let (start, end) = self.dirty;
        let taken = range.start.max(start)..range.end.min(end);
        let bytes = taken.len().min(self.dirty_bytes);
        self.dirty_bytes -= bytes;
        if bytes > 0 && taken.start == start {
            self.dirty.0 = taken.end;
        } else if bytes > 0 && taken.end == end {
            self.dirty.1 = taken.start;
        }
        bytes
    }

    /// The errors that a new descriptor does not report. As in Linux, it does report one that no other descriptor has.
    pub fn reported_errors(&self) -> u32 {
        self.reported_errors
    }

    /// Whether there is an error for a descriptor that has `reported` so many. It reports each only once.
    pub fn take_error(&mut self, reported: &mut u32) -> bool {
        self.reported_errors = self.errors;
        std::mem::replace(reported, self.errors) < self.errors
    }
}

/// Bytes that [`Disks::store`] has copied.
#[derive(Clone, Copy)]
pub struct Stored {
    start: usize,
    end: usize,
}

#[derive(Clone, Copy)]
#[repr(u8)]
pub enum Change {
    Write { offset: usize, bytes: Stored },
    Resize { len: usize },
    Link { name: Stored, inode: usize },
    Unlink { name: Stored },
    Rename { from: Stored, to: Stored },
}

pub struct Disks {
    pub disks: [Disk; PROCESSES * DISKS_PER_NODE],
    pub inodes: [Inode; INODES],
    /// The device of the real files.
    pub real_device: u64,
    /// The bytes per second of every disk; 0 for their full bandwidth.
    pub bandwidth: i64,
    last_inode: usize,
    /// A hash table from real inode numbers, none of which is 0, to ours.
    numbers: [(u64, usize); INODES],
    changes: [(usize, Change); CHANGES],
    change_count: usize,
    bytes: [u8; STORED_BYTES],
    byte_count: usize,
}

impl Disks {
    pub fn add_inode(&mut self, disk: usize, is_dir: bool, now: i64) -> usize {
        self.last_inode += 1;
        self.inodes[self.last_inode] =
            Inode { disk, is_dir, created: now, modified: now, changed: now, ..Inode::default() };
        self.last_inode
    }

    /// Makes a real file stand for `inode`.
    pub fn bind(&mut self, real: u64, inode: usize) {
        self.numbers[self.slot(real)] = (real, inode);
    }

    pub fn find(&self, device: u64, real: u64) -> Option<usize> {
        let (found, inode) = self.numbers[self.slot(real)];
        (device == self.real_device && found == real).then_some(inode)
    }

    fn slot(&self, real: u64) -> usize {
        let mut slots = (0..INODES).map(|step| (real as usize + step) % INODES);
        slots.find(|slot| [0, real].contains(&self.numbers[*slot].0)).expect("a run creates at most INODES files")
    }

    pub fn condition(&self, inode: usize) -> Condition {
        self.disks[self.inodes[inode].disk].condition
    }

    pub fn queue(&self, inode: usize) -> &Queue {
        &self.disks[self.inodes[inode].disk].queue
    }

    fn current_bandwidth(&self) -> i64 {
        if self.bandwidth > 0 { self.bandwidth } else { FULL_BANDWIDTH }
    }

    /// Queues the dirty bytes in a range of a file, and returns whether there were any.
    fn write_back(&mut self, inode: usize, range: Range<usize>, now: i64) -> bool {
        let (bytes, bandwidth) = (self.inodes[inode].take_dirty(&range), self.current_bandwidth());
        if bytes > 0 {
            self.disks[self.inodes[inode].disk].queue.push(inode, range, bytes, bandwidth, now);
        }
        bytes > 0
    }

    /// Starts the writeback of a range, which makes nothing durable.
    pub fn start_writeback(&mut self, inode: usize, range: Range<usize>, now: i64) {
        if self.write_back(inode, range, now) && self.condition(inode) == Condition::FailingWriteback {
            self.inodes[inode].errors += 1;
            self.disks[self.inodes[inode].disk].has_lost_writes = true;
        }
    }

    /// The number of all changes so far, without those from this inode's last appends at or after the position `end` on.
    pub fn changes_before_appends(&self, inode: usize, end: usize) -> usize {
        let unsynced = self.changes().iter().enumerate().skip(self.inodes[inode].synced);
        let own = unsynced.rev().filter(|(_, (changed, _))| *changed == inode);
        let appends =
            own.take_while(|(_, (_, change))| matches!(change, Change::Write { offset, .. } if *offset >= end));
        appends.last().map_or(self.change_count, |(index, _)| index)
    }

    /// Begins a sync of this inode up to the position `end`, or of its whole disk. It ends after all writes that the disk has queued by then.
    pub fn start_sync(&mut self, inode: usize, is_of_disk: bool, end: usize, now: i64) {
        if is_of_disk {
            let (disk, bandwidth) = (self.inodes[inode].disk, self.current_bandwidth());
            let bytes = self.inodes_of(disk).map(|it| it.take_dirty(&(0..usize::MAX))).sum();
            self.disks[disk].queue.occupy(bytes, bandwidth, now);
        } else {
            self.write_back(inode, 0..end, now);
        }
    }

    /// Ends a sync that covers so many changes. It makes nothing of a file durable after a failed writeback, even if it succeeds.
    pub fn end_sync(&mut self, inode: usize, is_of_disk: bool, covered: usize) {
        let inode = &mut self.inodes[inode];
        if is_of_disk {
            self.disks[inode.disk].synced = covered.max(self.disks[inode.disk].synced);
        } else if inode.errors == 0 {
            inode.synced = covered.max(inode.synced);
        }
    }

    /// Drops a disk's queue, dirty pages and errors, as a power failure does.
    pub fn clear_cache(&mut self, disk: usize) {
        self.inodes_of(disk).for_each(|it| (it.dirty_bytes, it.errors, it.reported_errors) = (0, 0, 0));
        self.disks[disk].queue.clear();
        self.disks[disk].has_lost_writes = false;
    }

    fn inodes_of(&mut self, disk: usize) -> impl Iterator<Item = &mut Inode> {
        self.inodes[1..=self.last_inode].iter_mut().filter(move |it| it.disk == disk)
    }

    pub fn store(&mut self, bytes: &[u8]) -> Stored {
        let (start, end) = (self.byte_count, self.byte_count + bytes.len());
        self.bytes[start..end].copy_from_slice(bytes);
        self.byte_count = end;
        Stored { start, end }
    }

    pub fn load(&self, stored: Stored) -> &[u8] {
        &self.bytes[stored.start..stored.end]
    }

    pub fn record(&mut self, inode: usize, change: Change, now: i64) {
        (self.inodes[inode].modified, self.inodes[inode].changed) = (now, now);
        self.changes[self.change_count] = (inode, change);
        self.change_count += 1;
    }

    /// All changes in their order, each with its inode.
    pub fn changes(&self) -> &[(usize, Change)] {
        &self.changes[..self.change_count]
    }

    pub fn is_durable(&self, change: usize) -> bool {
        let inode = &self.inodes[self.changes[change].0];
        change < inode.synced.max(self.disks[inode.disk].synced)
    }
}
