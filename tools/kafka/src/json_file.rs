//! The JSON files that select partitions. A tool reads and checks a whole file before it sends a request.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use jackdaw_client::escape::abbreviate;
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::CliError;
use serde::de::DeserializeOwned;

/// A partition, printed as Kafka prints it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicPartition {
    pub(crate) topic: String,
    pub(crate) index: i32,
}

impl From<(String, i32)> for TopicPartition {
    fn from((topic, index): (String, i32)) -> TopicPartition {
        TopicPartition { topic, index }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.index)
    }
}

/// A file, with an example of its format for errors.
pub(crate) struct JsonFile<'a> {
    pub(crate) path: &'a str,
    pub(crate) example: &'static str,
}

impl JsonFile<'_> {
    pub(crate) fn read<T: DeserializeOwned>(&self) -> Result<T, CliError> {
        serde_json::from_str(&input_file::read(Path::new(self.path))?).map_err(|error| {
            let reason = (error.to_string().replace("expected i32", "expected a whole number below 2^31"))
                .replace("expected i64", "expected a whole number below 2^63");
            self.invalid(&format!("{}; the format is {}", abbreviate(&reason), self.example))
        })
    }

    pub(crate) fn invalid(&self, reason: &str) -> CliError {
        CliError::Failed(format!("{}: {reason}", self.path))
    }

    /// Kafka has defined one version of each format.
    pub(crate) fn check_version(&self, version: Option<i32>) -> Result<(), CliError> {
        match version {
            None | Some(1) => Ok(()),
            Some(other) => Err(self.invalid(&format!("version {other} is not supported: write \"version\":1"))),
        }
    }

    /// The entries by partition. Fails if a partition is repeated or cannot exist.
    pub(crate) fn by_partition<T>(
        &self,
        entries: impl IntoIterator<Item = (String, i32, T)>,
    ) -> Result<BTreeMap<TopicPartition, T>, CliError> {
        let mut found = BTreeMap::new();
        for (topic, index, value) in entries {
            let partition = TopicPartition { topic, index };
            if partition.topic.is_empty() || index < 0 {
                let topic = &partition.topic;
                return Err(self.invalid(&format!(
                    "topic {topic:?} with partition {index} cannot exist: name a topic, and count partitions from 0"
                )));
            }
            if found.insert(partition.clone(), value).is_some() {
                return Err(self.invalid(&format!("duplicate topic partition {partition}: keep one of its entries")));
            }
        }
        Ok(found)
    }
}
