//! An error that collects the path of its field while it propagates, so that success costs nothing.

use super::MAX_DEPTH;
use crate::error::{Error, excerpt};

/// The innermost segments of a path that a message shows.
const MAX_SEGMENTS: usize = 16;

pub(super) type Result<T> = std::result::Result<T, Box<Fault>>;

pub(super) struct Fault {
    error: Error,
    /// From the innermost segment outwards.
    path: Vec<String>,
}

/// Formats a [`Fault`].
macro_rules! fault {
    ($($message:tt)*) => { $crate::avro::fault::Fault::new(format_args!($($message)*)) };
}
pub(super) use fault;

impl Fault {
    #[cold]
    pub(super) fn new(message: std::fmt::Arguments<'_>) -> Box<Fault> {
        Error::invalid(message.to_string()).into()
    }

    #[cold]
    pub(super) fn in_field(mut self: Box<Fault>, name: &str) -> Box<Fault> {
        self.path.push(format!(".{}", excerpt(name).escape_debug()));
        self
    }

    #[cold]
    pub(super) fn in_item(mut self: Box<Fault>, index: usize) -> Box<Fault> {
        self.path.push(format!("[{index}]"));
        self
    }

    pub(super) fn in_default(mut self: Box<Fault>) -> Box<Fault> {
        self.path.push(" (default in the schema)".into());
        self
    }
}

/// The depth of the values inside a value.
#[inline]
pub(super) fn deeper(depth: usize) -> Result<usize> {
    if depth < MAX_DEPTH { Ok(depth + 1) } else { Err(fault!("the value is nested more than {MAX_DEPTH} levels deep")) }
}

impl From<Error> for Box<Fault> {
    #[cold]
    fn from(error: Error) -> Box<Fault> {
        Box::new(Fault { error, path: Vec::new() })
    }
}

impl From<Box<Fault>> for Error {
    fn from(fault: Box<Fault>) -> Error {
        let path: String = fault.path.iter().take(MAX_SEGMENTS).rev().map(String::as_str).collect();
        let omitted = if fault.path.len() > MAX_SEGMENTS { "…" } else { "" };
        match fault.error {
            Error::Invalid(cause) if !path.is_empty() => {
                Error::Invalid(format!("{omitted}{}: {cause}", path.trim_start_matches('.')))
            }
            error => error,
        }
    }
}
