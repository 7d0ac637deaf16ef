//! A change of the metadata that did not come about.

/// Why the metadata was not changed, as several answers can share it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct NotChanged {
    /// What a client can do about it.
    pub cause: NotChangedCause,
    /// In words.
    pub message: String,
}

/// What a client can do where the metadata was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotChangedCause {
    /// Ask another node: this one does not decide, or not any more.
    NotController,
    /// Ask again: no majority answered in time.
    TimedOut,
    /// Have an operator upgrade a node that could not read the change.
    Unread,
    /// Wait for an operator: a disk is full, or failed.
    Disk,
    /// Do not retry: the change is too large, or it would grow the metadata above a limit.
    TooLarge,
}

/// Logs that could not be made.
impl From<String> for NotChanged {
    fn from(message: String) -> NotChanged {
        NotChanged { cause: NotChangedCause::Disk, message }
    }
}
