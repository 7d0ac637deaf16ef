//! The topics that a consumer reads, and the names of their partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{Client, ClientError, Topic};

/// A topic's name and a partition index.
pub type TopicPartition = (String, i32);

/// Decides whether a topic belongs to a subscription.
pub type Matcher = Arc<dyn Fn(&Topic) -> bool + Send + Sync>;

/// Topics by name and by pattern. They need not exist yet.
#[derive(Clone, Default)]
pub struct Subscription {
    pub names: Vec<String>,
    pub matcher: Option<Matcher>,
}

impl Subscription {
    /// The subscribed topics that exist now.
    pub async fn topics(&self, client: &Client) -> Result<BTreeMap<String, Topic>, ClientError> {
        let Some(matches) = &self.matcher else {
            let names: Vec<&str> = self.names.iter().map(String::as_str).collect();
            return Ok(client.topics_named(&names).await?.0);
        };
        let mut topics = client.topics().await?;
        topics.retain(|name, topic| self.names.contains(name) || matches(topic));
        Ok(topics)
    }
}

/// All partitions of these topics.
pub fn partitions_of(topics: &BTreeMap<String, Topic>) -> impl Iterator<Item = TopicPartition> {
    topics.values().flat_map(|topic| topic.partitions.keys().map(move |&index| (topic.name.clone(), index)))
}

/// Groups the values of partitions by topic, as requests list them.
pub fn by_topic<T: Copy>(values: &BTreeMap<TopicPartition, T>) -> BTreeMap<&str, BTreeMap<i32, T>> {
    let mut topics: BTreeMap<&str, BTreeMap<i32, T>> = BTreeMap::new();
    for ((topic, index), value) in values {
        topics.entry(topic.as_str()).or_default().insert(*index, *value);
    }
    topics
}

/// A partition as messages name it: `orders[3]`.
pub fn label((topic, index): &TopicPartition) -> String {
    format!("{topic}[{index}]")
}
