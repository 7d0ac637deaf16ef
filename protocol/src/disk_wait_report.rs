//! The clients that have recently waited for a broker's disks, in a tagged field of DescribeClients.

use serde::{Deserialize, Serialize};

/// The recent waits on one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskWaitReport {
    /// The report covers this time, up to now.
    pub window_ms: u64,
    /// One for each client, topic and direction.
    pub waits: Vec<DiskWait>,
    /// Whether further clients or topics have waited, beyond the number that the broker tracks.
    pub is_truncated: bool,
}

/// The waits of one client for one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskWait {
    /// The client's `client.id`.
    pub client_id: String,
    /// The client's principal.
    pub principal: String,
    /// The client's IP address.
    pub host: String,
    /// `None` if the requesting principal may not describe the topic.
    pub topic: Option<String>,
    /// Whether the client has waited for records that were not in the page cache. Otherwise its writes were held back.
    pub is_read: bool,
    /// The time in which at least one of its requests was waiting.
    pub waited_ms: u64,
}
