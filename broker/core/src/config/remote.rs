//! The settings of tiered storage, of the broker and of a topic.

use std::fmt;

use super::error::ConfigError;
use super::invalid_value::invalid;
use super::values::Values;
use crate::metadata::names;

/// The broker setting that enables tiered storage.
pub(crate) const URL: &str = "remote.log.storage.url";
/// The topic setting that enables tiered storage.
pub(crate) const ENABLE: &str = "remote.storage.enable";
/// The topic setting without which [`ENABLE`] cannot become false.
pub(crate) const DELETE_ON_DISABLE: &str = "remote.log.delete.on.disable";
/// The broker setting that suspends expiry and sweeping.
pub const DELETION_HOLD: &str = "log.deletion.hold.until.ms";
/// The value of [`DELETION_HOLD`] from a restore until the active controller sets the time.
pub const HOLD_NOT_STARTED: i64 = -1;
/// The topic setting that enables backups.
pub(crate) const BACKUP: &str = "remote.backup.enable";
pub(crate) const BACKUP_DEFAULT: &str = "log.remote.backup.enable";

const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
const SCHEMES: [&str; 4] = ["s3://", "gs://", "az://", "file:///"];
/// The value of a local limit that stands for the total one.
const AS_TOTAL: i64 = -2;

/// The object store, and how the broker uses it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteSettings {
    /// `remote.log.storage.url`; none if tiered storage is off.
    pub url: Option<String>,
    /// `remote.log.storage.endpoint`
    pub endpoint: Option<String>,
    /// `remote.log.storage.region`
    pub region: Option<String>,
    /// `remote.log.storage.access.key.id`
    pub access_key_id: Option<String>,
    secret_access_key: Option<Secret>,
    /// `remote.log.storage.request.timeout.ms`
    pub request_timeout_ms: u64,
    /// `remote.log.cache.bytes`
    pub cache_bytes: usize,
    /// `remote.log.upload.buffer.bytes`.
    pub upload_buffer_bytes: usize,
    /// `remote.log.checkpoint.interval.ms`
    pub checkpoint_interval_ms: u64,
    /// `remote.log.sweep.grace.ms`
    pub sweep_grace_ms: u64,
    /// `remote.log.manager.task.interval.ms`
    pub task_interval_ms: u64,
    /// `remote.log.manager.copier.thread.pool.size`
    pub copier_threads: usize,
    /// `remote.log.manager.copy.max.bytes.per.second`; none for no limit.
    pub copy_max_bytes_per_second: Option<u64>,
    /// `remote.log.manager.fetch.max.bytes.per.second`; none for no limit.
    pub fetch_max_bytes_per_second: Option<u64>,
    /// `remote.fetch.max.wait.ms`
    pub fetch_max_wait_ms: u64,
    /// `remote.list.offsets.request.timeout.ms`
    pub list_offsets_timeout_ms: u64,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub follower_skips_tiered: bool,
}

#[derive(Clone, PartialEq, Eq)]
struct Secret(String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl RemoteSettings {
    pub(super) fn from_values(v: &Values) -> RemoteSettings {
        let unsigned = |name: &str| u64::try_from(v.long(name)).unwrap_or(0);
        let rate = |name: &str| (v.long(name) < i64::MAX).then(|| unsigned(name));
        RemoteSettings {
            url: text(v, URL),
            endpoint: text(v, "remote.log.storage.endpoint"),
            region: text(v, "remote.log.storage.region"),
            access_key_id: text(v, "remote.log.storage.access.key.id"),
            secret_access_key: text(v, "remote.log.storage.secret.access.key").map(Secret),
            request_timeout_ms: unsigned("remote.log.storage.request.timeout.ms"),
            follower_skips_tiered: v.flag("follower.fetch.last.tiered.offset.enable"),
            upload_buffer_bytes: v.size("remote.log.upload.buffer.bytes"),
            cache_bytes: v.size("remote.log.cache.bytes"),
            checkpoint_interval_ms: unsigned("remote.log.checkpoint.interval.ms"),
            sweep_grace_ms: unsigned("remote.log.sweep.grace.ms"),
            task_interval_ms: unsigned("remote.log.manager.task.interval.ms"),
            copier_threads: v.size("remote.log.manager.copier.thread.pool.size"),
            copy_max_bytes_per_second: rate("remote.log.manager.copy.max.bytes.per.second"),
            fetch_max_bytes_per_second: rate("remote.log.manager.fetch.max.bytes.per.second"),
            fetch_max_wait_ms: unsigned("remote.fetch.max.wait.ms"),
            list_offsets_timeout_ms: unsigned("remote.list.offsets.request.timeout.ms"),
        }
    }

    /// `remote.log.storage.secret.access.key`
    pub fn secret_access_key(&self) -> Option<&str> {
        self.secret_access_key.as_ref().map(|secret| secret.0.as_str())
    }
}

fn text(values: &Values, name: &str) -> Option<String> {
    values.text(name).filter(|text| !text.is_empty())
}

/// How a topic uses tiered storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicRemote {
    /// `remote.storage.enable`
    pub enabled: bool,
    /// `remote.log.copy.disable`
    pub copy_disabled: bool,
    /// `remote.log.delete.on.disable`
    pub delete_on_disable: bool,
    /// `local.retention.ms`, or `retention.ms` if that is -2. -1: no limit.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, or `retention.bytes` if that is -2. -1: no limit.
    pub local_retention_bytes: i64,
    /// `remote.upload.max.age.ms`. -1: no limit.
    pub upload_max_age_ms: i64,
}

