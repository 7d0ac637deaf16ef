//! What a command acts on: the profile that applies to it, and the cluster that its confirmations name.

use std::sync::OnceLock;

use clap::parser::ValueSource;

/// The profile that applies to the command.
pub struct Profile {
    pub name: String,
    /// `DefaultValue` for the selected profile.
    pub source: ValueSource,
    pub registry_urls: Option<String>,
    /// The source of the client properties that replace the profile's own.
    pub other_properties: Option<ValueSource>,
}

/// Set before the command runs, if a profile applies to it.
pub static PROFILE: OnceLock<Profile> = OnceLock::new();

static TARGET: OnceLock<String> = OnceLock::new();

/// Records what the command has opened, such as `Cluster HOST:PORT`. Only the first call counts.
pub(crate) fn set(target: &str, profile: Option<&Profile>) {
    let profile = profile.map(|it| format!(" (profile {})", it.name)).unwrap_or_default();
    TARGET.get_or_init(|| format!("{target}{profile}"));
}

/// Records a cluster that the command changes in a bucket or a directory, without connecting to it.
pub fn set_stored(cluster_id: &str, location: impl std::fmt::Display) {
    set(&format!("Cluster {cluster_id} in {location}"), None);
}

/// The text of a confirmation. A command that has opened no cluster names its files in `prompt`.
pub(crate) fn before(prompt: &str) -> String {
    TARGET.get().map_or_else(|| prompt.to_owned(), |target| format!("{target}: {prompt}"))
}
