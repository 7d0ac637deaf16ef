//! The permissions of the files that hold a node's records and metadata.

use rustix::fs::Mode;
use rustix::process::umask;

/// Denies users outside the owner's group all access to the files and directories that this process creates from now on.
/// With the usual umask, every local user could read the records, whatever the ACLs allow.
pub(crate) fn keep_new_files_private() {
    // The umask can only be read by replacing it.
    let inherited = umask(Mode::RWXG | Mode::RWXO);
    umask(inherited | Mode::RWXO);
}
