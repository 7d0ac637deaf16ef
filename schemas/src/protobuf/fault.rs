//! An error in a record, which collects the path of its field as it propagates.

use std::fmt::Display;

use crate::error::{Error, excerpt};

/// The deepest nesting of messages in a record, which is also the default limit of Google's parsers.
const MAX_DEPTH: usize = 100;

/// The path and the cause, boxed to keep results small on the path of valid records.
#[derive(Debug)]
pub(super) struct Fault(Box<(String, Error)>);

impl Fault {
    #[cold]
    pub(super) fn new(cause: impl Into<String>) -> Fault {
        Error::invalid(cause).into()
    }

    pub(super) fn in_field(mut self, name: &str) -> Fault {
        self.0.0.insert_str(0, &format!(".{name}"));
        self
    }

    pub(super) fn in_element(mut self, index: impl Display) -> Fault {
        self.0.0.insert_str(0, &format!("[{}]", excerpt(&index.to_string())));
        self
    }
}

impl From<Error> for Fault {
    fn from(cause: Error) -> Fault {
        Fault(Box::new((String::new(), cause)))
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Error {
        match *fault.0 {
            (path, Error::Invalid(cause)) if !path.is_empty() => {
                Error::invalid(format!("{}: {cause}", excerpt(path.trim_start_matches('.'))))
            }
            (_, cause) => cause,
        }
    }
}

/// The depth inside one more message.
pub(super) fn descend(depth: usize) -> Result<usize, Fault> {
    if depth == MAX_DEPTH {
        return Err(Fault::new(format!("messages are nested more than {MAX_DEPTH} levels deep")));
    }
    Ok(depth + 1)
}
