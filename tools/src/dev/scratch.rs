//! The temporary directory of one `jackdaw dev`, and the removal of those that killed ones have left.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use jackdaw_terminal::output::{self, CliError};
use uuid::Uuid;

const PREFIX: &str = "jackdaw-dev-";
/// This file is created once its directory is locked, so a directory that has it and is unlocked has lost its owner.
const MARKER: &str = "throw-away";

/// A directory that is deleted when this is dropped.
pub(super) struct Scratch {
    path: PathBuf,
    _lock: File,
}

impl Scratch {
    pub(super) fn create() -> Result<Scratch, CliError> {
        let parent = std::env::temp_dir();
        remove_abandoned(&parent);
        let path = parent.join(format!("{PREFIX}{}", Uuid::new_v4().simple()));
        let create = || -> io::Result<Scratch> {
            DirBuilder::new().mode(0o700).create(&path)?;
            let lock = File::open(&path)?;
            lock.lock()?;
            let scratch = Scratch { path: path.clone(), _lock: lock };
            File::create(path.join(MARKER))?;
            Ok(scratch)
        };
        create().map_err(CliError::io(format!("cannot create a directory in {} (TMPDIR)", parent.display())))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.path) {
            output::complain(&format_args!("cannot delete {}: {error}", self.path.display()));
        }
    }
}

/// Deletes this user's directories whose `jackdaw dev` was killed. Errors are ignored, because the next run retries.
fn remove_abandoned(parent: &Path) {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let path = entry.path();
        let is_ours = entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes())
            && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == user)
            && path.join(MARKER).is_file();
        if is_ours && File::open(&path).is_ok_and(|directory| directory.try_lock().is_ok()) {
            let _ = fs::remove_dir_all(&path);
        }
    }
}
