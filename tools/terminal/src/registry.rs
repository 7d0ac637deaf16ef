//! The options that name a Schema Registry.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use jackdaw_client::Entrance;
use jackdaw_client::registry::{Registry, RegistryError, Settings, URL_PROPERTY, URL_VARIABLE};

use crate::output::CliError;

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
        let settings = Settings::new(&urls, properties, entrance.login.as_ref(), &read).map_err(CliError::Usage)?;
        Ok(Registry::new(settings, Duration::from_secs(self.schema_registry_timeout.into())))
    }
}

/// The URLs in the client properties, to which their credentials belong, or else in the environment.
pub fn default_urls(properties: &BTreeMap<String, String>) -> Option<String> {
    let candidates = [properties.get(URL_PROPERTY).cloned(), std::env::var(URL_VARIABLE).ok()];
    candidates.into_iter().flatten().find(|urls| !urls.trim().is_empty())
}

impl From<RegistryError> for CliError {
    fn from(error: RegistryError) -> CliError {
        CliError::Failed(error.to_string())
    }
}
