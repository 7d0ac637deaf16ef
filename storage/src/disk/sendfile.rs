//! From memory back to its file: records on their way to a socket are slices of maps, and the kernel sends them for less from
//! the file. It hands on the pages that it has, and neither copies them nor maps them here.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;

use rustix::io::Errno;

use super::kept_file::KeptFile;
use super::map::list::{self, MappedFile, is_unreadable};

/// The open file of a map. It stays open with the map if descriptors allow, and is otherwise put into `once`. `None` if the file has
/// lost its name.
fn open<'a>(mapped: &'a MappedFile, once: &'a mut Option<File>) -> Option<&'a File> {
    if let Some(kept) = mapped.descriptor.get() {
        return Some(kept.file());
    }
    // No disk is waited for: the map keeps what the kernel knows of the name.
    let file = File::open(&mapped.path).ok()?;
    // After a compaction, another file has the name.
    list::inode_of(&file).ok().filter(|inode| *inode == mapped.inode)?;
    Some(match KeptFile::new(file) {
        Ok(kept) => mapped.descriptor.get_or_init(|| kept).file(),
        Err(file) => once.insert(file),
    })
}

/// Sends records that [`Log::read`](crate::Log::read) gave from their file to a socket, until all are sent or it takes no more.
/// `sent` becomes the number of bytes that it took, also where an error follows.
///
/// The socket should not block: a call that does not return counts as a hung disk.
///
/// The socket refers to the file's pages after this returns. A truncation allows for that only in slices of 64 KiB and more.
///
/// The error is `Unsupported` where the records have to be written instead: they are of no map, their file is deleted, or the
/// kernel or the file system cannot send it. A file that ends before the records do is `UnexpectedEof`. That error and
/// a read error take the log directory offline.
pub fn send_from_file(records: &[u8], to: impl AsFd, sent: &mut usize) -> io::Result<()> {
    *sent = 0;
    let ((mapped, mut position), mut once) = (list::file_of(records).ok_or(io::ErrorKind::Unsupported)?, None);
    let file = open(&mapped, &mut once).ok_or(io::ErrorKind::Unsupported)?;
    while *sent < records.len() {
        match mapped.while_reading(|| rustix::fs::sendfile(&to, file, Some(&mut position), records.len() - *sent)) {
            Ok(0) => return Err(unreadable(&mapped, io::ErrorKind::UnexpectedEof.into())),
            Ok(taken) => *sent += taken,
            Err(Errno::INTR) => {}
            Err(error) if is_unreadable(&error.into()) => return Err(unreadable(&mapped, error.into())),
            // The last one is what some sandboxes say to calls that they do not know.
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP | Errno::PERM) => {
                return Err(io::ErrorKind::Unsupported.into());
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// The connection ends with this error. Its client reconnects, and learns that the directory is offline.
fn unreadable(file: &MappedFile, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), file.take_offline(error))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
