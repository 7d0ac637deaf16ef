//! The segment files of a partition, whose modification times are their arrival times, and the records that were set aside.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use crate::{broker, commands};

/// The data files in a partition's directory, oldest first.
pub fn files(partition_dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(partition_dir).unwrap().map(|file| file.unwrap().path());
    let mut files: Vec<_> = paths.filter(|path| path.extension().is_some_and(|it| it == "log")).collect();
    files.sort();
    files
}

/// The arrival time of a segment, in ms.
pub fn arrival_ms(file: &Path) -> i64 {
    let modified = std::fs::metadata(file).unwrap().modified().unwrap();
    modified.duration_since(UNIX_EPOCH).unwrap().as_millis().try_into().unwrap()
}

/// Lets a segment of a stopped broker arrive at this time.
pub fn set_arrival_ms(file: &Path, time_ms: i64) {
    File::open(file).unwrap().set_modified(UNIX_EPOCH + Duration::from_millis(time_ms.try_into().unwrap())).unwrap();
}

/// The directories with the discarded records of a topic's partition 0.
pub fn discarded_entries(log_dir: &Path, topic: &str) -> Vec<PathBuf> {
    let names = std::fs::read_dir(log_dir).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let entries = names.filter(|name| name.starts_with(&format!("{topic}-0.")) && name.ends_with("-discarded"));
    entries.map(|name| log_dir.join(name)).collect()
}

/// The offsets of the records that `jackdaw log discarded` prints from those directories, in ascending order.
pub fn discarded_offsets(log_dir: &Path, topic: &str) -> Vec<i64> {
    let mut offsets = Vec::new();
    for entry in discarded_entries(log_dir, topic) {
        let printed =
            commands::run(Command::new(broker::binary()).args(["log", "discarded", "--records"]).arg(entry), "");
        for line in printed.expect(0).out.lines() {
            offsets.push(serde_json::from_str::<serde_json::Value>(line).unwrap()["offset"].as_i64().unwrap());
        }
    }
    offsets.sort_unstable();
    offsets
}
