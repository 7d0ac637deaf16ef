//! Reads a text file that a user passes to a command. `-` is standard input.

use std::io::{self, Read};
use std::path::Path;

use jackdaw_security::encoding::{self, Decoded};

use crate::output::CliError;

const MAX_BYTES: u64 = 256 << 20;

/// The text of a file that has no comments.
pub fn read(path: &Path) -> Result<String, CliError> {
    let text = encoding::decode(&read_bytes(path)?).map_err(|error| unreadable(path, error))?;
    reject_binary(path, &text).map(|()| text)
}

/// A file whose parser checks the encoding of its values.
pub fn read_with_comments(path: &Path) -> Result<Decoded, CliError> {
    let file = Decoded::new(&read_bytes(path)?);
    reject_binary(path, &file.text).map(|()| file)
}

/// The bytes of a file, for a parser that decodes them.
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, CliError> {
    let read = || {
        let input: Box<dyn Read> =
            if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(std::fs::File::open(path)?) };
        let mut bytes = Vec::new();
        if input.take(MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_BYTES {
            return Err(io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
        }
        Ok(bytes)
    };
    read().map_err(CliError::io(format!("cannot read {}", path.display())))
}

fn reject_binary(path: &Path, text: &str) -> Result<(), CliError> {
    match text.contains('\0') {
        true => Err(unreadable(path, "it contains a NUL character: save it as text in UTF-8")),
        false => Ok(()),
    }
}

pub(crate) fn unreadable(path: &Path, reason: impl std::fmt::Display) -> CliError {
    CliError::Failed(format!("cannot read {}: {reason}", path.display()))
}
