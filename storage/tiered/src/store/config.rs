//! The settings of a store, and the client that they select.

use std::error::Error as _;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{BackoffConfig, ClientConfigKey, ObjectStore, RetryConfig, StaticCredentialProvider};

use super::connector::Connector;
use super::stats::describe;
use crate::error::{Error, Result};

/// The location of a store and its credentials. Values that are not set come from the provider's usual environment variables
/// (`AWS_*`, `GOOGLE_*`, `AZURE_*`), and credentials finally from the metadata service of the machine.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreConfig {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`.
    pub url: String,
    /// The `http://` or `https://` address of a server that replaces the provider's.
    pub endpoint: Option<String>,
    /// The region of an S3 bucket.
    pub region: Option<String>,
    /// The access key id for S3, or the storage account for Azure.
    pub access_key: Option<String>,
    /// The secret access key for S3, the account key for Azure, or for Google the JSON key of a service account or its path.
    pub secret_key: Option<String>,
    /// The deadline of one request, including its retries. Uploads of more than 1 MiB get eight times as long.
    pub timeout: Duration,
    /// Whether a failed request is retried until its deadline, and not only a few times. A command needs that, because a failure
    /// ends it. A broker reports the failure early, and repeats its work later.
    pub retries_until_deadline: bool,
}

impl fmt::Debug for StoreConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreConfig").field("url", &self.url).field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Provider {
    S3,
    Google,
    Azure,
    File,
}

/// A parsed URL.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) provider: Provider,
    /// Empty for a directory.
    pub(super) bucket: String,
    /// Without a slash at either end.
    pub(super) prefix: String,
}

impl StoreConfig {
    /// The settings for `url`, with a deadline of 30 s.
    pub fn new(url: impl Into<String>) -> StoreConfig {
        let timeout = Duration::from_secs(30);
        StoreConfig {
            url: url.into(),
            endpoint: None,
            region: None,
            access_key: None,
            secret_key: None,
            timeout,
            retries_until_deadline: false,
        }
    }

    /// Checks the settings without any IO.
    pub fn validate(&self) -> Result<()> {
        self.location().map(drop)
    }

    pub(super) fn location(&self) -> Result<Location> {
        let location = parse_url(&self.url)?;
        let invalid = |message: &str| Err(Error::Config(message.to_owned()));
        if self.endpoint.as_deref().is_some_and(|endpoint| !is_endpoint(endpoint)) {
            return invalid(
                "the object store's endpoint must be http://HOST[:PORT] or https://HOST[:PORT], without credentials",
            );
        }
        if location.provider == Provider::S3 && self.access_key.is_some() != self.secret_key.is_some() {
            return invalid("the object store has only one of access key and secret key: set both or neither");
        }
        // The client panics on values that are invalid in a URL or a header.
        if self.region.as_deref().is_some_and(|region| !is_name(region)) {
            return invalid("the object store's region must be a name such as us-east-1");
        }
        if self.access_key.as_deref().is_some_and(|key| !is_token(key)) {
            return invalid("the object store's access key contains a space or a special character: remove it");
        }
        if self.timeout.is_zero() {
            return invalid("the object store's timeout must be positive");
        }
        Ok(location)
    }

    /// Builds the client. It sends no request.
    #[expect(deprecated, reason = "ring lacks post-quantum algorithms, and the provider that has them needs cmake")]
    pub(super) fn client(&self, location: &Location) -> Result<Arc<dyn ObjectStore>> {
        // This fails only if a provider is installed already.
        let _ = rustls::crypto::ring::default_provider().install_default();
        match location.provider {
            Provider::S3 => self.s3(&location.bucket),
            Provider::Google => self.google(&location.bucket),
            Provider::Azure => self.azure(&location.bucket),
            Provider::File => Ok(Arc::new(LocalFileSystem::new().with_fsync(true))),
        }
    }

    fn unusable(&self, reason: impl fmt::Display) -> Error {
        Error::Config(format!("cannot use the object store {}: {reason}", self.url))
    }

    /// The client's own message omits the cause, such as a container image without CA certificates.
    fn build_error(&self, error: &object_store::Error) -> Error {
        let reason = describe(error);
        let fix =
            if reason.contains("CA certificates") { "; install them, or name a bundle in SSL_CERT_FILE" } else { "" };
        self.unusable(format!("{reason}{fix}"))
    }

