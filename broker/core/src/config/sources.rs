//! Reading the places where values are given. Nothing is judged here but whether a place can be read.

mod files;
mod host;
pub(super) mod mounts;
pub(super) mod volumes;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_security::properties::{self, Pair};
use jackdaw_security::sasl::allowed_urls::{self, ALLOWED_URLS};

use super::error::ConfigError;
use super::values::{Given, Origin, is_as_good_as_none};
use super::{definition, table};
pub use files::{read_file, read_named_file};
pub(super) use host::host_name;

/// What the command line and the environment give.
#[derive(Clone, Debug, Default)]
pub struct ConfigSources {
    /// A `server.properties` file.
    pub file: Option<PathBuf>,
    /// Environment variables; those that mean nothing here are passed over.
    pub env: BTreeMap<String, String>,
    /// `--override key=value`, in order.
    pub overrides: Vec<(String, String)>,
    /// `--data-dir`: stands over `log.dirs` and `log.dir`.
    pub data_dir: Option<PathBuf>,
    /// `--listen host:port` or `--listen NAME://host:port`, any number: stands over `listeners`.
    pub listen: Vec<String>,
    /// `--add-scram SCRAM-SHA-256=[name=...,password=...]`, any number.
    pub add_scram: Vec<String>,
    /// The memory of the machine or container, which the default budgets follow.
    pub memory_bytes: Option<u64>,
}

impl ConfigSources {
    /// This process's environment, as far as it is text.
    pub fn process_env() -> BTreeMap<String, String> {
        std::env::vars_os().filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?))).collect()
    }
}

/// Variables of Kafka's images and start scripts that set something other than a broker setting.
const NOT_SETTINGS: &[&str] = &[
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CLIENT_SASL_MECHANISM",
    "KAFKA_CLIENT_USERS",
    "KAFKA_CLUSTER_ID",
    "KAFKA_CONFIG",
    "KAFKA_CONF_DIR",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_DEBUG",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    INITIAL_CONTROLLERS,
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    BITNAMI_CLUSTER_ID,
    BITNAMI_LOG_DIRS,
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_OPTS",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
    "KAFKA_SSL_KEYSTORE_CREDENTIALS",
    "KAFKA_SSL_KEYSTORE_FILENAME",
    "KAFKA_SSL_KEY_CREDENTIALS",
    "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
    "KAFKA_SSL_TRUSTSTORE_FILENAME",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_USER",
    "KAFKA_VERSION",
    "KAFKA_VOLUME_DIR",
];

/// What Bitnami's image calls `CLUSTER_ID`.
pub(super) const BITNAMI_CLUSTER_ID: &str = "KAFKA_KRAFT_CLUSTER_ID";

/// An old name of `KAFKA_CFG_LOG_DIRS`.
const BITNAMI_LOG_DIRS: &str = "KAFKA_LOGS_DIRS";

/// What settings begin with in Bitnami's image.
pub(super) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";

/// The same, for families: logging and JMX of the JVM, TLS in Bitnami's image, and what Kubernetes adds for a service named `kafka`.
const NOT_SETTINGS_PREFIXES: &[&str] =
    &["KAFKA_JMX_", "KAFKA_LOG4J", "KAFKA_DEBUG_", "KAFKA_SERVICE_", "KAFKA_PORT_", "KAFKA_PORT", "KAFKA_TLS_"];

/// Variables that Jackdaw's own image sets: what holds in a container where nobody says otherwise.
pub(super) const IMAGE_ADVERTISED: &str = "JACKDAW_IMAGE_ADVERTISED_LISTENERS";
const IMAGE_LOG_DIRS: &str = "JACKDAW_IMAGE_LOG_DIRS";

const ADVERTISED: &str = "advertised.listeners";
/// The settings that name controllers or their listeners.
const CONTROLLERS: &[&str] =
    &["controller.listener.names", "controller.quorum.bootstrap.servers", "controller.quorum.voters"];
/// The first voters, in Bitnami's image.
pub(super) const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";

/// The values given, the strongest source's where several give one.
pub(super) struct Collected {
    pub(super) values: BTreeMap<String, Given>,
    pub(super) cluster_id: Option<String>,
    pub(super) warnings: Vec<String>,
    pub(super) errors: Vec<ConfigError>,
}

