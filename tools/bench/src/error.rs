//! Why a benchmark could not be finished.

use std::io;

use jackdaw_client::ClientError;

/// One benchmark's failure, with the value that caused it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    #[error("cannot connect to {address}: {source}; is the broker running there? (--bootstrap-server HOST:PORT)")]
    Connect { address: String, source: io::Error },
    #[error("'{address}' is not an address: {source}; give HOST:PORT")]
    Address { address: String, source: io::Error },
    #[error("connection to the broker: {0}")]
    Connection(#[from] io::Error),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("the broker closed the connection after {answered} responses")]
    Closed { answered: u64 },
    #[error("{what} failed with error code {code}{detail}")]
    Refused { what: &'static str, code: i16, detail: String },
    #[error("cannot parse {what}: {why}")]
    Malformed { what: &'static str, why: String },
    #[error("expected the response to request {expected}, got the response to {got}")]
    OutOfOrder { expected: i32, got: i32 },
    #[error("topic '{topic}' still has partitions without a leader, or led by another broker, after {seconds} s")]
    NotReady { topic: String, seconds: u64 },
    #[error("the share group had {what} for {seconds} s; check the broker's log")]
    Stalled { what: &'static str, seconds: u64 },
    #[error("the fetched batch at offset {offset} is corrupt: {why}")]
    Damaged { offset: i64, why: String },
    #[error(
        "cannot monitor process {pid}: {source}; check that it is running and belongs to your user \
         (--broker-pid)"
    )]
    Process { pid: u32, source: io::Error },
    #[error("'{path}': {source}")]
    File { path: String, source: io::Error },
    #[error("cannot write the report to '{path}': {source}; name a file in a writable directory")]
    Report { path: String, source: io::Error },
    #[error(
        "this benchmark records nothing over time: --html works with produce, consume, share, latency and connect; \
         use --json instead"
    )]
    NoTimeline,
    #[error("{0}")]
    Arguments(String),
    #[error("the broker did not respond within {seconds} s of startup; its command was: {command}")]
    NoStart { seconds: u64, command: String },
}
