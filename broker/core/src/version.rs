//! The version and the commit of this build.
//!
//! The binary sets the commit at run time, so that a new commit recompiles no library.

use std::sync::OnceLock;

/// The release, such as `0.2.0`.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<Option<&'static str>> = OnceLock::new();

/// Records the commit. Only the first call has an effect.
pub fn set_commit(commit: Option<&'static str>) {
    COMMIT.get_or_init(|| commit);
}

/// The commit, if the build knew it.
pub fn commit() -> Option<&'static str> {
    *COMMIT.get()?
}

/// The semantic version with the commit as its build metadata, such as `0.2.0+1a2b3c4d`.
pub fn full() -> String {
    commit().map_or_else(|| RELEASE.to_owned(), |commit| format!("{RELEASE}+{commit}"))
}
