//! The errors of this crate.

/// The result of an operation of this crate.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why an operation failed. No variant means that an offset is out of range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The store responded that the object does not exist.
    #[error("object {key} is missing from the object store")]
    NotFound {
        /// The object's key.
        key: String,
    },
    /// A conditional write found an object with other contents.
    #[error("object {key} already exists in the object store")]
    AlreadyExists {
        /// The object's key.
        key: String,
    },
    /// The object fails its checksum, or contradicts the manifest that lists it.
    #[error("object {key} is corrupt: {reason}")]
    Corrupt {
        /// The object's key.
        key: String,
        /// The check that failed.
        reason: String,
    },
    /// The object is intact, but a later release wrote it.
    #[error("object {key} has format {format}, which this release cannot read: upgrade Jackdaw")]
    Unsupported {
        /// The object's key.
        key: String,
        /// The object's format number.
        format: u16,
    },
    /// The request failed or timed out. A write may have been applied nevertheless.
    #[error("the object store request for {key} failed: {reason}")]
    Unavailable {
        /// The key of the object or directory.
        key: String,
        /// The cause.
        reason: String,
    },
    /// The store's settings are invalid.
    #[error("{0}")]
    Config(String),
    /// An argument is invalid, or the local bytes of an upload are corrupt or unreadable.
    #[error("{0}")]
    Invalid(String),
}

impl Error {
    pub(crate) fn corrupt(key: &str, reason: impl Into<String>) -> Error {
        Error::Corrupt { key: key.to_owned(), reason: reason.into() }
    }

    pub(crate) fn unavailable(key: &str, reason: impl Into<String>) -> Error {
        Error::Unavailable { key: key.to_owned(), reason: reason.into() }
    }
}
