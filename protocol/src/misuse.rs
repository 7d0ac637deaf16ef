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
}

impl Misuse {
    /// Every kind.
    pub const ALL: [Misuse; 7] = [
        Misuse::ConnectionPerMessage,
        Misuse::MetadataLoop,
        Misuse::TinyBatches,
        Misuse::CommitPerRecord,
        Misuse::SmallFetchSize,
        Misuse::EndlessRebalances,
        Misuse::HotKey,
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
        }
    }

    /// The kind with this name; `None` for a kind of a later release.
    pub fn from_name(name: &str) -> Option<Misuse> {
        Misuse::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// Every kind, including those that the released [`Misuse`] lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum AnyMisuse {
    /// A kind of release 0.2.0.
    Released(Misuse),
    /// An idempotent producer sends each partition in a request of its own, and is limited by its five requests in flight.
    InFlightLimit,
}

impl From<Misuse> for AnyMisuse {
    fn from(kind: Misuse) -> AnyMisuse {
        AnyMisuse::Released(kind)
    }
}

impl AnyMisuse {
    /// Every kind.
    pub fn all() -> impl Iterator<Item = AnyMisuse> {
        Misuse::ALL.into_iter().map(AnyMisuse::Released).chain([AnyMisuse::InFlightLimit])
    }

    /// The name in responses, logs and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            AnyMisuse::Released(kind) => kind.name(),
            AnyMisuse::InFlightLimit => "in-flight-limit",
        }
    }
}
