//! The stable code that marks a finding as lost, corrupt or duplicated data. Scripts match the code, never the wording.

use std::fmt::Display;

use jackdaw_checker::{Kind, Report, Weight};
use jackdaw_client::ClientError;
use jackdaw_protocol::messages::ResponseError;

/// `rdkafka.py` and `tests/run` have the same code.
pub(crate) const CODE: &str = "[DATA_LOSS]";

/// Adds the code to a complaint.
pub(crate) fn mark(complaint: impl Display) -> String {
    format!("{CODE} {complaint}")
}

pub(crate) fn is_marked(complaint: &str) -> bool {
    complaint.contains(CODE)
}

/// Whether a failed read shows corrupt records, or records that are missing from the log.
pub(crate) fn is_read_error(error: &ClientError) -> bool {
    matches!(error, ClientError::Garbled { .. }) || error.code() == Some(ResponseError::OffsetOutOfRange)
}

/// The complaint that a topic cannot be read at the end of a run.
pub(crate) fn unreadable(topic: &str, error: &ClientError) -> String {
    let complaint = format!("cannot read {topic}: {error}");
    if is_read_error(error) { mark(complaint) } else { complaint }
}

/// Whether the checker found an anomaly in the data. A consumer that was only late is not one.
pub(crate) fn is_in(report: &Report) -> bool {
    report.findings.iter().any(|found| found.weight == Weight::Error && found.kind != Kind::RealtimeLag)
}
