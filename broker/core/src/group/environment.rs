//! What consumer, share and Streams groups read of the broker around them.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use crate::config::{Config, Values};
use crate::metadata::image::Image;

/// The broker's state at the start of a step.
#[derive(Clone, Debug)]
pub struct Environment {
    /// The broker's settings.
    pub broker: Arc<Config>,
    /// The topics and the groups' settings.
    pub image: Arc<Image>,
    /// The number of members in all modern groups that the broker coordinates. The shards keep it up to date.
    pub members: Arc<AtomicUsize>,
    /// Whether the shard's partition has enough in-sync replicas for a write.
    pub has_min_isr: bool,
}

impl Default for Environment {
    fn default() -> Environment {
        let broker = Arc::new(Config::from_values(Values::default(), Vec::new(), Vec::new()));
        Environment { broker, image: Arc::default(), members: Arc::default(), has_min_isr: true }
    }
}

/// The member count is not compared, because it changes concurrently.
impl PartialEq for Environment {
    fn eq(&self, other: &Environment) -> bool {
        (&self.broker, &self.image, self.has_min_isr) == (&other.broker, &other.image, other.has_min_isr)
    }
}

impl Eq for Environment {}
