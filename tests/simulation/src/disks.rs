//! The disks: their condition, the simulated metadata of their files, and a log of all changes.
//!
//! The files are real, so that they can be mapped, and stand for the page cache. The harness derives from the log what a power
//! failure leaves of them. All types are valid as zeros.

use crate::scheduler::{PROCESSES, SECOND};

/// Nodes see the disks under paths that begin with this. Without the slash, those are relative to the run's directory.
pub const MOUNT_PREFIX: &str = "/disk-";
pub const DISKS_PER_NODE: usize = 3;
/// Concurrent syncs take turns with this many bytes.
const TURN_BYTES: usize = 256 << 10;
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
}

pub struct Disk {
    pub condition: Condition,
    /// `syncfs` has made its changes before this index durable.
    pub synced: usize,
    /// With a limited bandwidth, when it has written what syncs have queued.
    busy_until: i64,
}

/// A file or a directory. Its index is the inode number that nodes see. Times are of the wall clock.
#[derive(Clone, Copy)]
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
    /// The bytes that its next sync has to write.
    pub dirty_bytes: usize,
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
    /// The bytes per second of every disk; 0 if there is no limit.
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
            Inode { disk, is_dir, created: now, modified: now, changed: now, reserved: 0, synced: 0, dirty_bytes: 0 };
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

    /// Begins a sync of this inode, or of its whole disk. Returns the bytes to write.
    pub fn take_dirty_bytes(&mut self, inode: usize, is_of_disk: bool) -> usize {
        let disk = self.inodes[inode].disk;
        let inodes = &mut self.inodes[if is_of_disk { 1..=self.last_inode } else { inode..=inode }];
        inodes.iter_mut().filter(|it| it.disk == disk).map(|it| std::mem::take(&mut it.dirty_bytes)).sum()
    }

    /// Queues the next part of a sync that has these bytes `left`. Returns how long that takes; none if nothing is left to wait for.
    pub fn queue_turn(&mut self, inode: usize, left: &mut usize, now: i64) -> Option<i64> {
        let (bytes, disk) = (TURN_BYTES.min(*left), &mut self.disks[self.inodes[inode].disk]);
        let duration = (bytes as i64 * SECOND).checked_div(self.bandwidth).filter(|_| bytes > 0)?;
        (*left, disk.busy_until) = (*left - bytes, disk.busy_until.max(now) + duration);
        Some(disk.busy_until - now)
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
