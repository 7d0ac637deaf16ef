//! The options that name a Schema Registry.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use clap::parser::ValueSource;
use jackdaw_client::ClientSecurity;
use jackdaw_client::registry::{Registry, RegistryError, Settings, URL_PROPERTY, URL_VARIABLE};

use crate::duration::Unit;
use crate::output::CliError;
use crate::target::{self, PROFILE, Profile};

/// Options for connecting to a Schema Registry. A command that needs no registry does not examine them.
#[derive(Debug, Clone, Args)]
pub struct RegistryArgs {
    /// Schema Registry URLs, separated by commas [default: schema.registry.url in --command-config, or
    /// $SCHEMA_REGISTRY_URL]
    #[arg(long, value_name = "URL", global = true)]
    schema_registry: Option<String>,
    /// Timeout of a request to the Schema Registry, including retries
    #[arg(long, value_name = "SECONDS", default_value = "20", value_parser = timeout, global = true)]
    schema_registry_timeout: Duration,
}

fn timeout(text: &str) -> Result<Duration, String> {
    match Unit::Seconds.parse(text)? {
        Duration::ZERO => Err("it must be above 0".to_owned()),
        // A deadline that is further away would overflow.
        timeout => Ok(timeout.min(Duration::from_secs(u32::MAX.into()))),
    }
}

/// The content of `--command-config`, which serves both Kafka and the registry. It is read once, because it may be a pipe.
pub struct ClientConfig {
    pub security: ClientSecurity,
    properties: BTreeMap<String, String>,
}

impl ClientConfig {
    pub fn read(path: Option<&Path>) -> Result<ClientConfig, CliError> {
        let read = path.map(jackdaw_client::read_connection).transpose().map_err(CliError::Usage)?;
        let (security, properties) = read.unwrap_or_default();
        Ok(ClientConfig { security, properties })
    }
}

impl RegistryArgs {
    /// Checks the settings. The first request connects, and later confirmations name this registry.
    pub fn open(&self, ClientConfig { security, properties }: &ClientConfig) -> Result<Registry, CliError> {
        let urls = match &self.schema_registry {
            Some(urls) => urls.clone(),
            None => default_urls(properties)?.ok_or_else(not_configured)?,
        };
        let read = |path: &str| std::fs::read(path).map_err(|error| error.to_string());
        let properties = properties_for(&urls, properties);
        let settings = Settings::new(&urls, &properties, security.login.as_ref(), &read).map_err(CliError::Usage)?;
        let profile = PROFILE.get().filter(|it| has_registry(it, &urls));
        target::set(&format!("Schema Registry {}", settings.public_urls()), profile);
        Ok(Registry::new(settings, self.schema_registry_timeout))
    }
}

fn not_configured() -> CliError {
    let fix = match PROFILE.get().filter(|it| it.source == ValueSource::CommandLine) {
        Some(Profile { name, .. }) => {
            format!("or set {URL_PROPERTY} in profile {name}, which overrides {URL_VARIABLE}")
        }
        None => format!("set {URL_VARIABLE}, or set {URL_PROPERTY} in --command-config"),
    };
    CliError::Usage(format!("no Schema Registry is configured: pass --schema-registry URL, {fix}"))
}

/// The URLs in `--command-config`, to which its credentials belong, or else in the environment, or else in the profile.
///
/// `--profile` overrides the environment. It is an error if `JACKDAW_PROFILE` and another variable name different registries.
pub fn default_urls(properties: &BTreeMap<String, String>) -> Result<Option<String>, CliError> {
    let is_set = |urls: &String| !urls.trim().is_empty();
    let configured = properties.get(URL_PROPERTY).cloned().filter(is_set);
    let exported = std::env::var(URL_VARIABLE).ok().filter(is_set);
    let Some(profile) = PROFILE.get() else { return Ok(configured.or(exported)) };
    let (urls, source, origin) = match (configured.zip(profile.other_properties), exported) {
        (Some((urls, source)), _) => (urls, source, "JACKDAW_COMMAND_CONFIG"),
        (None, Some(urls)) if profile.source != ValueSource::CommandLine => {
            (urls, ValueSource::EnvVariable, URL_VARIABLE)
        }
        (None, _) => return Ok(profile.registry_urls.clone()),
    };
    let are_variables = [source, profile.source] == [ValueSource::EnvVariable; 2];
    if are_variables && profile.registry_urls.is_some() && !has_registry(profile, &urls) {
        let (name, shown) = (&profile.name, shown_urls(&urls));
        return Err(CliError::Usage(format!(
            "JACKDAW_PROFILE and {origin} name different registries: profile {name} does not list {shown}; unset one of \
             them, or pass --profile {name}"
        )));
    }
    Ok(Some(urls))
}

/// Hides URLs that may contain a password.
pub fn shown_urls(urls: &str) -> &str {
    if urls.contains('@') { "(hidden)" } else { urls }
}

/// Whether the profile lists all of these URLs.
fn has_registry(profile: &Profile, urls: &str) -> bool {
    fn each(urls: &str) -> impl Iterator<Item = &str> {
        urls.split(',').map(|url| url.trim().trim_end_matches('/'))
    }
    profile.registry_urls.as_deref().is_some_and(|own| each(urls).all(|url| each(own).any(|it| it == url)))
}

/// The properties for the registry at `urls`. Those of a profile are only for its own registry.
pub fn properties_for(urls: &str, properties: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let is_withheld = PROFILE.get().is_some_and(|it| it.other_properties.is_none() && !has_registry(it, urls));
    if is_withheld { BTreeMap::new() } else { properties.clone() }
}

impl From<RegistryError> for CliError {
    fn from(error: RegistryError) -> CliError {
        CliError::Failed(error.to_string())
    }
}