    fn s3(&self, bucket: &str) -> Result<Arc<dyn ObjectStore>> {
        // Not every S3-compatible server has bulk deletion.
        let mut builder = AmazonS3Builder::from_env()
            .with_bucket_name(bucket)
            .with_retry(self.retry())
            .with_http_connector(Connector)
            .with_disable_bulk_delete(true);
        if let Some(endpoint) = &self.endpoint {
            // This key overrides all of the environment's variables for the endpoint.
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
        }
        if let Some(region) = &self.region {
            builder = builder.with_region(region);
        }
        if let (Some(key_id), Some(secret_key)) = (self.access_key.clone(), self.secret_key.clone()) {
            // A session token in the environment belongs to other keys.
            let credential = AwsCredential { key_id, secret_key, token: None };
            builder = builder.with_credentials(Arc::new(StaticCredentialProvider::new(credential)));
        }
        for (key, value) in self.http_options() {
            builder = builder.with_config(AmazonS3ConfigKey::Client(key), value);
        }
        check_s3_variables(&builder, self.access_key.is_some())?;
        Ok(Arc::new(builder.build().map_err(|error| self.build_error(&error))?))
    }

    fn google(&self, bucket: &str) -> Result<Arc<dyn ObjectStore>> {
        let mut builder = match &self.secret_key {
            Some(key) if key.contains('{') => {
                GoogleCloudStorageBuilder::new().with_service_account_key(escape_line_breaks(key))
            }
            Some(path) => GoogleCloudStorageBuilder::new().with_service_account_path(path),
            None => GoogleCloudStorageBuilder::from_env(),
        };
        if let Some(endpoint) = &self.endpoint {
            builder = builder.with_base_url(endpoint.trim_end_matches('/'));
        }
        for (key, value) in self.http_options() {
            builder = builder.with_config(GoogleConfigKey::Client(key), value);
        }
        // Bulk deletion needs Google's JSON API, which an endpoint may lack. All other requests use the XML API.
        builder = builder.with_disable_bulk_delete(true);
        match builder.with_bucket_name(bucket).with_retry(self.retry()).with_http_connector(Connector).build() {
            Ok(client) => Ok(Arc::new(client)),
            // The JSON parser's message can quote the private key.
            Err(error) if error.to_string().contains("invalid type") => {
                Err(self.unusable("the credentials are not the JSON key of a service account"))
            }
            // The client's message has the path, which may be a secret of another kind.
            Err(error) if self.secret_key.is_some() && error.to_string().contains("open service account file") => {
                let cause = std::iter::successors(error.source(), |it| (*it).source()).last().unwrap_or(&error);
                Err(self.unusable(format!(
                    "the secret key is neither the JSON key of a service account nor the path of a readable file: {cause}"
                )))
            }
            Err(error) => Err(self.build_error(&error)),
        }
    }

    fn azure(&self, container: &str) -> Result<Arc<dyn ObjectStore>> {
        // A token or a credential type in the environment would override the key in the settings.
        let has_key = self.access_key.is_some() && self.secret_key.is_some();
        let builder = if has_key { MicrosoftAzureBuilder::new() } else { MicrosoftAzureBuilder::from_env() };
        let mut builder =
            builder.with_container_name(container).with_retry(self.retry()).with_http_connector(Connector);
        if let Some(endpoint) = &self.endpoint {
            builder = builder.with_endpoint(endpoint.clone());
        }
        if let Some(account) = &self.access_key {
            builder = builder.with_account(account);
        }
        if let Some(key) = &self.secret_key {
            builder = builder.with_access_key(key);
        }
        for (key, value) in self.http_options() {
            builder = builder.with_config(AzureConfigKey::Client(key), value);
        }
        Ok(Arc::new(builder.build().map_err(|error| self.build_error(&error))?))
    }

    /// Retries end well before the deadline, so that the error names the cause instead of the deadline.
    fn retry(&self) -> RetryConfig {
        let mut backoff =
            BackoffConfig { init_backoff: Duration::from_millis(50), max_backoff: Duration::from_secs(2), base: 3.0 };
        if self.retries_until_deadline {
            // The last pause begins just before the retries end, and must not reach the deadline either.
            backoff.max_backoff = (self.timeout / 16).clamp(backoff.init_backoff, backoff.max_backoff);
        }
        let max_retries = if self.retries_until_deadline { usize::MAX } else { 4 };
        RetryConfig { backoff, max_retries, retry_timeout: self.timeout / 4 * 3 }
    }

