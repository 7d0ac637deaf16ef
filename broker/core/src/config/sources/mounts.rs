//! The files and volumes that compose files mount for the images of Apache, Confluent and Bitnami.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::read_file;

/// Set by Jackdaw's image. Elsewhere, the broker does not pick up a configuration or a data directory by itself.
const IMAGE_ROOT: &str = "JACKDAW_IMAGE_ROOT";

/// The data directories of the other images, each with the highest directory at which its volume is mounted.
const DATA_DIRS: [(&str, &str); 2] = [("/bitnami/kafka/data", "/bitnami"), ("/var/lib/kafka/data", "/var/lib/kafka")];

type Env = BTreeMap<String, String>;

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

/// The `server.properties` that is mounted into the container.
pub(super) fn config_file(env: &Env) -> Option<PathBuf> {
    env.get(IMAGE_ROOT)?;
    let dirs = [path(env, "/mnt/shared/config"), bitnami_mounted_config(env)];
    dirs.iter().map(|dir| dir.join("server.properties")).find(|file| exists(file))
}

/// The data directory of another image, if it is on a volume. Data anywhere else would be lost with the container.
pub(super) fn data_dir(env: &Env) -> Option<String> {
    env.get(IMAGE_ROOT)?;
    let mounts = read_file(&path(env, "/proc/self/mountinfo")).ok()?;
    let mounts = String::from_utf8_lossy(&mounts);
    let mount_points: Vec<&Path> = mounts.lines().filter_map(|line| line.split(' ').nth(4)).map(Path::new).collect();
    let is_on_volume = |dir: &str, top: &str| {
        mount_points.iter().any(|point| point.starts_with(top) && Path::new(dir).starts_with(point))
    };
    let (dir, _) = DATA_DIRS.into_iter().find(|(dir, top)| is_on_volume(dir, top))?;
    Some(path(env, dir).display().to_string())
}
