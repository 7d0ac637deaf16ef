//! The roles of a node.

use super::values::Values;

/// What this process is part of (`process.roles`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    pub broker: bool,
    pub controller: bool,
}

impl Roles {
    pub(super) fn from_values(values: &Values) -> Roles {
        let roles = values.list("process.roles");
        let has = |name| roles.iter().any(|role| role == name);
        Roles { broker: has("broker"), controller: has("controller") }
    }
}