impl TopicRemote {
    pub(super) fn read(long: impl Fn(&str) -> i64, flag: impl Fn(&str) -> bool) -> TopicRemote {
        let local = |name, total| Some(long(name)).filter(|limit| *limit != AS_TOTAL).unwrap_or_else(|| long(total));
        TopicRemote {
            enabled: flag(ENABLE),
            copy_disabled: flag("remote.log.copy.disable"),
            delete_on_disable: flag(DELETE_ON_DISABLE),
            local_retention_ms: local("local.retention.ms", "retention.ms"),
            local_retention_bytes: local("local.retention.bytes", "retention.bytes"),
            upload_max_age_ms: long("remote.upload.max.age.ms"),
        }
    }

    /// Whether leaders upload segments.
    pub fn uploads(&self) -> bool {
        self.enabled && !self.copy_disabled
    }

    /// Checks the settings of a topic against each other, by Kafka's rules. `total` is `retention.ms` and `retention.bytes`.
    pub(super) fn check(&self, topic: &str, compact: bool, total: [i64; 2], has_url: bool) -> Result<(), ConfigError> {
        if !self.enabled {
            return Ok(());
        }
        let reject = |message: String| Err(ConfigError::new(ENABLE, Some("true"), message));
        if !has_url {
            return reject(format!(
                "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log \
                 storage. For {ENABLE}=true on topic {topic}, set {URL} on every node."
            ));
        }
        if names::is_internal(topic) {
            return reject(format!("Topic {topic}: {ENABLE}=true is not allowed for an internal topic."));
        }
        if compact {
            return reject(format!(
                "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty \
                 list. Topic {topic} is compacted, so it needs {ENABLE}=false. {BACKUP}=true copies it to the bucket instead."
            ));
        }
        let limits = [("ms", self.local_retention_ms), ("bytes", self.local_retention_bytes)];
        for ((unit, local), total) in limits.into_iter().zip(total) {
            let (name, value) = (format!("local.retention.{unit}"), local.to_string());
            let message = if total >= 0 && local < 0 {
                invalid(&name, &value, &format!("Value must not be -1 as retention.{unit} value is set as {total}."))
            } else if total >= 0 && local > total {
                invalid(&name, &value, &format!("Value must not be more than retention.{unit} property value: {total}"))
            } else if self.copy_disabled && local != total {
                format!(
                    "When `remote.log.copy.disable` is set to true, the `{name}` and `retention.{unit}` must be set to \
                     the identical value because there will be no more logs copied to the remote storage. \
                     {name}={local} must be -2 or equal to {total}."
                )
            } else {
                continue;
            };
            return Err(ConfigError::new(&name, Some(&value), message));
        }
        Ok(())
    }
}

/// Checks a topic that has [`BACKUP`]`=true` among its own settings.
pub(super) fn check_backup(topic: &str, has_url: bool) -> Result<(), ConfigError> {
    let problem = match (has_url, names::is_internal(topic)) {
        (false, _) => format!("needs an object store: set {URL} on every node"),
        (true, true) => "is not allowed for an internal topic. Group offsets are uploaded without it".to_owned(),
        (true, false) => return Ok(()),
    };
    Err(ConfigError::new(BACKUP, Some("true"), format!("Topic {topic}: {BACKUP}=true {problem}.")))
}

/// The setting that contradicts the others, with the message.
pub(super) fn contradiction(values: &Values) -> Option<(&'static str, String)> {
    let is_wanted = values.flag(SYSTEM_ENABLE);
    match text(values, URL) {
        None if is_wanted => Some((
            SYSTEM_ENABLE,
            format!(
                "{SYSTEM_ENABLE}=true enables tiered storage, which needs {URL}, such as s3://bucket/prefix. Java plugins \
                 are not loaded."
            ),
        )),
        Some(url) if !SCHEMES.iter().any(|scheme| url.starts_with(scheme)) => {
            Some((URL, format!("{URL}={url} must begin with one of {}.", SCHEMES.join(", "))))
        }
        Some(_) if !is_wanted && values.given(SYSTEM_ENABLE).is_some() => {
            Some((SYSTEM_ENABLE, format!("{SYSTEM_ENABLE}=false contradicts {URL}: remove one of them.")))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
