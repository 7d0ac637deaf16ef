//! Reading the places where values are given. Nothing is judged here but whether a place can be read.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_security::properties::{self, Pair};

use super::error::ConfigError;
use super::table;
use super::values::{Given, Origin, is_as_good_as_none};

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
}

impl ConfigSources {
    /// This process's environment, as far as it is text.
    pub fn process_env() -> BTreeMap<String, String> {
        std::env::vars_os().filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?))).collect()
    }
}

/// No file that a setting names is longer.
const NAMED_FILE_BYTES: u64 = 16 << 20;

/// Reads a file that a setting names.
#[expect(clippy::disallowed_methods, reason = "files that the configuration names are read here")]
pub fn read_file(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(NAMED_FILE_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Variables of Kafka's images and start scripts that set something other than a broker setting.
const NOT_SETTINGS: &[&str] = &[
    "KAFKA_CLUSTER_ID",
    "KAFKA_CONFIG",
    "KAFKA_CONF_DIR",
    "KAFKA_DEBUG",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    BITNAMI_CLUSTER_ID,
    "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_USER",
    "KAFKA_VERSION",
    "KAFKA_VOLUME_DIR",
];

/// What Bitnami's image calls `CLUSTER_ID`.
const BITNAMI_CLUSTER_ID: &str = "KAFKA_KRAFT_CLUSTER_ID";

/// What settings begin with in Bitnami's image.
const BITNAMI_PREFIX: &str = "KAFKA_CFG_";

/// The same, for families: logging and JMX of the JVM, and what Kubernetes adds for a service named `kafka`.
const NOT_SETTINGS_PREFIXES: &[&str] =
    &["KAFKA_JMX_", "KAFKA_LOG4J", "KAFKA_DEBUG_", "KAFKA_SERVICE_", "KAFKA_PORT_", "KAFKA_PORT"];

/// Variables that Jackdaw's own image sets: what holds in a container where nobody says otherwise.
const IMAGE_ADVERTISED: &str = "JACKDAW_IMAGE_ADVERTISED_LISTENERS";
const IMAGE_LOG_DIRS: &str = "JACKDAW_IMAGE_LOG_DIRS";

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
    if let Some(file) = &sources.file {
        all.read_file(file);
    }
    for (key, variable, value) in settings_of_environment(&sources.env) {
        all.set(&key, value, Origin::Environment(variable.to_owned()));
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
    if !sources.listen.is_empty() {
        all.listen(&sources.listen);
    } else if let Some(told) = given(IMAGE_ADVERTISED).filter(|_| all.names_no_address()) {
        all.set("advertised.listeners", told, Origin::Environment(IMAGE_ADVERTISED.to_owned()));
    }
    if let Some(dir) = image_dir.filter(|_| !all.gives(&["log.dirs", "log.dir"])) {
        all.set("log.dirs", dir, Origin::Environment(IMAGE_LOG_DIRS.to_owned()));
    }
    if sources.file.is_none() && !all.values.contains_key("listeners") && !all.gives(&["advertised.listeners"]) {
        // An operator who advertises an address wants connections there: then it is every address, Kafka's default.
        all.set("listeners", "PLAINTEXT://127.0.0.1:9092", Origin::NoFile);
    }
    all
}

/// Whether a broker has kept its data there; `None` if that cannot be checked.
fn holds_data(dir: &str) -> Option<bool> {
    Path::new(dir).join("meta.properties").try_exists().ok()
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

    /// Whether nothing says where clients reach the listener PLAINTEXT: it takes connections at every address of the
    /// container, and outside nobody may know any of them.
    fn names_no_address(&self) -> bool {
        let everywhere = ["PLAINTEXT://:", "PLAINTEXT://0.0.0.0:", "PLAINTEXT://[::]:"];
        let is_everywhere = |one: &str| everywhere.iter().any(|address| one.trim().starts_with(*address));
        let is_silent = |given: &Given| given.value.split(',').any(is_everywhere);
        !self.gives(&["advertised.listeners"]) && self.values.get("listeners").is_none_or(is_silent)
    }

    /// Earlier images keep their data in this folder, whatever a file or `KAFKA_CFG_LOG_DIRS` says. It is not left
    /// behind for an empty one.
    fn stay_in(&mut self, dir: &str, origin: Origin) {
        if let Some(other) = self.values.get("log.dirs").filter(|other| other.value != dir) {
            self.warnings.push(format!(
                "log.dirs={} ({}) is not used: the data of this broker is in {dir}. To use the other folder, move the \
                 data and set KAFKA_LOG_DIRS.",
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
            self.warnings.push(format!("{key} is empty and counts as not set ({origin})"));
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
        let pairs = match properties::parse(&properties::decode(&bytes)) {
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
                    .push(format!("{file}:{line}: {key} was already set in line {first}; the last one counts."));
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
                "advertised.listeners={} ({}) belongs to the listeners that --listen replaces and is not used; \
                 give --override advertised.listeners=... to advertise another address.",
                given.value, given.origin
            ));
        }
    }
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
    settings.sort_by_key(|(_, variable, _)| !variable.starts_with(BITNAMI_PREFIX));
    settings
}

/// The setting that an environment variable stands for: `_` is `.`, `__` is `_`, `___` is `-` (as in Kafka's image). Bitnami's
/// image writes `KAFKA_CFG_` before the same names.
fn key_of_variable(variable: &str) -> Option<String> {
    let rest = variable.strip_prefix(BITNAMI_PREFIX).or_else(|| variable.strip_prefix("KAFKA_"))?;
    let foreign = NOT_SETTINGS.contains(&variable)
        || NOT_SETTINGS_PREFIXES.iter().any(|prefix| variable.starts_with(prefix))
        || rest.is_empty();
    let key = rest.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_");
    (!foreign).then_some(key)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

    use super::*;

    fn file(content: &[u8]) -> Collected {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        std::fs::write(&path, content).unwrap();
        collect(&ConfigSources { file: Some(path), ..ConfigSources::default() })
    }

    fn environment(variables: &[(&str, &str)]) -> Collected {
        let env = variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        collect(&ConfigSources { env, ..ConfigSources::default() })
    }

    #[test]
    fn a_properties_file_may_be_latin_1_with_escapes_and_continued_lines() {
        let read =
            file(b"# comment \xe9\nbroker.rack = caf\xe9\nlog.dirs: /a\\\n   /b\nnum.partitions 3\nx=\\u010dej\n");
        let value = |key: &str| read.values.get(key).map(|given| given.value.as_str());
        assert_eq!(value("broker.rack"), Some("café"));
        assert_eq!(value("log.dirs"), Some("/a/b"));
        assert_eq!(value("num.partitions"), Some("3"));
        assert_eq!(value("x"), Some("čej"));
        assert!(read.errors.is_empty());
    }

    #[test]
    fn a_value_knows_its_line_and_a_key_given_twice_is_warned_about() {
        let read = file(b"\n# one\nnum.partitions=1\nnode.id=1\nnum.partitions=2\n");
        let given = read.values.get("num.partitions").unwrap();
        assert_eq!(given.value, "2");
        assert!(given.origin.to_string().ends_with("server.properties:5"), "{}", given.origin);
        assert_eq!(read.warnings.len(), 1);
        assert!(read.warnings[0].contains("num.partitions was already set in line 3"), "{}", read.warnings[0]);
    }

    #[test]
    fn a_byte_order_mark_is_no_part_of_the_first_key() {
        assert!(file(b"\xEF\xBB\xBFnode.id=7\n").values.contains_key("node.id"));
    }

    #[test]
    fn a_file_that_java_would_refuse_is_refused_with_its_line() {
        let read = file(b"node.id=7\nlog.dirs=C:\\users\n");
        let error = read.errors[0].to_string();
        assert!(error.contains("server.properties") && error.contains("line 2"), "{error}");
    }

    #[test]
    fn a_missing_file_is_an_error_that_names_it() {
        let sources = ConfigSources { file: Some("/nonexistent/x.properties".into()), ..ConfigSources::default() };
        assert!(collect(&sources).errors[0].to_string().contains("/nonexistent/x.properties"));
    }

    #[test]
    fn environment_variables_map_as_in_the_official_image() {
        let key = |variable: &str| key_of_variable(variable).unwrap_or_default();
        assert_eq!(key("KAFKA_NODE_ID"), "node.id");
        assert_eq!(
            key("KAFKA_LISTENER_NAME_MY__LISTENER_SSL_CLIENT_AUTH"),
            "listener.name.my_listener.ssl.client.auth"
        );
        assert_eq!(
            key("KAFKA_LISTENER_NAME_CLIENT_SASL_SCRAM___SHA___256_X"),
            "listener.name.client.sasl.scram-sha-256.x"
        );
    }

    #[test]
    fn variables_of_the_images_and_of_kubernetes_are_not_settings() {
        for variable in [
            "KAFKA_OPTS",
            "KAFKA_HEAP_OPTS",
            "KAFKA_LOG4J_LOGGERS",
            "KAFKA_LOG4J_ROOT_LOGLEVEL",
            "KAFKA_JMX_PORT",
            "KAFKA_VERSION",
            "KAFKA_HOME",
            "KAFKA_PORT",
            "KAFKA_PORT_9092_TCP_ADDR",
            "KAFKA_SERVICE_HOST",
            "CLUSTER_ID",
            "PATH",
        ] {
            assert_eq!(key_of_variable(variable), None, "{variable}");
        }
    }

    #[test]
    fn variables_of_bitnamis_image_are_settings_and_yield_to_those_of_kafkas() {
        let read = environment(&[
            ("KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092"),
            ("KAFKA_CFG_NODE_ID", "3"),
            ("KAFKA_CFG_NUM_PARTITIONS", "4"),
            ("KAFKA_AUTO_CREATE_TOPICS_ENABLE", "false"),
            ("KAFKA_NUM_PARTITIONS", "5"),
            ("KAFKA_KRAFT_CLUSTER_ID", "abc"),
            ("KAFKA_ENABLE_KRAFT", "yes"),
        ]);
        let all: Vec<_> = read.values.iter().map(|(key, given)| (key.as_str(), given.value.as_str())).collect();
        let expected = [
            ("auto.create.topics.enable", "false"),
            ("listeners", "PLAINTEXT://:9092"),
            ("node.id", "3"),
            ("num.partitions", "5"),
        ];
        assert_eq!((all.as_slice(), read.cluster_id.as_deref()), (&expected[..], Some("abc")));
    }

    #[test]
    fn what_kubernetes_tells_of_a_service_is_no_setting_whatever_the_services_name() {
        let read = environment(&[
            ("KAFKA_UI_PORT", "tcp://10.0.0.1:80"),
            ("KAFKA_UI_PORT_80_TCP", "tcp://10.0.0.1:80"),
            ("KAFKA_UI_PORT_80_TCP_ADDR", "10.0.0.1"),
            ("KAFKA_UI_PORT_80_TCP_PORT", "80"),
            ("KAFKA_UI_PORT_80_TCP_PROTO", "tcp"),
            ("KAFKA_UI_SERVICE_HOST", "10.0.0.1"),
            ("KAFKA_UI_SERVICE_PORT", "80"),
            ("KAFKA_UI_SERVICE_PORT_HTTP", "80"),
            ("KAFKA_LOG_DIRS", "/data"),
        ]);
        assert_eq!(read.values.keys().collect::<Vec<_>>(), ["listeners", "log.dirs"]);
    }

    #[test]
    fn what_the_image_says_holds_where_nobody_else_says_anything() {
        let image = [
            ("JACKDAW_IMAGE_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:9092"),
            ("JACKDAW_IMAGE_LOG_DIRS", "/nonexistent/image"),
        ];
        let with = |variables: &[(&str, &str)]| {
            let read = environment(&[&image[..], variables].concat());
            read.values.into_iter().map(|(key, given)| format!("{key}={}", given.value)).collect::<Vec<_>>()
        };
        assert_eq!(with(&[]), ["advertised.listeners=PLAINTEXT://localhost:9092", "log.dirs=/nonexistent/image"]);
        let controller = [("KAFKA_CFG_LISTENERS", "CONTROLLER://:9093"), ("KAFKA_CFG_LOG_DIR", "/data")];
        assert_eq!(with(&controller), ["listeners=CONTROLLER://:9093", "log.dir=/data"]);
        // Clients outside of the container do not know the address by which they come in.
        let both = "CONTROLLER://:9093,PLAINTEXT://0.0.0.0:9092";
        assert_eq!(with(&[("KAFKA_LISTENERS", both)])[0], "advertised.listeners=PLAINTEXT://localhost:9092");
        assert_eq!(with(&[("KAFKA_LISTENERS", "PLAINTEXT://a:9092")])[0], "listeners=PLAINTEXT://a:9092");
    }

    #[test]
    fn what_an_earlier_image_stored_is_not_left_behind_for_the_folder_of_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let (path, image) = (dir.path().join("server.properties"), dir.path().to_str().unwrap());
        std::fs::write(&path, "advertised.listeners=PLAINTEXT://a:9092\nlog.dirs=/file\n").unwrap();
        let dirs = |variables: &[(&str, &str)]| {
            let image = [("JACKDAW_IMAGE_ADVERTISED_LISTENERS", "PLAINTEXT://b:1"), ("JACKDAW_IMAGE_LOG_DIRS", image)];
            let env = image.iter().chain(variables).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
            let read = collect(&ConfigSources { file: Some(path.clone()), env, ..ConfigSources::default() });
            assert_eq!(read.values["advertised.listeners"].value, "PLAINTEXT://a:9092");
            (read.values["log.dirs"].value.clone(), read.warnings.len())
        };
        assert_eq!(dirs(&[]), ("/file".to_owned(), 0));
        std::fs::write(dir.path().join("meta.properties"), "").unwrap();
        assert_eq!(dirs(&[]), (image.to_owned(), 1));
        assert_eq!(dirs(&[("KAFKA_LOG_DIRS", "/variable")]), ("/variable".to_owned(), 0));
    }

    #[test]
    fn what_an_earlier_release_stored_in_log_dir_is_not_left_behind_for_the_folder_of_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let (path, old, new) = (dir.path().join("server.properties"), dir.path().join("old"), dir.path().join("new"));
        std::fs::write(&path, format!("log.dir={}\nlog.dirs={}\n", old.display(), new.display())).unwrap();
        let dirs = || {
            let env = BTreeMap::from([("KAFKA_LOG_DIRS".to_owned(), String::new())]);
            let read = collect(&ConfigSources { file: Some(path.clone()), env, ..ConfigSources::default() });
            std::path::PathBuf::from(&read.values["log.dirs"].value)
        };
        assert_eq!(dirs(), new);
        for (stored, used) in [(&old, &old), (&new, &new)] {
            std::fs::create_dir(stored).unwrap();
            std::fs::write(stored.join("meta.properties"), "").unwrap();
            assert_eq!(&dirs(), used);
        }
    }

    #[test]
    fn an_empty_number_leaves_what_a_weaker_source_says() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        std::fs::write(&path, "log.retention.ms=5\n").unwrap();
        let env = BTreeMap::from([("KAFKA_LOG_RETENTION_MS".to_owned(), " ".to_owned())]);
        let read = collect(&ConfigSources { file: Some(path), env, ..ConfigSources::default() });
        assert_eq!(read.values["log.retention.ms"].value, "5");
        assert!(read.warnings[0].contains("KAFKA_LOG_RETENTION_MS"), "{:?}", read.warnings);
    }

    #[test]
    fn an_empty_variable_is_as_if_it_were_not_there() {
        let dir = tempfile::tempdir().unwrap();
        let (path, image) = (dir.path().join("server.properties"), dir.path().to_str().unwrap());
        std::fs::write(&path, "log.dirs=/file\nauthorizer.class.name=x\nlog.cleanup.policy=delete\n").unwrap();
        let names = [
            "LOG_DIRS",
            "CFG_LOG_DIRS",
            "ADVERTISED_LISTENERS",
            "LISTENERS",
            "NUM_PARTITIONS",
            "AUTHORIZER_CLASS_NAME",
        ];
        let mut env: BTreeMap<_, _> = names.iter().map(|name| (format!("KAFKA_{name}"), " ".to_owned())).collect();
        let alone = collect(&ConfigSources { env: env.clone(), ..ConfigSources::default() });
        assert_eq!(alone.values, collect(&ConfigSources::default()).values, "no other folder, no other address");
        assert_eq!(alone.warnings.len(), names.len(), "{:?}", alone.warnings);

        // Here it says something: nothing is ever deleted.
        env.insert("KAFKA_LOG_CLEANUP_POLICY".to_owned(), String::new());
        let read = |env: &BTreeMap<String, String>| {
            let read =
                collect(&ConfigSources { file: Some(path.clone()), env: env.clone(), ..ConfigSources::default() });
            read.values.into_iter().map(|(key, given)| format!("{key}={}", given.value)).collect::<Vec<_>>()
        };
        assert_eq!(read(&env), ["authorizer.class.name=x", "log.cleanup.policy=", "log.dirs=/file"]);

        // In the image, its folder stands, whether it has data or not.
        env.insert(IMAGE_LOG_DIRS.to_owned(), image.to_owned());
        std::fs::write(&path, "log.dirs=\n").unwrap();
        assert_eq!(read(&env), ["log.cleanup.policy=".to_owned(), format!("log.dirs={image}")]);
        std::fs::write(dir.path().join("meta.properties"), "").unwrap();
        std::fs::write(&path, "log.dirs=/file\n").unwrap();
        assert_eq!(read(&env), ["log.cleanup.policy=".to_owned(), format!("log.dirs={image}")]);
    }

    #[test]
    fn an_empty_node_id_does_not_become_the_default() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        std::fs::write(&path, "node.id=3\n").unwrap();
        let env = BTreeMap::from([("KAFKA_NODE_ID".to_owned(), String::new())]);
        let alone = ConfigSources { env: env.clone(), ..ConfigSources::default() };
        assert_eq!(collect(&alone).values["node.id"].value, "", "it is refused by name");
        let read = collect(&ConfigSources { file: Some(path), env, ..ConfigSources::default() });
        assert_eq!(read.values["node.id"].value, "3");
    }

    #[test]
    fn the_stronger_source_wins() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        std::fs::write(&path, "num.partitions=1\nnum.io.threads=1\nqueued.max.requests=1\nlog.dirs=/file\n").unwrap();
        let read = collect(&ConfigSources {
            file: Some(path),
            env: BTreeMap::from([
                ("KAFKA_NUM_IO_THREADS".to_owned(), "2".to_owned()),
                ("KAFKA_QUEUED_MAX_REQUESTS".to_owned(), "2".to_owned()),
                ("CLUSTER_ID".to_owned(), "abc".to_owned()),
            ]),
            overrides: vec![("queued.max.requests".into(), "3".into()), ("log.dirs".into(), "/override".into())],
            data_dir: Some("/data".into()),
            listen: vec!["127.0.0.1:0".into(), "OTHER://localhost:1".into()],
            add_scram: Vec::new(),
        });
        let value = |key: &str| read.values.get(key).map(|given| given.value.as_str());
        assert_eq!(value("num.partitions"), Some("1"));
        assert_eq!(value("num.io.threads"), Some("2"));
        assert_eq!(value("queued.max.requests"), Some("3"));
        assert_eq!(value("log.dirs"), Some("/data"));
        assert_eq!(value("listeners"), Some("PLAINTEXT://127.0.0.1:0,OTHER://localhost:1"));
        assert_eq!(read.cluster_id.as_deref(), Some("abc"));
    }
}
