//! The permissions of the files that hold a node's records and metadata.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use jackdaw_client::escape::shell_word;
use rustix::fs::Mode;
use rustix::process::umask;

/// Marks a directory that a node has made private. The node leaves its permissions to the operator from then on.
const MARKER: &str = ".made-private";
const OTHERS: u32 = Mode::RWXO.bits();

/// Denies users outside the owner's group all access to the files and directories that this process creates from now on.
/// With the usual umask, every local user could read the records, whatever the ACLs allow.
pub(crate) fn keep_new_files_private() {
    // The umask can only be read by replacing it.
    let inherited = umask(Mode::RWXG | Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

/// Removes the permissions of other users from a data directory whose contents were not created private. A failure is only logged.
///
/// Only the directory itself changes. That hides all of its files, takes no time, and is undone with one command.
pub(crate) fn make_private_once(dir: &Path) {
    match try_make_private(dir) {
        Ok(true) => tracing::info!(
            dir = %dir.display(),
            "removed the permissions of other users from the data directory; only its owner and group can read the records"
        ),
        Ok(false) => {}
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        // The node may itself be one of the other users of the directory, so the advice concerns only its contents.
        Err(error) => tracing::warn!(
            dir = %dir.display(),
            %error,
            "cannot make the data directory private, so other local users may read the records. Run: chmod -R o= {}/*",
            shell_word(&dir.to_string_lossy())
        ),
    }
}

/// Returns whether it has changed the permissions.
fn try_make_private(dir: &Path) -> io::Result<bool> {
    let mode = fs::metadata(dir)?.permissions().mode();
    if mode & OTHERS == 0 || dir.join(MARKER).try_exists()? || !has_public_subdirectory(dir)? {
        return Ok(false);
    }
    if mode & Mode::SVTX.bits() != 0 {
        return Err(io::Error::other("it has the sticky bit, as directories do that several users share"));
    }
    File::open(dir)?.set_permissions(Permissions::from_mode(mode & !OTHERS))?;
    if let Err(error) = File::create(dir.join(MARKER)) {
        tracing::warn!(dir = %dir.display(), %error, "cannot record that the data directory was made private");
    }
    Ok(true)
}

/// Logs and metadata are stored in subdirectories, and those of a new node are private already.
fn has_public_subdirectory(dir: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(dir)? {
        match entry?.metadata() {
            Ok(metadata) if metadata.is_dir() && metadata.permissions().mode() & OTHERS != 0 => return Ok(true),
            // The running node may have just removed the entry.
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(false)
}