/// Reads all sources, weakest first.
pub(super) fn collect(sources: &ConfigSources) -> Collected {
    let mut all = Collected { values: BTreeMap::new(), cluster_id: None, warnings: Vec::new(), errors: Vec::new() };
    let file = mounts::config_file(sources.file.as_deref(), &sources.env);
    if let Some(file) = &file {
        all.read_file(file);
    }
    if let Some(urls) = allowed_urls::from_jvm_options(&sources.env) {
        all.set(ALLOWED_URLS, &urls, Origin::Environment("KAFKA_OPTS".to_owned()));
    }
    for (key, variable, value) in settings_of_environment(&sources.env) {
        all.set(&key, &join_lines(&key, value), Origin::Environment(variable.to_owned()));
    }
    let given = |variable: &str| sources.env.get(variable).map(|value| value.trim()).filter(|value| !value.is_empty());
    all.cluster_id = given("CLUSTER_ID").or_else(|| given(BITNAMI_CLUSTER_ID)).map(str::to_owned);
    let image_dir = given(IMAGE_LOG_DIRS);
    if let Some(dir) = image_dir.filter(|dir| given("KAFKA_LOG_DIRS").is_none() && may_hold_data(dir)) {
        all.stay_in(dir, Origin::Environment(IMAGE_LOG_DIRS.to_owned()));
    } else if sources.env.get("KAFKA_LOG_DIRS").is_some_and(|dirs| dirs.trim().is_empty()) {
        all.stay_in_log_dir(image_dir);
    }
    for (key, value) in &sources.overrides {
        all.set(key.trim(), value, Origin::Argument("--override"));
    }
    if let Some(dir) = &sources.data_dir {
        all.set("log.dirs", &dir.display().to_string(), Origin::Argument("--data-dir"));
    }
    if sources.listen.is_empty() {
        all.derive_listeners(&sources.env);
    } else {
        all.listen(&sources.listen);
    }
    if let Some(dir) = image_dir.filter(|_| !all.gives(&["log.dirs", "log.dir"])) {
        let dir = volumes::data_dir(&sources.env, given(BITNAMI_LOG_DIRS)).unwrap_or_else(|| dir.to_owned());
        all.set("log.dirs", &dir, Origin::Environment(IMAGE_LOG_DIRS.to_owned()));
    }
    // As in Bitnami's image, a stored cluster id overrides this variable.
    if all.cluster_id.is_none() && !all.list("log.dirs").into_iter().chain(all.list("log.dir")).any(may_hold_data) {
        all.cluster_id = given("KAFKA_CLUSTER_ID").map(str::to_owned);
    }
    // An advertised address is meant for other hosts. Every valid file of Apache Kafka names its controllers, and keeps Kafka's
    // default, which is all addresses.
    let is_advertised = all.gives(&[ADVERTISED]) || given(IMAGE_ADVERTISED).is_some();
    let is_of_kafka = file.is_some() && (all.gives(CONTROLLERS) || given(INITIAL_CONTROLLERS).is_some());
    if !all.values.contains_key("listeners") && !is_advertised && !is_of_kafka {
        all.set("listeners", "PLAINTEXT://127.0.0.1:9092", Origin::Default);
    }
    all
}

/// Whether a broker has kept its data there; `None` if that cannot be checked.
fn holds_data(dir: &str) -> Option<bool> {
    let meta = Path::new(dir).join("meta.properties");
    Some(meta.try_exists().ok()? && !is_placeholder(&meta))
}

/// The first entries of `dir` other than `lost+found` and hidden files, such as `.gitkeep`; `None` if it cannot be read.
#[expect(clippy::disallowed_methods, reason = "the container's volumes are not data directories")]
fn visible_entries(dir: &Path) -> Option<Vec<PathBuf>> {
    // A volume of unrelated data may have millions.
    const MOST: usize = 1000;
    let is_ignored = |name: OsString| name == "lost+found" || name.as_encoded_bytes().starts_with(b".");
    let visible =
        std::fs::read_dir(dir).ok()?.filter(|entry| !entry.as_ref().is_ok_and(|it| is_ignored(it.file_name())));
    visible.take(MOST).map(|entry| Some(entry.ok()?.path())).collect()
}

/// The first line of the `meta.properties` that `kafka-storage format` leaves for start scripts.
pub const PLACEHOLDER_HEADER: &str =
    "# Written by kafka-storage format. The broker replaces this file at its first startup.\n";

/// Whether `meta_properties` is from `kafka-storage format`, and not from a broker.
pub fn is_placeholder(meta_properties: &Path) -> bool {
    read_file(meta_properties).is_ok_and(|bytes| bytes.starts_with(PLACEHOLDER_HEADER.as_bytes()))
}

/// A configured directory that cannot be checked is not replaced by another one: opening it reports the error.
fn may_hold_data(dir: &str) -> bool {
    holds_data(dir) != Some(false)
}

