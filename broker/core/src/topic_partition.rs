//! The name of one partition of a topic.

use std::fmt;
use std::sync::Arc;

/// A topic name and a partition index, ordered by topic and then by index. It is displayed as in Kafka: `orders-3`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic's name. The partitions of one topic can share it.
    pub topic: Arc<str>,
    /// The partition's index in the topic.
    pub partition: i32,
}

impl TopicPartition {
    /// Allocates only if `topic` is not an `Arc<str>` already.
    pub fn new(topic: impl Into<Arc<str>>, partition: i32) -> TopicPartition {
        TopicPartition { topic: topic.into(), partition }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl From<(Arc<str>, i32)> for TopicPartition {
    fn from((topic, partition): (Arc<str>, i32)) -> TopicPartition {
        TopicPartition { topic, partition }
    }
}

/// A [`TopicPartition`], or the `(topic, partition)` pair that released fields and callers use for it.
///
/// Functions accept both, so that no list has to be copied to convert it.
pub trait AsTopicPartition: Send + Sync + 'static {
    /// The topic's name.
    fn topic(&self) -> &Arc<str>;
    /// The partition's index in the topic.
    fn partition(&self) -> i32;
}

impl AsTopicPartition for TopicPartition {
    fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    fn partition(&self) -> i32 {
        self.partition
    }
}

impl AsTopicPartition for (Arc<str>, i32) {
    fn topic(&self) -> &Arc<str> {
        &self.0
    }

    fn partition(&self) -> i32 {
        self.1
    }
}

#[cfg(test)]
mod tests;
