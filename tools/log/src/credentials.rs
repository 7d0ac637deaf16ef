//! Reads the SCRAM credentials in the metadata log of Apache Kafka, which may be running.

use std::collections::BTreeMap;
use std::path::Path;

use jackdaw_security::sasl::scram::Credential;

use crate::{image, source};

/// The credentials by user and the number of the mechanism. `dir` is a node's log directory, or the metadata log in it.
pub fn read(dir: &Path) -> Result<BTreeMap<(String, i8), Credential>, String> {
    let log = source::metadata_log(dir).map_err(|error| error.to_string())?.unwrap_or_else(|| dir.to_path_buf());
    if !source::is_kafkas(&log).map_err(|error| error.to_string())? {
        return Err(format!(
            "{} has no metadata log of Apache Kafka: pass the metadata.log.dir of a node in KRaft mode, which is by default \
             the first of its log.dirs",
            dir.display()
        ));
    }
    Ok(image::load(&log, true).map_err(|error| error.to_string())?.credentials)
}
