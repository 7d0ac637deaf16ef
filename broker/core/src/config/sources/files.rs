//! Reads the files that settings name.

use std::io::Read;
use std::path::Path;

/// No file that a setting names is longer.
const NAMED_FILE_BYTES: u64 = 16 << 20;

/// Reads a file that a setting names.
#[expect(clippy::disallowed_methods, reason = "files that the configuration names are read here")]
pub fn read_file(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(NAMED_FILE_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// [`read_file`] in the form that `jackdaw_security` takes.
///
/// # Errors
/// The operating system's message.
pub fn read_named_file(path: &str) -> Result<Vec<u8>, String> {
    read_file(Path::new(path)).map_err(|error| error.to_string())
}