impl Collected {
    /// Whether one of these settings is given, and not empty.
    fn gives(&self, settings: &[&str]) -> bool {
        settings.iter().filter_map(|key| self.values.get(*key)).any(|given| !given.value.trim().is_empty())
    }

    fn list(&self, key: &str) -> Vec<&str> {
        self.values.get(key).map(|given| definition::list(&given.value)).unwrap_or_default()
    }

    fn is_from_environment(&self, key: &str) -> bool {
        self.values.get(key).is_some_and(|given| matches!(given.origin, Origin::Environment(_)))
    }

    /// Without `KAFKA_LISTENERS`, the images of Apache and Confluent listen on each advertised port. A single `PLAINTEXT`
    /// listener stays on Kafka's default port, to which its advertised port may be forwarded, unless those images would start
    /// with these variables. They start no controller without `KAFKA_LISTENERS`.
    fn derive_listeners(&mut self, env: &mounts::Env) {
        let advertised = self.list(ADVERTISED);
        let is_for_other_image = mounts::is_in_image(env)
            && self.list("process.roles") == ["broker"]
            && !env.keys().any(|name| name.starts_with(BITNAMI_PREFIX));
        let is_default = advertised.iter().all(|entry| entry.to_ascii_uppercase().starts_with("PLAINTEXT://"));
        if is_default && !is_for_other_image || self.gives(&["listeners"]) || !self.is_from_environment(ADVERTISED) {
            return;
        }
        let everywhere =
            |entry: &&str| Some(format!("{}://:{}", entry.split_once("://")?.0, entry.rsplit_once(':')?.1));
        if let Some(listeners) = advertised.iter().map(everywhere).collect::<Option<Vec<_>>>() {
            self.set("listeners", &listeners.join(","), Origin::Derived(ADVERTISED));
        }
    }

    /// Earlier images keep their data in this folder, whatever a file or `KAFKA_CFG_LOG_DIRS` says. It is not left
    /// behind for an empty one.
    fn stay_in(&mut self, dir: &str, origin: Origin) {
        if let Some(other) = self.values.get("log.dirs").filter(|other| other.value != dir) {
            self.warnings.push(format!(
                "log.dirs={} ({}) is not used: the data of this broker is in {dir}. To use the other directory, move \
                 the data and set KAFKA_LOG_DIRS.",
                other.value, other.origin
            ));
        }
        self.set("log.dirs", dir, origin);
    }

    /// Earlier releases took an empty `KAFKA_LOG_DIRS` for "only `log.dir`". Data in there is not left behind for the
    /// folders of a file that have none, nor for that of the image.
    fn stay_in_log_dir(&mut self, image_dir: Option<&str>) {
        let given = |key: &str| self.values.get(key).map(|given| given.value.clone());
        let (dirs, log_dir) = (given("log.dirs"), given("log.dir"));
        let of_image = image_dir.filter(|_| log_dir.is_none()).map(str::to_owned);
        let Some(dirs) = dirs.filter(|dirs| !dirs.trim().is_empty()).or(of_image) else { return };
        let default = || table::broker().get("log.dir").and_then(|def| def.default).unwrap_or_default().to_owned();
        let dir = log_dir.unwrap_or_else(default);
        if holds_data(&dir) == Some(true) && !dirs.split(',').any(|other| may_hold_data(other.trim())) {
            self.stay_in(&dir, Origin::Environment("KAFKA_LOG_DIRS".to_owned()));
        }
    }

    /// Takes a value over those of weaker sources. Where it is as good as none, what a weaker source says stands, else
    /// the default. An empty id of the node is refused later if no source names one: the default may be the id of
    /// another node of the cluster.
    fn set(&mut self, key: &str, value: &str, origin: Origin) {
        let may_be_unset = key != "node.id" || self.gives(&["node.id", "broker.id"]);
        if may_be_unset && is_as_good_as_none(key, value, &origin) {
            self.warnings.push(format!("{key} is empty and is treated as not set ({origin})"));
            return;
        }
        self.values.insert(key.to_owned(), Given { value: value.to_owned(), origin });
    }

