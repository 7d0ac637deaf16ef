//! The state of a node's background tasks, in a tagged field of DescribeNode.

use serde::{Deserialize, Serialize};

/// All long-lived tasks of one name, since the node's startup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskReport {
    /// Such as `retention`.
    pub name: String,
    /// The panics of these tasks and of their jobs.
    pub failures: u64,
    /// The age of the last one.
    pub failed_ms_ago: Option<u64>,
    /// Whether one of them has failed, and stays stopped until the node restarts.
    pub is_stopped: bool,
}
