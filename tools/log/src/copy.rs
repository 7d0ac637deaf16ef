//! Copies of files: by reference where the file system can, within the kernel where it can, by hand otherwise.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use crate::files::{FileError, bytes};
use crate::source::{FileToCopy, FoundPartition};

/// Copied between two reports of progress.
const STEP: usize = 32 << 20;
const BUFFER: usize = 1 << 20;

/// Copies `from` to `to`, which must not exist, and reports each number of bytes as they are done; not synced. The copy keeps the
/// modification time, from which retention counts the age of a segment.
pub fn file(from: &Path, to: &Path, done: impl FnMut(u64)) -> io::Result<u64> {
    let source = File::open(from)?;
    let metadata = source.metadata()?;
    let target = File::create_new(to)?;
    let copied = contents(&source, &target, metadata.len(), done)?;
    target.set_modified(metadata.modified()?)?;
    Ok(copied)
}

fn contents(source: &File, target: &File, len: u64, mut done: impl FnMut(u64)) -> io::Result<u64> {
    if rustix::fs::ioctl_ficlone(target, source).is_ok() {
        done(len);
        return Ok(len);
    }
    let mut copied = 0;
    loop {
        match rustix::fs::copy_file_range(source, None, target, None, STEP) {
            Ok(0) => return Ok(copied),
            Ok(n) => {
                copied += n as u64;
                done(n as u64);
            }
            // Another file system, or one that cannot.
            Err(_) if copied == 0 => return by_hand(source, target, done),
            Err(rustix::io::Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
}

/// Refuses copies that have no room in the file system where `to` is, or will be. Nothing is written.
pub fn check_room<'a>(to: &Path, copies: impl Iterator<Item = &'a FoundPartition>) -> Result<(), FileError> {
    let there = to.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    // A file without a name tells what can be copied by reference, which takes no room.
    let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
    let Ok(probe) = rustix::fs::open(there, flags, Mode::RUSR | Mode::WUSR) else { return Ok(()) };
    let takes_room = |found: &&FoundPartition| {
        let smallest = found.files.iter().min_by_key(|file| file.len);
        let smallest = smallest.and_then(|file| File::open(&file.path).ok());
        smallest.is_some_and(|file| rustix::fs::ioctl_ficlone(&probe, &file).is_err())
    };
    let needed: u64 = copies.filter(takes_room).map(least_room).sum();
    let stat = rustix::fs::fstatvfs(&probe)
        .map_err(|errno| FileError::new("check the free disk space in", there)(errno.into()))?;
    let free = stat.f_bavail * stat.f_frsize;
    // Some file systems have no size.
    if needed <= free || stat.f_blocks == 0 {
        return Ok(());
    }
    let why = format!(
        "the copy needs {}, but only {} are free: free up disk space, or choose another directory",
        bytes(needed),
        bytes(free)
    );
    Err(FileError::new("copy to", there)(io::Error::new(io::ErrorKind::StorageFull, why)))
}

/// What the copies take at least. The length of a file that is compressed, or has holes, does not tell.
fn least_room(found: &FoundPartition) -> u64 {
    let on_disk = |file: &FileToCopy| {
        let file = std::fs::metadata(&file.path).ok()?;
        Some((file.len(), file.blocks() * 512))
    };
    let files: Vec<_> = found.files.iter().filter_map(on_disk).collect();
    if files.iter().all(|(len, room)| room >= len) {
        return found.bytes;
    }
    files.into_iter().map(|(len, room)| room.min(len)).sum()
}

fn by_hand(mut source: &File, mut target: &File, mut done: impl FnMut(u64)) -> io::Result<u64> {
    let mut buffer = vec![0; BUFFER];
    let mut copied = 0;
    loop {
        match source.read(&mut buffer) {
            Ok(0) => return Ok(copied),
            Ok(n) => {
                target.write_all(&buffer[..n])?;
                copied += n as u64;
                done(n as u64);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Writes a small file so that a crash leaves the old one or the new one: aside, synced, renamed, directory synced.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut aside = path.as_os_str().to_owned();
    aside.push(".tmp");
    let aside = Path::new(&aside);
    let mut file = File::create(aside)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    std::fs::rename(aside, path)?;
    path.parent().map_or(Ok(()), sync_dir)
}

/// Makes names in a directory durable.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Syncs a directory with all it holds. One call for the whole file system does the work; but not every kernel and file
/// system says there what it could not write (Linux does since 5.8), so that each file is asked, too.
pub fn sync_all(path: &Path) -> io::Result<()> {
    rustix::fs::syncfs(File::open(path)?)?;
    sync_each(path)
}

fn sync_each(path: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_each(&entry.path())?;
        } else {
            File::open(entry.path())?.sync_all()?;
        }
    }
    sync_dir(path)
}

#[cfg(test)]
mod tests;
