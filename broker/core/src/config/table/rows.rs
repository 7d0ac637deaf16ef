//! The constructor of a row, and the bounds and descriptions that the tables share.

use crate::config::definition::{Check, Def, Feature, Importance, Type, Update};

pub(super) const MAX_SHORT: i64 = i16::MAX as i64;
pub(super) const MAX_INT: i64 = i32::MAX as i64;
pub(super) const MAX_LONG: i64 = i64::MAX;

pub(super) const NO_JAVA_CLASSES: &str = "Has no effect: Java classes are not loaded.";
pub(super) const ONLY_BUILT_IN: &str =
    "Java classes are not loaded: any value other than a class of Apache Kafka or the JDK fails startup.";
pub(super) const NO_ASSERTIONS: &str =
    "Has no effect: a node requests its OAuth token with a client secret, not with an assertion.";
pub(super) const FIXED_TOKEN_TIMES: &str = "Has no effect: a token request times out after 10 s and is retried twice, and a token is \
     refreshed after 80 % of its lifetime.";

/// Positional, so that a table reads as one: name, type, default, bounds, importance, update mode, documentation.
pub(super) const fn row(
    name: &'static str,
    kind: Type,
    default: Option<&'static str>,
    check: Check,
    importance: Importance,
    update: Update,
    doc: &'static str,
) -> Def {
    Def { name, kind, default, check, importance, update, internal: false, feature: None, doc }
}

impl Def {
    pub(super) const fn internal(mut self) -> Self {
        self.internal = true;
        self
    }

    pub(super) const fn needs(mut self, feature: Feature) -> Self {
        self.feature = Some(feature);
        self
    }
}
