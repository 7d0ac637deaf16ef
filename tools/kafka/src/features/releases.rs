//! The feature levels of Kafka's releases, as far as the emulated release knows them.

use jackdaw_terminal::output::CliError;

use crate::options::usage;

pub(super) const METADATA_VERSION: &str = "metadata.version";
/// The latest level that is ready for production. A later one must be named in full.
pub(super) const LATEST: &str = "4.4-IV2";

const FIRST_LEVEL: i16 = 7;
/// The names of the levels of `metadata.version`, from [`FIRST_LEVEL`].
const NAMES: &[&str] = &[
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0",
    "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2", "4.5-IV0",
];

struct Feature {
    name: &'static str,
    /// For each level from 1, the metadata version from which it is the default.
    default_since: &'static [i16],
    /// The metadata version that a level above 0 depends on.
    needs: Option<i16>,
}

const FEATURES: &[Feature] = &[
    Feature { name: "kraft.version", default_since: &[21], needs: None },
    Feature { name: "transaction.version", default_since: &[24, 24], needs: None },
    Feature { name: "group.version", default_since: &[22], needs: None },
    Feature { name: "eligible.leader.replicas.version", default_since: &[26], needs: Some(23) },
    Feature { name: "share.version", default_since: &[28, 31], needs: None },
    Feature { name: "streams.version", default_since: &[29], needs: None },
];

fn levels() -> impl Iterator<Item = (i16, &'static str)> {
    (FIRST_LEVEL..).zip(NAMES.iter().copied())
}

fn name(level: i16) -> Option<&'static str> {
    levels().find(|(known, _)| *known == level).map(|(_, name)| name)
}

/// The metadata version of a release such as `4.1`, `4.1.2` or `4.1-IV0`.
pub(super) fn level(release: &str) -> Result<i16, CliError> {
    let short = release.match_indices('.').nth(1).map_or(release, |(at, _)| &release[..at]);
    let is_of_release = |name: &str| name <= LATEST && name.split('-').next() == Some(short);
    let found = levels().filter(|(_, name)| *name == short || is_of_release(name)).last();
    found.map(|(level, _)| level).ok_or_else(|| {
        usage(format!("Unknown {METADATA_VERSION} '{release}': write a release from {} to {LATEST}", NAMES[0]))
    })
}

/// A level as Kafka's tool prints it.
pub(super) fn level_text(feature: &str, level: i16) -> String {
    match name(level) {
        _ if feature != METADATA_VERSION => level.to_string(),
        Some(name) => name.to_owned(),
        None => format!("UNKNOWN {level}"),
    }
}

/// The levels of the other features in a new cluster of this metadata version.
pub(super) fn defaults(metadata_version: i16) -> impl Iterator<Item = (&'static str, i16)> {
    FEATURES
        .iter()
        .map(move |it| (it.name, it.default_since.partition_point(|since| *since <= metadata_version) as i16))
}

/// The metadata version that a level of a feature depends on, if any.
pub(super) fn needed_metadata_version(feature: &str, level: i16) -> Result<Option<i16>, CliError> {
    match FEATURES.iter().find(|known| known.name == feature && level <= known.default_since.len() as i16) {
        Some(known) => Ok(known.needs.filter(|_| level > 0)),
        None if feature == METADATA_VERSION && name(level).is_some() => Ok(None),
        None => {
            Err(usage(format!("Unknown feature or level {feature}={level}: version-mapping lists the latest levels")))
        }
    }
}
