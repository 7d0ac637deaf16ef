//! The kinds of client misuse that DescribeClients reports.

/// A client behavior that wastes the cluster's capacity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Misuse {
    /// The client opens a new connection for each message.
    ConnectionPerMessage,
    /// The client requests the metadata of all topics in a loop.
    MetadataLoop,
    /// The client produces at a high rate, with one small record in each batch.
    TinyBatches,
    /// The client commits its offset after each record, at a high rate.
    CommitPerRecord,
    /// The client's fetch size is smaller than the topic's batches.
    SmallFetchSize,
    /// The client makes its group rebalance again and again.
    EndlessRebalances,
    /// Most records of the client have one key, so they go to one of the topic's partitions.
    HotKey,
    /// An idempotent producer sends each partition in a request of its own, and is limited by its five requests in flight.
    InFlightLimit,
}

impl Misuse {
    /// Every kind.
    pub const ALL: [Misuse; 8] = [
        Misuse::ConnectionPerMessage,
        Misuse::MetadataLoop,
        Misuse::TinyBatches,
        Misuse::CommitPerRecord,
        Misuse::SmallFetchSize,
        Misuse::EndlessRebalances,
        Misuse::HotKey,
        Misuse::InFlightLimit,
    ];

    /// The name in responses, logs and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Misuse::ConnectionPerMessage => "connection-per-message",
            Misuse::MetadataLoop => "metadata-loop",
            Misuse::TinyBatches => "tiny-batches",
            Misuse::CommitPerRecord => "commit-per-record",
            Misuse::SmallFetchSize => "small-fetch-size",
            Misuse::EndlessRebalances => "endless-rebalances",
            Misuse::HotKey => "hot-key",
            Misuse::InFlightLimit => "in-flight-limit",
        }
    }

    /// The kind with this name; `None` for a kind of a later release.
    pub fn from_name(name: &str) -> Option<Misuse> {
        Misuse::ALL.into_iter().find(|kind| kind.name() == name)
    }
}
