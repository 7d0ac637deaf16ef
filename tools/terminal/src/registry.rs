//! The options that name a Schema Registry.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use jackdaw_client::Entrance;
use jackdaw_client::registry::{Registry, RegistryError, Settings, URL_PROPERTY, URL_VARIABLE};

use crate::output::CliError;

/// What the command's profile contributes to the choice of a registry.
pub struct ProfileRegistry {
    pub urls: Option<String>,
    /// Whether the client properties are those of the profile.
    pub owns_properties: bool,
}

/// Set before the command runs, if a profile applies to it.
pub static PROFILE: OnceLock<ProfileRegistry> = OnceLock::new();

/// Options for connecting to a Schema Registry. A command that needs no registry does not examine them.
#[derive(Debug, Clone, Args)]
pub struct RegistryArgs {
    /// Schema Registry URLs, separated by commas [default: schema.registry.url in --command-config, or
    /// $SCHEMA_REGISTRY_URL]
    #[arg(long, value_name = "URL", global = true)]
    schema_registry: Option<String>,
    /// Timeout of a request to the Schema Registry, including retries
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..), global = true)]
    schema_registry_timeout: u32,
}

/// The content of `--command-config`, which serves both Kafka and the registry. It is read once, because it may be a pipe.
pub struct ClientConfig {
    pub entrance: Entrance,
    properties: BTreeMap<String, String>,
}

impl ClientConfig {
    pub fn read(path: Option<&Path>) -> Result<ClientConfig, CliError> {
        let read = path.map(jackdaw_client::read_connection).transpose().map_err(CliError::Usage)?;
        let (entrance, properties) = read.unwrap_or_default();
        Ok(ClientConfig { entrance, properties })
    }
}

impl RegistryArgs {
    /// Checks the settings. The first request connects.
    pub fn open(&self, ClientConfig { entrance, properties }: &ClientConfig) -> Result<Registry, CliError> {
        let urls = self.schema_registry.clone().or_else(|| default_urls(properties)).ok_or_else(|| {
            CliError::Usage(format!(
                "no Schema Registry is configured: pass --schema-registry URL, set {URL_VARIABLE}, or set \
                 {URL_PROPERTY} in --command-config"
            ))
        })?;
        let read = |path: &str| std::fs::read(path).map_err(|error| error.to_string());
        let properties = properties_for(&urls, properties);
        let settings = Settings::new(&urls, &properties, entrance.login.as_ref(), &read).map_err(CliError::Usage)?;
        Ok(Registry::new(settings, Duration::from_secs(self.schema_registry_timeout.into())))
    }
}

/// The URLs in `--command-config`, to which its credentials belong, or else in the environment, or else in the profile.
pub fn default_urls(properties: &BTreeMap<String, String>) -> Option<String> {
    let profile = PROFILE.get();
    let configured = properties.get(URL_PROPERTY).filter(|_| !profile.is_some_and(|it| it.owns_properties));
    let candidates = [configured.cloned(), std::env::var(URL_VARIABLE).ok(), profile.and_then(|it| it.urls.clone())];
    candidates.into_iter().flatten().find(|urls| !urls.trim().is_empty())
}

/// The properties for the registry at `urls`. Those of a profile are only for its own registry.
pub fn properties_for(urls: &str, properties: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let Some(profile) = PROFILE.get().filter(|it| it.owns_properties) else { return properties.clone() };
    let is_own = |url: &str| profile.urls.iter().flat_map(|own| own.split(',')).any(|own| own.trim() == url.trim());
    if urls.split(',').all(is_own) { properties.clone() } else { BTreeMap::new() }
}

impl From<RegistryError> for CliError {
    fn from(error: RegistryError) -> CliError {
        CliError::Failed(error.to_string())
    }
}
