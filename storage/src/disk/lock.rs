//! The `.lock` file: one broker per log directory.
//!
//! The lock belongs to the open file, so it also excludes a second log directory of this process. It conflicts with the POSIX
//! record lock that Apache Kafka takes. It must be the only one: on NFS, an additional `flock` would conflict with it.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};

use crate::error::{OpenError, StorageError};

/// An exclusive lock on the whole file.
const EXCLUSIVE: libc::flock =
    libc::flock { l_type: libc::F_WRLCK as i16, l_whence: libc::SEEK_SET as i16, l_start: 0, l_len: 0, l_pid: 0 };

/// Held as long as the directory is open.
pub(crate) struct DirLock {
    _file: File,
}

impl DirLock {
    pub(crate) fn acquire(root: &Path) -> Result<DirLock, OpenError> {
        let path = root.join(".lock");
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(|e| StorageError::io("open", &path, e))?;
        match fcntl(&file, FcntlArg::F_OFD_SETLK(&EXCLUSIVE)) {
            Ok(_) => Ok(DirLock { _file: file }),
            Err(Errno::EAGAIN | Errno::EACCES) => Err(OpenError::Locked { path: root.to_path_buf() }),
            Err(errno) => Err(StorageError::io("lock", &path, errno.into()).into()),
        }
    }
}

/// Whether Jackdaw or Apache Kafka has locked this `.lock` file. It takes no lock.
pub fn is_locked(file: &File) -> io::Result<bool> {
    let mut conflict = EXCLUSIVE;
    fcntl(file, FcntlArg::F_OFD_GETLK(&mut conflict))?;
    Ok(i32::from(conflict.l_type) != libc::F_UNLCK)
}
