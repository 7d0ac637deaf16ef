//! What `kafka-storage format` leaves in a data directory for the broker's first startup.
//!
//! The broker creates its own files, so formatting only records the choices that it cannot read from its configuration.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use jackdaw_broker_core::config::{Config, ConfigSources};
use serde::{Deserialize, Serialize};

const FILE: &str = "format.json";

/// The arguments of `kafka-storage format`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Formatted {
    pub(crate) cluster_id: String,
    /// The initial controllers, in the syntax of `controller.quorum.voters`.
    pub(crate) voters: Option<String>,
    /// Values of `--add-scram`, with salted passwords.
    pub(crate) users: Vec<String>,
}

impl Formatted {
    /// Reads the file of the first directory that has one. A directory that cannot be read is left to the broker, which
    /// starts without it.
    pub(crate) fn read(directories: &[PathBuf]) -> Result<Option<Formatted>, String> {
        let Some(path) = directories.iter().map(|it| it.join(FILE)).find(|path| path.exists()) else { return Ok(None) };
        let parsed = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        parsed.map(Some).map_err(|error| format!("cannot read {}: {error}", path.display()))
    }

    /// Creates the directory and writes the file atomically. If it has users, only its owner can read it.
    pub(crate) fn write(&self, directory: &Path) -> io::Result<()> {
        std::fs::create_dir_all(directory)?;
        let temporary = directory.join(format!("{FILE}.tmp"));
        let mode = if self.users.is_empty() { 0o644 } else { 0o600 };
        let mut file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
        file.write_all(&serde_json::to_vec_pretty(self)?)?;
        file.sync_all()?;
        std::fs::rename(&temporary, directory.join(FILE))?;
        File::open(directory)?.sync_all()
    }

    /// Adds the recorded arguments to the broker's configuration. Voters that `config` lists take precedence.
    pub(super) fn add_to(self, sources: &mut ConfigSources, config: &Config) {
        sources.env.insert("CLUSTER_ID".to_owned(), self.cluster_id);
        sources.add_scram.extend(self.users);
        if let Some(voters) = self.voters.filter(|_| config.controller_quorum_voters.is_empty()) {
            sources.overrides.push(("controller.quorum.voters".to_owned(), voters));
        }
    }
}