    #[expect(clippy::disallowed_methods, reason = "the one file that the broker reads outside its data directories")]
    fn read_file(&mut self, path: &Path) {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) => {
                let message = format!("Cannot read the configuration file {}: {error}.", path.display());
                self.errors.push(ConfigError::new("config file", None, message));
                return;
            }
        };
        let pairs = match properties::parse(&bytes) {
            Ok(pairs) => pairs,
            Err(error) => {
                let message = format!("Cannot read the configuration file {}: {error}.", path.display());
                self.errors.push(ConfigError::new("config file", None, message));
                return;
            }
        };
        let shared = Arc::new(path.to_path_buf());
        let mut lines = BTreeMap::new();
        for Pair { line, key, value } in pairs {
            if let Some(first) = lines.insert(key.clone(), line) {
                let file = path.display();
                self.warnings
                    .push(format!("{file}:{line}: {key} was already set in line {first}; the last value is used."));
            }
            self.set(&key, &value, Origin::File { path: Arc::clone(&shared), line: Some(line) });
        }
    }

    /// `--listen` replaces all listeners; the advertised addresses belonged to those.
    fn listen(&mut self, addresses: &[String]) {
        let named = |address: &String| {
            if address.contains("://") { address.clone() } else { format!("PLAINTEXT://{address}") }
        };
        let listeners = addresses.iter().map(named).collect::<Vec<_>>().join(",");
        self.set("listeners", &listeners, Origin::Argument("--listen"));
        if let Some(given) = self.values.get("advertised.listeners")
            && !matches!(given.origin, Origin::Argument(_))
            && let Some(given) = self.values.remove("advertised.listeners")
        {
            self.warnings.push(format!(
                "advertised.listeners={} ({}) belongs to the listeners that --listen replaces and is not used; pass \
                 --override advertised.listeners=... to advertise another address.",
                given.value, given.origin
            ));
        }
    }
}

/// Joins continuation lines, as happens when the images of Apache and Confluent write a variable into a properties file. Folded
/// YAML leaves a space in place of the line break. All other backslashes stay, and in a password that one stays too.
fn join_lines(key: &str, mut value: &str) -> String {
    let is_secret = key.contains("password") || key.contains("secret");
    let mut joined = String::with_capacity(value.len());
    while let Some((before, after)) = value.split_once('\\') {
        let (kept, rest) = if let Some(line) = after.strip_prefix('\n').or_else(|| after.strip_prefix("\r\n")) {
            ("", line.trim_start_matches([' ', '\t']))
        } else if let Some(rest) = after.strip_prefix('\\') {
            ("\\\\", rest)
        } else {
            (if after.starts_with([' ', '\t']) && !is_secret { "" } else { "\\" }, after)
        };
        joined.extend([before, kept]);
        value = rest;
    }
    joined + value
}

/// The settings that the environment gives, weakest first, with the variable of each.
fn settings_of_environment(env: &BTreeMap<String, String>) -> Vec<(String, &str, &str)> {
    // Kubernetes tells each container of each service, by variables that begin with the service's name.
    let services = env.keys().filter_map(|variable| {
        let service = variable.strip_suffix("_SERVICE_HOST")?;
        env.contains_key(&format!("{service}_SERVICE_PORT")).then_some(service)
    });
    let services: Vec<&str> = services.collect();
    let of_service = |variable: &str| {
        let rest = services.iter().find_map(|service| variable.strip_prefix(service));
        rest.is_some_and(|rest| rest == "_PORT" || rest.starts_with("_PORT_") || rest.starts_with("_SERVICE_"))
    };
    let pairs = env.iter().map(|(variable, value)| (variable.as_str(), value.as_str()));
    let wanted = pairs.filter(|(variable, _)| !of_service(variable));
    let mut settings: Vec<_> =
        wanted.filter_map(|(variable, value)| Some((key_of_variable(variable)?, variable, value))).collect();
    // Bitnami's image keeps the underscore in two listener names.
    let listeners = env.get("KAFKA_CFG_LISTENERS").map(|listeners| listeners.to_ascii_lowercase()).unwrap_or_default();
    for name in ["sasl_plaintext", "sasl_ssl"].into_iter().filter(|name| listeners.contains(&format!("{name}://"))) {
        let dotted = format!("listener.name.{}.", name.replace('_', "."));
        for (key, ..) in &mut settings {
            *key = key.replacen(&dotted, &format!("listener.name.{name}."), 1);
        }
    }
    settings.sort_by_key(|(_, variable, _)| !variable.starts_with(BITNAMI_PREFIX));
    settings
}

/// The setting that an environment variable stands for: `_` is `.`, `__` is `_`, `___` is `-` (as in Kafka's image). Bitnami's
/// image writes `KAFKA_CFG_` before the same names.
pub(super) fn key_of_variable(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix(BITNAMI_PREFIX).or_else(|| variable.strip_prefix("KAFKA_"))?;
    let foreign = NOT_SETTINGS.contains(&variable.strip_suffix("_FILE").unwrap_or(variable))
        || NOT_SETTINGS_PREFIXES.iter().any(|prefix| variable.starts_with(prefix))
        || rest.is_empty();
    let key = rest.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_");
    (!foreign).then_some(key)
}

#[cfg(test)]
mod tests;
