//! The configuration and the mode of a subject, of a context, or of the whole registry.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definition::Annotation;

/// A compatibility level.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Level {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

impl Level {
    /// Whether a new schema must read the records of older ones.
    pub(crate) fn is_backward(self) -> bool {
        !matches!(self, Level::None | Level::Forward | Level::ForwardTransitive)
    }

    /// Whether older schemas must read the records of a new one.
    pub(crate) fn is_forward(self) -> bool {
        !matches!(self, Level::None | Level::Backward | Level::BackwardTransitive)
    }

    /// With how many of the latest versions a new one is compared.
    pub(crate) fn compared_versions(self) -> usize {
        match self {
            Level::None => 0,
            Level::Backward | Level::Forward | Level::Full => 1,
            Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive => usize::MAX,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Mode {
    #[default]
    ReadWrite,
    ReadOnly,
    /// Read-only even for subjects with another mode of their own.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// The caller gives the id and the version.
    Import,
}

macro_rules! config {
    ($($(#[$doc:meta])* $field:ident: $kind:ty,)*) => {
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub(crate) struct Config {
            $($(#[$doc])* #[serde(skip_serializing_if = "Option::is_none")] pub(crate) $field: Option<$kind>,)*
        }

        impl Config {
            /// Takes each unset field from `weaker`.
            pub(crate) fn or(self, weaker: &Config) -> Config {
                Config { $($field: self.$field.or_else(|| weaker.$field.clone()),)* }
            }
        }
    };
}

config! {
    /// The subject that requests for this one go to.
    alias: String,
    normalize: bool,
    /// Only stored, so a request cannot enable it.
    validate_fields: bool,
    /// Only stored, so a request cannot enable it.
    validate_rules: bool,
    /// Whether the defaults and declarations of a new version must be valid; true if unset.
    validate_new_schemas: bool,
    compatibility_level: Level,
    /// A property of the metadata. Only versions in which it is equal are compared.
    compatibility_group: String,
    default_metadata: Annotation,
    override_metadata: Annotation,
    default_rule_set: Annotation,
    override_rule_set: Annotation,
}

#[derive(Clone)]
pub(crate) enum Setting {
    Config(Arc<Config>),
    Mode(Mode),
}
