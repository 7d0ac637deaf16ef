//! The volumes of a container: which one gets the data, and which ones look meant for data but are not used.

use std::path::{Path, PathBuf};

use super::mounts::{Env, is_in_image, path};
use super::{IMAGE_LOG_DIRS, holds_data, read_file, visible_entries};
use crate::config::{Config, definition};

/// The data directories of the other images, each with the highest directory at which its volume is mounted. A volume at `/tmp`
/// does not count, because it is usually scratch space.
const DATA_DIRS: [(&str, &str); 4] = [
    ("/bitnami/kafka/data", "/bitnami"),
    ("/var/lib/kafka/data", "/var/lib/kafka"),
    ("/tmp/kafka-logs", "/tmp/kafka-logs"),
    ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
];

const OWN_DATA_DIR: &str = "/var/lib/jackdaw";

/// The mounts below these directories belong to the container engine, or contain configuration or application logs.
const NOT_FOR_DATA: [&str; 7] = ["/dev", "/etc", "/proc", "/run", "/sys", "/var/log", "/var/run"];

/// An empty volume whose name ends with one of these is meant for other files than data.
const OTHER_FILES: [&str; 9] = [".d", "certs", "conf", "config", "libs", "log", "logs", "plugins", "secrets"];

/// A line of `/proc/self/mountinfo`.
struct Volume {
    /// The mount point in the container.
    point: PathBuf,
    is_writable: bool,
    is_in_memory: bool,
    /// The engine created it for one container, and named it by a random id.
    is_anonymous: bool,
}

impl Volume {
    fn parse(line: &str) -> Option<Volume> {
        let mut fields = line.split(' ').skip(3);
        let (source, point, options) = (fields.next()?, fields.next()?, fields.next()?);
        let is_id = |name: &str| name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        Some(Volume {
            point: point.replace("\\040", " ").into(),
            is_writable: !options.split(',').any(|option| option == "ro"),
            is_in_memory: line.contains(" - tmpfs "),
            is_anonymous: source.split('/').any(is_id),
        })
    }

    /// Whether it contains one of [`DATA_DIRS`], and is mounted for that.
    fn is_for(&self, (dir, top): (&str, &str)) -> bool {
        self.point.starts_with(top) && Path::new(dir).starts_with(&self.point)
    }

    /// The directory in which the image that it is mounted for stores its data.
    fn data_dir(&self) -> &Path {
        DATA_DIRS
            .into_iter()
            .map(|(dir, _)| Path::new(dir))
            .find(|dir| dir.starts_with(&self.point))
            .unwrap_or(&self.point)
    }

    /// Whether its path is that of a broker's data directory, except for a typo.
    fn is_misspelled(&self) -> bool {
        let is_close = |dir: &str| strsim::damerau_levenshtein(&self.point.to_string_lossy(), dir) <= 2;
        DATA_DIRS.into_iter().any(|(dir, top)| is_close(dir) || is_close(top)) || is_close(OWN_DATA_DIR)
    }

    /// Judges by its path, or by its being empty, as a new volume is.
    fn looks_meant_for_data(&self, is_empty: bool) -> bool {
        let name = self.point.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        let is_new = || !OTHER_FILES.iter().any(|end| name.ends_with(end)) && is_empty;
        self.is_misspelled()
            || name.contains("data")
            || name.ends_with("-logs")
            || ["kafka", "kraft", "jackdaw"].contains(&name.as_str())
            || !self.is_in_memory && (name == "tmp" || is_new())
    }
}

/// The volumes of this container; none outside of Jackdaw's image.
fn mounted(env: &Env) -> Vec<Volume> {
    if !is_in_image(env) {
        return Vec::new();
    }
    let table = read_file(&path(env, "/proc/self/mountinfo")).unwrap_or_default();
    let mut volumes: Vec<Volume> = String::from_utf8_lossy(&table).lines().filter_map(Volume::parse).collect();
    volumes.retain(|volume| {
        volume.point != Path::new("/") && !NOT_FOR_DATA.iter().any(|dir| volume.point.starts_with(dir))
    });
    volumes
}

/// The data directory of another image, if it is on a volume or `preferred` names it. One that has data comes first.
pub(super) fn data_dir(env: &Env, preferred: Option<&str>) -> Option<String> {
    let volumes = mounted(env);
    let on_volumes = DATA_DIRS.into_iter().filter(|dir| volumes.iter().any(|volume| volume.is_for(*dir)));
    let on_volumes = on_volumes.map(|(dir, _)| path(env, dir).display().to_string());
    let dirs: Vec<String> = preferred.map(str::to_owned).into_iter().chain(on_volumes).collect();
    let has_data = |dirs: &&String| definition::list(dirs).into_iter().any(|dir| holds_data(dir) == Some(true));
    dirs.iter().find(has_data).or(dirs.first()).cloned()
}

