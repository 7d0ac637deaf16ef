//! One connection to a broker of the source.
//!
//! Every new TCP connection first negotiates versions and reports its cluster id, and a request is sent only on the
//! connection that passed those checks. So an address that has come to lead to another cluster never returns data.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{
    ApiVersionsRequest, DescribeConfigsRequest, DescribeShareGroupOffsetsRequest, FetchRequest, HeartbeatRequest,
    ListGroupsRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    Request,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{REQUEST_TIMEOUT, SourceError};
use crate::peer::connection::Link;
use crate::peer::{Peer, PeerConfig, PeerError};

/// Every release of Kafka since 0.10 serves this version, so there is no fallback.
const API_VERSIONS_VERSION: i16 = 0;
/// A longer throttle time is shortened to this; the source enforces the rest by not reading the connection.
const MAX_THROTTLE: Duration = Duration::from_secs(300);

/// A request that a mirror sends to its source.
pub(crate) trait SourceRequest: Request {
    /// The versions that a mirror can use. Kafka 2.8 serves the lowest, if it has the API.
    const USABLE: RangeInclusive<i16>;

    fn throttle_time_ms(response: &Self::Response) -> i32;
}

macro_rules! source_requests {
    ($($request:ty: $versions:expr,)*) => {
        $(impl SourceRequest for $request {
            const USABLE: RangeInclusive<i16> = $versions;

            fn throttle_time_ms(response: &Self::Response) -> i32 {
                response.throttle_time_ms
            }
        })*
    };
}

source_requests! {
    FetchRequest: 12..=17,
    ListOffsetsRequest: 4..=7,
    MetadataRequest: 10..=12,
    OffsetFetchRequest: 7..=8,
    ListGroupsRequest: 4..=5,
    DescribeConfigsRequest: 1..=4,
    DescribeShareGroupOffsetsRequest: 0..=0,
    ProduceRequest: 8..=11,
    OffsetCommitRequest: 7..=8,
    HeartbeatRequest: 3..=4,
}

/// The cluster that all connections of a [`Source`](super::Source) must lead to.
pub(super) struct Identity {
    pub(super) cluster_id: OnceLock<String>,
}

/// A connection to one broker of the source, which is reopened when it has ended. Calls are pipelined in the order in
/// which they are first polled, once the connection is open and not throttled.
pub(crate) struct SourceConnection {
    host: String,
    port: u16,
    peer: Peer,
    identity: Arc<Identity>,
    /// Held during the checks of a new connection. It is fair, so waiting calls keep their order.
    checked: tokio::sync::Mutex<Option<Arc<Checked>>>,
    /// The end of the throttle time that the source set last (KIP-219).
    throttled_until: Mutex<Option<Instant>>,
}

/// A TCP connection that leads to the right cluster.
struct Checked {
    link: Arc<Link>,
    /// The broker's versions by API key.
    versions: HashMap<i16, RangeInclusive<i16>>,
}

impl SourceConnection {
    pub(super) fn new(host: String, port: u16, config: PeerConfig, identity: Arc<Identity>) -> SourceConnection {
        let peer = Peer::new(host.clone(), port, config);
        let (checked, throttled_until) = Default::default();
        SourceConnection { host, port, peer, identity, checked, throttled_until }
    }

    /// `host:port`.
    pub(crate) fn address(&self) -> String {
        self.peer.address()
    }

    pub(crate) fn is_at(&self, host: &str, port: u16) -> bool {
        self.host == host && self.port == port
    }

    /// Makes the next call resolve the address again. It may have led to another broker of the same cluster.
    pub(crate) fn reconnect(&self) {
        self.peer.disconnect();
    }

    /// Sends a request that is valid in all of its usable versions, in the highest that the broker serves.
    pub(crate) async fn call<R: SourceRequest>(&self, request: &R) -> Result<R::Response, SourceError> {
        self.call_in(request, i16::MAX, REQUEST_TIMEOUT).await
    }

    /// The highest version of `R` that both sides support. Connects if necessary.
    pub(crate) async fn version<R: SourceRequest>(&self) -> Result<i16, SourceError> {
        let checked = self.within(REQUEST_TIMEOUT, self.checked()).await?;
        self.negotiate::<R>(&checked.versions, i16::MAX)
    }