    fn http_options(&self) -> Vec<(ClientConfigKey, String)> {
        // An attempt gets half of the deadline, so that a request on a dead connection is retried once.
        let mut options = vec![(ClientConfigKey::Timeout, format!("{}ms", self.timeout.as_millis().div_ceil(2)))];
        if self.endpoint.as_deref().is_some_and(|endpoint| endpoint.starts_with("http://")) {
            options.push((ClientConfigKey::AllowHttp, "true".to_owned()));
            // A machine without CA certificates can still use plain HTTP.
            if self.secret_key.is_some() && self.url.starts_with("s3://") {
                options.push((ClientConfigKey::NoSystemCertificates, "true".to_owned()));
            }
        }
        options
    }
}

/// Rejects values from the environment that the client would panic on. Those from the settings have been checked already.
pub(super) fn check_s3_variables(builder: &AmazonS3Builder, has_keys: bool) -> Result<()> {
    let is_invalid = |key, is_valid: fn(&str) -> bool| builder.get_config_value(&key).is_some_and(|it| !is_valid(&it));
    let has_s3_endpoint = builder.get_config_value(&AmazonS3ConfigKey::S3Endpoint).is_some();
    let variables = [
        ("AWS_ACCESS_KEY_ID", !has_keys && is_invalid(AmazonS3ConfigKey::AccessKeyId, is_token)),
        ("AWS_SESSION_TOKEN", !has_keys && is_invalid(AmazonS3ConfigKey::Token, is_token)),
        ("AWS_REGION", is_invalid(AmazonS3ConfigKey::Region, is_name)),
        ("AWS_ENDPOINT_URL_S3", is_invalid(AmazonS3ConfigKey::S3Endpoint, is_endpoint)),
        ("AWS_ENDPOINT_URL", !has_s3_endpoint && is_invalid(AmazonS3ConfigKey::Endpoint, is_endpoint)),
    ];
    let Some((name, _)) = variables.into_iter().find(|(_, is_invalid)| *is_invalid) else { return Ok(()) };
    Err(Error::Config(format!("the environment variable {name} is invalid: check it for spaces and line breaks")))
}

/// Restores the `\n` in the strings of a JSON key, which the parser of a properties file has turned into line breaks.
fn escape_line_breaks(json: &str) -> String {
    // No value of a key contains a quote, so every second part is a string.
    let escape =
        |(index, part): (usize, &str)| if index % 2 == 1 { part.replace('\n', "\\n") } else { part.to_owned() };
    json.split('"').enumerate().map(escape).collect::<Vec<_>>().join("\"")
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

fn is_token(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn is_endpoint(text: &str) -> bool {
    (text.starts_with("http://") || text.starts_with("https://"))
        && !text.contains(['@', '?', '#'])
        && text.parse::<hyper::Uri>().is_ok()
        && reqwest::Url::parse(text).is_ok()
}

fn parse_url(url: &str) -> Result<Location> {
    if !url.starts_with("file://") && url.contains(['@', '?']) {
        // The message omits the URL, which may contain a secret.
        let message = "the object store's URL must not contain credentials or a query: use the settings for the keys";
        return Err(Error::Config(message.to_owned()));
    }
    let invalid = |reason: &str| {
        Error::Config(format!(
            "the object store's URL {url:?} {reason}: use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX \
             or file:///PATH"
        ))
    };
    let (scheme, rest) = url.split_once("://").ok_or_else(|| invalid("has no scheme"))?;
    let provider = match scheme {
        "s3" => Provider::S3,
        "gs" => Provider::Google,
        "az" => Provider::Azure,
        "file" => Provider::File,
        _ => return Err(invalid("has an unknown scheme")),
    };
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let prefix = Path::parse(prefix).map_err(|_| invalid("has an empty, relative or invalid path component"))?;
    if provider == Provider::File {
        if !bucket.is_empty() || prefix.is_root() {
            return Err(invalid("does not name an absolute path below the root"));
        }
    } else if !is_name(bucket) {
        return Err(invalid("has no valid bucket name"));
    }
    Ok(Location { provider, bucket: bucket.to_owned(), prefix: prefix.into() })
}
