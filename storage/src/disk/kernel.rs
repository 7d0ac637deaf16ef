//! What the kernel and a file system guarantee, by their version and type.

use std::fs::File;

/// File systems whose `syncfs` returns the write errors since its last call. Others report them only to `fdatasync` (overlayfs),
/// or do not sync their server (FUSE).
const REPORTING_ERRORS: [u64; 5] = [EXT4, XFS, BTRFS, F2FS, TMPFS];
/// File systems that write preallocated blocks in place. Those that copy on write may accept `fallocate` and still reject the
/// write, and btrfs does not return the unused part.
const WRITING_IN_PLACE: [u64; 3] = [EXT4, XFS, TMPFS];

/// Also ext2 and ext3.
const EXT4: u64 = 0xef53;
const XFS: u64 = 0x5846_5342;
const BTRFS: u64 = 0x9123_683e;
const F2FS: u64 = 0xf2f5_2010;
const TMPFS: u64 = 0x0102_1994;
const OVERLAYFS: u64 = 0x794c_7630;

/// Each segment that is read has two maps: its data, and its index.
const MAPS_A_SEGMENT: usize = 2;
/// Linux's default of `vm.max_map_count`.
const USUAL_MAP_COUNT: usize = 65_530;

/// Whether a sync of the file system that `root` is on reports what could not be written. Linux reports failed data
/// writes since 5.8, but failures of the file system's own log only since 5.17.
pub(super) fn sync_all_tells(root: &File) -> bool {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    reports_errors(&release, magic_of(root))
}

/// Whether a successful `fallocate` there guarantees the space for a later write.
pub(super) fn guarantees_reservations(root: &File) -> bool {
    WRITING_IN_PLACE.contains(&magic_of(root))
}

/// Whether its files may be part of a container's image: see `image`.
pub(super) fn is_overlay(root: &File) -> bool {
    magic_of(root) == OVERLAYFS
}

fn magic_of(root: &File) -> u64 {
    rustix::fs::fstatfs(root).map_or(0, |stat| stat.f_type as u64 & 0xffff_ffff)
}

fn reports_errors(release: &str, file_system: u64) -> bool {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map_while(|number| number.parse::<u32>().ok());
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    version >= (5, 17) && REPORTING_ERRORS.contains(&file_system)
}

/// How many segments each of so many log directories may keep mapped: half of the maps that the system allows a process
/// (`vm.max_map_count`) are for them all, the rest is for memory and threads.
#[must_use]
pub fn map_budget(directories: usize) -> usize {
    let allowed = std::fs::read_to_string("/proc/sys/vm/max_map_count").unwrap_or_default();
    share_of_maps(allowed.trim().parse().unwrap_or(USUAL_MAP_COUNT), directories)
}

fn share_of_maps(allowed: usize, directories: usize) -> usize {
    (allowed / 2 / MAPS_A_SEGMENT / directories.max(1)).max(1)
}

#[cfg(test)]
mod tests;