/// A message for each volume that looks meant for data, and that `config` does not use.
///
/// # Errors
/// Such a volume is empty or a broker's, and would outlive the container, while a log directory is new and would not.
pub fn unused_volumes(config: &Config, env: &Env) -> Result<Vec<String>, String> {
    let volumes = mounted(env);
    let local = |dir: &Path| path(env, &dir.to_string_lossy());
    // A directory is on the innermost volume that contains it.
    let volume_of = |dir: &PathBuf| {
        let dir = std::path::absolute(dir).ok()?;
        let around = volumes.iter().filter(|volume| dir.starts_with(local(&volume.point)));
        around.max_by_key(|volume| volume.point.as_os_str().len())
    };
    let store = config.remote.url.as_deref().and_then(|url| url.strip_prefix("file://")).map(PathBuf::from);
    let used: Vec<&Volume> =
        config.log_dirs.iter().chain(&config.metadata_log_dir).chain(&store).filter_map(volume_of).collect();
    let is_data_kept = config.log_dirs.iter().all(|dir| volume_of(dir).is_some_and(|volume| !volume.is_anonymous));
    let dirs: Vec<String> = config.log_dirs.iter().map(|dir| dir.display().to_string()).collect();
    let dirs = dirs.join(", ");
    let risk = if is_data_kept { "" } else { ", and may be lost when the container is replaced" };
    let is_lasting = |volume: &Volume| !volume.is_anonymous && !volume.is_in_memory;
    let new_and_transient = config
        .log_dirs
        .iter()
        .find(|dir| holds_data(&dir.to_string_lossy()) == Some(false) && !volume_of(dir).is_some_and(is_lasting));

    let mut messages = Vec::new();
    // A volume with a used one inside of it holds other files, such as Bitnami's configuration.
    let is_used = |volume: &Volume| used.iter().any(|used| used.point.starts_with(&volume.point));
    for volume in volumes.iter().filter(|volume| volume.is_writable && !is_used(volume)) {
        let entries = visible_entries(&local(&volume.point));
        let is_empty = entries.as_ref().is_some_and(Vec::is_empty);
        let mut candidates = vec![volume.data_dir().to_owned(), volume.point.clone(), volume.point.join("data")];
        // Only in a volume that is named for data: any other may be a project's directory, with the files of unrelated brokers.
        if !is_data_kept && volume.looks_meant_for_data(is_empty) {
            candidates.extend(entries.iter().flatten().filter_map(|entry| Some(volume.point.join(entry.file_name()?))));
        }
        let with_data = candidates.iter().find(|dir| holds_data(&local(dir).to_string_lossy()) == Some(true));
        let is_known = DATA_DIRS.into_iter().any(|known| volume.is_for(known))
            || env.get(IMAGE_LOG_DIRS).is_some_and(|own| Path::new(own) == local(&volume.point));
        let is_likely = || !is_data_kept && volume.looks_meant_for_data(is_empty);
        if with_data.is_none() && (volume.is_anonymous || !(is_known || is_likely())) {
            continue;
        }
        let (point, dir) = (volume.point.display(), with_data.unwrap_or(&candidates[0]).display());
        let is_for_broker = with_data.is_some() || is_known || volume.is_misspelled();
        if !is_for_broker && entries.is_some_and(|entries| !entries.is_empty()) {
            messages.push(format!(
                "The volume at {point} has other files, and is not used for records. They are stored in {dirs}{risk}: to \
                 keep them, mount a volume there."
            ));
            continue;
        }
        if let Some(new) = new_and_transient.filter(|_| !volume.is_in_memory) {
            let new = new.display();
            return Err(format!(
                "The volume at {point} is not used, and the records in {new} would be lost with the container. To use the \
                 volume, set KAFKA_LOG_DIRS={dir}. If it is for other files, mount it read-only, or mount another at {new}."
            ));
        }
        let advice = match with_data {
            Some(_) => "The volume has other data of a broker; to use that,".to_owned(),
            None => format!("To use the volume, stop the broker, move its data to {dir}, and"),
        };
        messages.push(format!(
            "THE VOLUME AT {point} IS NOT USED: the data is in {dirs}{risk}. {advice} set KAFKA_LOG_DIRS={dir}. Otherwise \
             remove the mount."
        ));
    }
    Ok(messages)
}
