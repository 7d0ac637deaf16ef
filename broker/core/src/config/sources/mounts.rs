//! The files that compose files mount for the images of Apache, Confluent and Bitnami.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::read_file;

/// Set by Jackdaw's image. Elsewhere, the broker does not pick up a configuration or a data directory by itself.
const IMAGE_ROOT: &str = "JACKDAW_IMAGE_ROOT";

pub(in crate::config) type Env = BTreeMap<String, String>;

/// Whether this process runs in Jackdaw's container image.
pub fn is_in_image(env: &Env) -> bool {
    env.contains_key(IMAGE_ROOT)
}

/// A path of another image in this file system.
pub(in crate::config) fn path(env: &Env, path: &str) -> PathBuf {
    Path::new(env.get(IMAGE_ROOT).map_or("/", String::as_str)).join(path.trim_start_matches('/'))
}

/// A path that cannot be checked counts as existing, so that reading it reports the error.
fn exists(path: &Path) -> bool {
    path.try_exists().unwrap_or(true)
}

fn bitnami_mounted_config(env: &Env) -> PathBuf {
    let dir = env.get("KAFKA_MOUNTED_CONF_DIR").filter(|dir| !dir.is_empty());
    dir.map_or_else(|| path(env, "/bitnami/kafka/config"), PathBuf::from)
}

/// A file in one of the configuration directories of Bitnami's image.
pub(in crate::config) fn bitnami_file(env: &Env, name: &str) -> Option<String> {
    let dirs = [bitnami_mounted_config(env), path(env, "/opt/bitnami/kafka/config")];
    dirs.iter().map(|dir| dir.join(name)).find(|file| exists(file)).map(|file| file.display().to_string())
}

/// The configuration files of the other images. In Jackdaw's they are empty, until a mount or a start script fills one.
const OWN_FILES: [&str; 5] = [
    "/etc/kafka/kafka.properties",
    "/etc/kafka/server.properties",
    "/opt/kafka/config/server.properties",
    "/opt/kafka/config/kraft/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];

/// The configuration file: `named`, or else the one that is mounted into the container. The other images copy that one to their own
/// path, so an empty file there stands for it.
pub(super) fn config_file(named: Option<&Path>, env: &Env) -> Option<PathBuf> {
    if !is_in_image(env) {
        return named.map(Path::to_owned);
    }
    let own = OWN_FILES.map(|file| path(env, file));
    let is_empty =
        |file: &Path| own.iter().any(|own| own == file) && read_file(file).is_ok_and(|bytes| bytes.is_empty());
    if let Some(named) = named.filter(|named| !is_empty(named)) {
        return Some(named.to_owned());
    }
    let mounted =
        [path(env, "/mnt/shared/config"), bitnami_mounted_config(env)].map(|dir| dir.join("server.properties"));
    mounted.iter().chain(&own).find(|file| exists(file) && !is_empty(file)).cloned()
}
