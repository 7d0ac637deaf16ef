//! Reads a text file that a user passes to a command.

use std::io::{self, Read};
use std::path::Path;

use jackdaw_security::properties;

use crate::output::CliError;

const MAX_BYTES: u64 = 256 << 20;

/// The text of a file in UTF-8, Latin-1, or UTF-16 with a byte order mark. `-` is standard input.
pub fn read(path: &Path) -> Result<String, CliError> {
    text(path).map_err(CliError::io(format!("cannot read {}", path.display())))
}

fn text(path: &Path) -> io::Result<String> {
    let input: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(std::fs::File::open(path)?) };
    let mut bytes = Vec::new();
    if input.take(MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_BYTES {
        return Err(io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
    }
    let text = properties::decode(&bytes);
    if text.contains('\0') {
        return Err(io::Error::other("it contains a NUL character: save it as text in UTF-8"));
    }
    Ok(text)
}
