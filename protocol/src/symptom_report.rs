//! The errors that recur on a node, in a tagged field of DescribeNode.

use serde::{Deserialize, Serialize};

/// One kind of error that still recurs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SymptomReport {
    /// The error code of the responses; 0 for lines that were logged as errors.
    pub error_code: i16,
    /// The occurrences since the first one.
    pub count: u64,
    /// The age of the first one.
    pub first_ms_ago: u64,
    /// The age of the last one.
    pub last_ms_ago: u64,
    /// The API of the last one, if it is known.
    pub api: Option<String>,
    /// The log message of the last one, if it has one and the principal may read it.
    pub message: Option<String>,
}