    /// Sends a request in the highest common version up to `max_version`. The timeout starts after the source's throttle
    /// time. Records in the response are slices of the received frame.
    pub(crate) async fn call_in<R: SourceRequest>(
        &self,
        request: &R,
        max_version: i16,
        timeout: Duration,
    ) -> Result<R::Response, SourceError> {
        self.await_throttle().await;
        let call = async {
            let checked = self.checked().await?;
            let version = self.negotiate::<R>(&checked.versions, max_version)?;
            Ok(checked.link.request(request, version).await?)
        };
        let response = self.within(timeout, call).await?;
        self.note_throttle(R::throttle_time_ms(&response));
        Ok(response)
    }

    /// Sends requests on one TCP connection, pipelined and in order, and adds their responses to `responses` until one is
    /// missing. The caller must apply its own deadline.
    ///
    /// # Errors
    /// No request was sent.
    pub(crate) async fn call_all<R: SourceRequest>(
        &self,
        requests: &[R],
        responses: &mut Vec<R::Response>,
    ) -> Result<(), SourceError> {
        self.await_throttle().await;
        let checked = self.checked().await?;
        let (version, mut queued) = (self.negotiate::<R>(&checked.versions, i16::MAX)?, Vec::new());
        for request in requests {
            match checked.link.queue(request, version).await {
                Ok(response) => queued.push(response),
                Err(error) if queued.is_empty() => return Err(error.into()),
                Err(_) => break,
            }
        }
        for response in queued {
            let Ok(response) = response.await else { break };
            self.note_throttle(R::throttle_time_ms(&response));
            responses.push(response);
        }
        Ok(())
    }

    async fn await_throttle(&self) {
        let throttled_until = *self.throttled_until.lock();
        if let Some(until) = throttled_until {
            tokio::time::sleep_until(until).await;
            self.throttled_until.lock().take_if(|latest| *latest == until);
        }
    }

    fn note_throttle(&self, throttle_ms: i32) {
        if let Ok(ms @ 1..) = u64::try_from(throttle_ms) {
            let throttle = Duration::from_millis(ms).min(MAX_THROTTLE);
            *self.throttled_until.lock() = Some(tokio::time::sleep(throttle).deadline());
        }
    }

    async fn within<T>(
        &self,
        after: Duration,
        work: impl Future<Output = Result<T, SourceError>>,
    ) -> Result<T, SourceError> {
        let result = self.peer.unless_silent(after, work).await;
        result.unwrap_or_else(|| Err(PeerError::TimedOut { address: self.address(), after }.into()))
    }

    fn negotiate<R: SourceRequest>(
        &self,
        versions: &HashMap<i16, RangeInclusive<i16>>,
        max_version: i16,
    ) -> Result<i16, SourceError> {
        let (lowest, highest) = (*R::USABLE.start(), max_version.min(*R::USABLE.end()));
        let common = versions.get(&R::KEY).map(|served| lowest.max(*served.start())..=highest.min(*served.end()));
        common.filter(|common| !common.is_empty()).map(|common| *common.end()).ok_or_else(|| {
            let api = guard::api(R::KEY).map_or("an API", |api| api.name);
            SourceError::Unsupported { address: self.address(), api, needed: lowest }
        })
    }

    async fn checked(&self) -> Result<Arc<Checked>, SourceError> {
        let mut current = self.checked.lock().await;
        if let Some(checked) = current.as_ref().filter(|checked| checked.link.is_open()) {
            return Ok(checked.clone());
        }
        let link = self.peer.link().await?;
        let checked = self.check(link.clone()).await.inspect_err(|_| link.close())?;
        Ok(current.insert(Arc::new(checked)).clone())
    }

    async fn check(&self, link: Arc<Link>) -> Result<Checked, SourceError> {
        let response = link.request(&ApiVersionsRequest::default(), API_VERSIONS_VERSION).await?;
        SourceError::check("ApiVersions", response.error_code)?;
        let versions = response.api_keys.iter().map(|api| (api.api_key, api.min_version..=api.max_version)).collect();
        self.negotiate::<FetchRequest>(&versions, i16::MAX)?;
        let request = MetadataRequest::default().with_topics(Some(Vec::new())).with_allow_auto_topic_creation(false);
        let response = link.request(&request, self.negotiate::<MetadataRequest>(&versions, i16::MAX)?).await?;
        let Some(found) = response.cluster_id.as_deref().filter(|id| !id.is_empty()) else {
            return Err(SourceError::Unavailable(format!("{} reports no cluster id", self.address())));
        };
        let expected = self.identity.cluster_id.get_or_init(|| found.to_owned());
        if expected != found {
            let (address, expected, found) = (self.address(), expected.clone(), found.to_owned());
            return Err(SourceError::OtherCluster { address, expected, found });
        }
        Ok(Checked { link, versions })
    }
}
