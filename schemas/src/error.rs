//! Why a schema or a record is rejected.

/// The characters of a user's text that a message repeats.
const QUOTED_CHARACTERS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The message names the field, the value and the cause.
    #[error("{0}")]
    Invalid(String),
    /// The work has exceeded its [`Budget`](crate::Budget), so its result is unknown.
    #[error("it takes too many steps for its size: simplify the schema")]
    TooExpensive,
}

impl Error {
    pub(crate) fn invalid(message: impl Into<String>) -> Error {
        Error::Invalid(message.into())
    }
}

/// The beginning of a user's text, for a message.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
