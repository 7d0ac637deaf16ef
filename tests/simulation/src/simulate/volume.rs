//! What a power failure leaves of a disk, by the rules of the storage tests' faulty disk.
//!
//! A sync makes a file's bytes and length durable, or a directory's names. Of the other changes, the disk keeps those of names up to
//! one moment, as a journal does, any sectors of a file, and any length between the old one and the new one.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use jackdaw_simulation::disks::{Change, Disks};
use jackdaw_simulation::world;
use rand::RngExt;
use rand::rngs::StdRng;

#[derive(Clone, Default)]
struct Content {
    bytes: Vec<u8>,
    names: BTreeMap<Vec<u8>, usize>,
}

impl Content {
    fn apply(&mut self, change: Change, disks: &Disks) {
        match change {
            Change::Write { offset, bytes } => {
                let bytes = disks.load(bytes);
                self.bytes.resize(self.bytes.len().max(offset + bytes.len()), 0);
                self.bytes[offset..][..bytes.len()].copy_from_slice(bytes);
            }
            Change::Resize { len } => self.bytes.resize(len, 0),
            Change::Link { name, inode } => drop(self.names.insert(disks.load(name).to_vec(), inode)),
            Change::Unlink { name } => drop(self.names.remove(disks.load(name))),
            Change::Rename { from, to } => {
                let moved = self.names.remove(disks.load(from));
                self.names.extend(moved.map(|inode| (disks.load(to).to_vec(), inode)));
            }
        }
    }

    /// Takes a part of the `cached` bytes.
    fn tear(&mut self, cached: &[u8], random: &mut StdRng) {
        let (old, new) = (self.bytes.len(), cached.len());
        self.bytes.resize([old, new, random.random_range(old.min(new)..=old.max(new))][random.random_range(0..3)], 0);
        let (sector, share) =
            ([512, 4_096][random.random_range(0..2)], [0.0, 0.5, 0.95, 1.0][random.random_range(0..4)]);
        let sectors = self.bytes.chunks_mut(sector).zip(cached.chunks(sector));
        for (stored, cached) in sectors.filter(|_| random.random_bool(share)) {
            let len = stored.len().min(cached.len());
            stored[..len].copy_from_slice(&cached[..len]);
        }
    }
}

/// A file system, as it was when it was last mounted.
pub(crate) struct Volume {
    disk: usize,
    root: usize,
    inodes: BTreeMap<usize, Content>,
    /// The index of the first change since then.
    mounted_at: usize,
}

impl Volume {
    pub(crate) fn empty(disk: usize) -> Volume {
        let root = world(|world| world.disks.add_inode(disk, true, world.scheduler.wall_clock()));
        Volume { disk, root, inodes: BTreeMap::new(), mounted_at: 0 }
    }

    /// Applies the changes that survive. [`Volume::mount`] must precede the next use.
    pub(crate) fn lose_power(&mut self, disks: &Disks, random: &mut StdRng) {
        let changes = disks.changes().iter().copied().enumerate().skip(self.mounted_at);
        let changes = changes.filter(|(_, (inode, _))| disks.inodes[*inode].disk == self.disk);
        let (durable, unsynced): (Vec<_>, Vec<_>) = changes.partition(|(index, _)| disks.is_durable(*index));
        let (names, bytes): (Vec<_>, Vec<_>) = unsynced.into_iter().partition(|(_, it)| disks.inodes[it.0].is_dir);
        for (_, (inode, change)) in durable.iter().chain(&names[..random.random_range(0..=names.len())]) {
            self.inodes.entry(*inode).or_default().apply(*change, disks);
        }
        let mut cached = BTreeMap::new();
        for (_, (inode, change)) in bytes {
            cached.entry(inode).or_insert_with(|| self.inodes.entry(inode).or_default().clone()).apply(change, disks);
        }
        for (inode, content) in cached {
            self.inodes.entry(inode).or_default().tear(&content.bytes, random);
        }
    }

    /// Empties a directory in the root, and removes it unless it `keeps_dir`.
    pub(crate) fn remove(&mut self, name: &str, keeps_dir: bool) {
        let names = &mut self.inodes.entry(self.root).or_default().names;
        if let Some(dir) = if keeps_dir { names.get(name.as_bytes()).copied() } else { names.remove(name.as_bytes()) } {
            self.inodes.remove(&dir);
        }
    }

    /// Replaces the real files under `path`.
    pub(crate) fn mount(&mut self, path: &Path) -> io::Result<()> {
        if path.exists() {
            fs::remove_dir_all(path)?;
        }
        world(|world| world.disks.clear_cache(self.disk));
        self.mounted_at = world(|world| world.disks.changes().len());
        self.create(self.root, path.to_owned(), &mut BTreeMap::new())
    }

    fn create(&self, inode: usize, path: PathBuf, created: &mut BTreeMap<usize, PathBuf>) -> io::Result<()> {
        if let Some(original) = created.get(&inode) {
            return fs::hard_link(original, path);
        }
        let content = self.inodes.get(&inode);
        if world(|world| world.disks.inodes[inode].is_dir) {
            fs::create_dir(&path)?;
            for (name, child) in content.iter().flat_map(|it| &it.names) {
                self.create(*child, path.join(OsStr::from_bytes(name)), created)?;
            }
        } else {
            fs::write(&path, content.map_or(&[][..], |it| &it.bytes))?;
        }
        let real = path.metadata()?.ino();
        world(|world| world.disks.bind(real, inode));
        created.insert(inode, path);
        Ok(())
    }
}
