//! A node's nearly full budgets, in a tagged field of DescribeNode.

use serde::{Deserialize, Serialize};

/// One part of a setting that limits the state which clients create.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BudgetReport {
    /// Such as `group.state.max.bytes`.
    pub setting: String,
    /// What the part holds, such as `groups and offsets`.
    pub contents: String,
    /// The share of the part that is in use.
    pub used_percent: u64,
    /// The groups or principals that hold the most, as a phrase. Empty if they are unknown.
    pub holders: String,
}
