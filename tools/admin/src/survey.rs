//! Requests to several brokers with a short timeout, and the record of what they left unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_client::{ANSWER_TIMEOUT, Client, ClientError, Connection};
use jackdaw_protocol::messages::{self, Request};
use parking_lot::Mutex;
use serde::Serialize;

/// How long a broker may take to accept a connection, or to begin its response.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(4);

/// Something that is missing from a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Unknown {
    /// For example `the disks of broker 2`.
    pub what: String,
    pub cause: Cause,
    /// The error message.
    pub reason: String,
}

/// Why something is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Cause {
    /// The broker cannot report it, for example because it is Apache Kafka.
    Unsupported,
    /// The principal lacks a permission.
    Denied,
    /// A request failed or timed out.
    Unavailable,
    /// The library bounds its effort, and stopped before it found out.
    Limited,
}

impl Unknown {
    pub fn new(what: impl Into<String>, error: &ClientError) -> Unknown {
        let (cause, reason) = match (error, error.code()) {
            (ClientError::Unsupported { api, theirs: None, .. }, _) => {
                (Cause::Unsupported, format!("the broker does not support {api}"))
            }
            (ClientError::Unsupported { .. }, _) => (Cause::Unsupported, error.to_string()),
            _ if error.is_denial() => (Cause::Denied, error.to_string()),
            _ => (Cause::Unavailable, error.to_string()),
        };
        Unknown { what: what.into(), cause, reason }
    }

    /// Something that is unknown without an error from a request.
    pub(crate) fn because(what: impl Into<String>, cause: Cause, reason: impl Into<String>) -> Unknown {
        Unknown { what: what.into(), cause, reason: reason.into() }
    }
}

impl fmt::Display for Unknown {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "cannot determine {}: {}", self.what, self.reason)
    }
}

/// A request that is sent to every broker.
pub(crate) trait Broadcast: Request {
    /// The error of the whole response.
    fn error(response: &Self::Response) -> i16;
}

macro_rules! broadcasts {
    ($($request:ident),*) => {$(
        impl Broadcast for messages::$request {
            fn error(response: &Self::Response) -> i16 {
                response.error_code
            }
        }
    )*};
}
broadcasts!(
    DescribeClientsRequest,
    DescribeDeletedTopicsRequest,
    DescribeLogDirsRequest,
    DescribeMirrorsRequest,
    DescribeNodeRequest,
    DescribeTieringRequest,
    MetadataRequest
);

/// The requests of one call. A broker that does not respond delays the call once; later requests to it fail at once.
pub(crate) struct Survey<'a> {
    pub(crate) client: &'a Client,
    timeout: Duration,
    unreachable: Mutex<BTreeMap<i32, ClientError>>,
    unknown: Mutex<Vec<Unknown>>,
}

impl<'a> Survey<'a> {
    pub(crate) fn new(client: &'a Client) -> Survey<'a> {
        Survey { client, timeout: TIMEOUT, unreachable: Mutex::default(), unknown: Mutex::default() }
    }

    /// A survey with the client's usual timeout, for a command that should wait rather than fail.
    pub(crate) fn patient(client: &'a Client) -> Survey<'a> {
        Survey { timeout: ANSWER_TIMEOUT, ..Survey::new(client) }
    }

    /// Sends no further request to a broker.
    pub(crate) fn skip(&self, node: i32, error: ClientError) {
        self.unreachable.lock().insert(node, error);
    }

    /// The brokers that have refused a connection or timed out so far.
    pub(crate) fn unreachable(&self) -> BTreeSet<i32> {
        self.unreachable.lock().keys().copied().collect()
    }

    /// Sends requests to all brokers again.
    pub(crate) fn retry_skipped(&self) {
        self.unreachable.lock().clear();
    }

    /// The highest version of a request that both sides support.
    pub(crate) async fn version<R: Request>(&self, node: i32) -> Result<i16, ClientError> {
        self.connection(node).await?.version::<R>()
    }

    async fn connection(&self, node: i32) -> Result<Arc<Connection>, ClientError> {
        let known = self.unreachable.lock().get(&node).cloned();
        if let Some(error) = known {
            return Err(error);
        }
        let late = ClientError::Timeout { address: format!("broker {node}"), api: "ApiVersions", after: self.timeout };
        let connected = tokio::time::timeout(self.timeout, self.client.broker(node)).await.unwrap_or(Err(late));
        connected.inspect_err(|error| self.skip(node, error.clone()))
    }

    /// Sends a request to one broker.
    pub(crate) async fn send<R: Request>(&self, node: i32, request: &R) -> Result<R::Response, ClientError> {
        let connection = self.connection(node).await?;
        let response = connection.send_within(request, self.timeout).await;
        if let Err(error @ ClientError::Timeout { .. }) = &response {
            self.skip(node, error.clone());
            self.client.forget(&connection).await;
        }
        response
    }

    /// Sends a request to each of these brokers concurrently, unless the client remembers that it was denied.
    pub(crate) async fn send_to_each<R: Broadcast>(
        &self,
        nodes: &[i32],
        request: &R,
    ) -> Vec<(i32, Result<R::Response, ClientError>)> {
        if let Some(error) = self.client.denial::<R>("") {
            return nodes.iter().map(|&node| (node, Err(error.clone()))).collect();
        }
        let responses = join_all(nodes.iter().map(|&node| self.send(node, request))).await;
        for code in responses.iter().flatten().map(R::error).filter(|code| *code != 0) {
            self.client.note_denial::<R>("", &ClientError::kafka("the cluster", code, None));
        }
        nodes.iter().copied().zip(responses).collect()
    }

    /// Records that an error left something unknown.
    pub(crate) fn failed(&self, what: impl Into<String>, error: &ClientError) {
        self.note(Unknown::new(what, error));
    }

    pub(crate) fn note(&self, unknown: Unknown) {
        let mut all = self.unknown.lock();
        if !all.contains(&unknown) {
            all.push(unknown);
        }
    }

    /// Records many errors about the same kind of thing: the first of each error code, with their number.
    pub(crate) fn failed_many(&self, what: &str, errors: &[ClientError]) {
        let mut by_code: BTreeMap<Option<i16>, (&ClientError, usize)> = BTreeMap::new();
        for error in errors {
            by_code.entry(error.code().map(|code| code.code())).or_insert((error, 0)).1 += 1;
        }
        for (first, count) in by_code.into_values() {
            let mut unknown = Unknown::new(what, first);
            if count > 1 {
                unknown.reason += &format!(" (and {} similar errors)", count - 1);
            }
            self.note(unknown);
        }
    }

    /// What was recorded as unknown since the last call.
    pub(crate) fn take_unknown(&self) -> Vec<Unknown> {
        std::mem::take(&mut *self.unknown.lock())
    }
}
