//! From memory back to its file: records on their way to a socket are slices of maps, and the kernel sends them for less from
//! the file. It hands on the pages that it has, and neither copies them nor maps them here.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::io::Errno;

/// The file of each map of this process, by the map's first address.
static MAPPED: Mutex<BTreeMap<usize, MappedFile>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct MappedFile {
    len: usize,
    path: Arc<Path>,
    inode: (u64, u64),
}

/// A map's place in the list. It has to be given back before the addresses are: the next map may get them.
pub(super) struct Listed(usize);

impl Listed {
    pub(super) fn new(map: &[u8], file: &File, path: &Arc<Path>) -> io::Result<Listed> {
        let mapped = MappedFile { len: map.len(), path: Arc::clone(path), inode: inode_of(file)? };
        let start = map.as_ptr().addr();
        MAPPED.lock().insert(start, mapped);
        Ok(Listed(start))
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        MAPPED.lock().remove(&self.0);
    }
}

/// Device and number: while a map holds the file, no other has them.
fn inode_of(file: &File) -> io::Result<(u64, u64)> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// The mapped file that `bytes` lie in, opened for this once, and where in it they begin. `None` if they are of no map, or if the
/// file has lost its name.
fn file_of(bytes: &[u8]) -> Option<(File, Arc<Path>, u64)> {
    let address = bytes.as_ptr().addr();
    let (start, mapped) = {
        let all = MAPPED.lock();
        let (start, mapped) = all.range(..=address).next_back()?;
        (*start, mapped.clone())
    };
    let position = address - start;
    if position >= mapped.len {
        return None;
    }
    // No disk is waited for: the map keeps what the kernel knows of the name.
    let file = File::open(&mapped.path).ok()?;
    // After a compaction, another file has the name.
    (inode_of(&file).ok()? == mapped.inode).then_some((file, mapped.path, position as u64))
}

/// Sends records that [`Log::read`](crate::Log::read) gave from their file to a socket, until all are sent or it takes no more.
/// `sent` becomes the number of bytes that it took, also where an error follows.
///
/// The socket refers to the file's pages after this returns. A truncation allows for that only in slices of 64 KiB and more.
///
/// The error is `Unsupported` where the records have to be written instead: they are of no map, their file is deleted, or the
/// kernel or the file system cannot send it. A file that ends before the records do is `UnexpectedEof`.
pub fn send_from_file(records: &[u8], to: impl AsFd, sent: &mut usize) -> io::Result<()> {
    *sent = 0;
    let Some((file, path, mut position)) = file_of(records) else { return Err(io::ErrorKind::Unsupported.into()) };
    while *sent < records.len() {
        match rustix::fs::sendfile(&to, &file, Some(&mut position), records.len() - *sent) {
            Ok(0) => return Err(unreadable(&path, io::ErrorKind::UnexpectedEof.into())),
            Ok(taken) => *sent += taken,
            Err(Errno::INTR) => {}
            Err(Errno::IO) => return Err(unreadable(&path, Errno::IO.into())),
            // The last one is what some sandboxes say to calls that they do not know.
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP | Errno::PERM) => {
                return Err(io::ErrorKind::Unsupported.into());
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// The connection ends by this error as if its peer had gone, and its client comes again: only the log can tell.
fn unreadable(path: &Path, error: io::Error) -> io::Error {
    tracing::error!(path = %path.display(), %error, "cannot send records from their file");
    error
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
