//! Counts the stored schemas that do not parse, for `jackdaw doctor`.

use serde::{Deserialize, Serialize};

use super::Registry;
use crate::budget::Budget;
use crate::error::excerpt;

const MAX_EXAMPLES: usize = 5;

/// An error is the reason why the node's copy is not current.
pub type Report = Result<Audit, String>;

/// Counts of the versions that are not soft-deleted.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Audit {
    pub unparsable: usize,
    /// The next audit continues with these.
    pub unchecked: usize,
    /// The first unparsable ones, each with its reason.
    pub examples: Vec<String>,
}

impl Registry {
    /// Parses the schemas that no lookup or audit has parsed yet, while `has_time` returns true.
    pub fn audit(&self, has_time: &mut dyn FnMut() -> bool) -> Audit {
        let mut audit = Audit::default();
        for version in self.versions.values().filter(|it| !it.is_deleted) {
            if version.schema.fingerprints.get().is_none() && !has_time() {
                audit.unchecked += 1;
            } else if let Err(error) = self.fingerprints(version, &mut Budget::new(u64::MAX)) {
                audit.unparsable += 1;
                if audit.examples.len() < MAX_EXAMPLES {
                    let reason = excerpt(&error.to_string());
                    audit.examples.push(format!("{}:{} ({reason})", version.subject, version.number));
                }
            }
        }
        audit
    }
}
