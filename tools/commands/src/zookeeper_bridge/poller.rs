//! Polls the cluster's metadata. One broker is queried in each round, and all of them when its response has changed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::{ClientError, ClientSecurity, Connection};
use jackdaw_protocol::messages::{MetadataRequest, Request};
use jackdaw_terminal::output::visible;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::{info, warn};

use super::view::{Broker, View};

const CLIENT_ID: &str = "jackdaw-zookeeper-bridge";
/// How long an unresponsive broker delays a round.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Poller {
    bootstrap: Vec<String>,
    security: Arc<ClientSecurity>,
    /// The brokers that responded in the last survey, by address, each with the hash of its response.
    responders: HashMap<String, (Arc<Connection>, u64)>,
    view: View,
    round: usize,
    /// Whether the next poll queries all brokers in any case.
    survey_due: bool,
    unreachable: bool,
}

impl Poller {
    pub(super) fn new(bootstrap: Vec<String>, security: ClientSecurity) -> Poller {
        let (security, responders, view) = (Arc::new(security), HashMap::new(), View::default());
        Poller { bootstrap, security, responders, view, round: 0, survey_due: true, unreachable: false }
    }

    /// The result of the last successful poll; without brokers before the first.
    pub(super) fn view(&self) -> &View {
        &self.view
    }

    /// Returns whether the view has changed.
    pub(super) async fn poll(&mut self) -> Result<bool, ClientError> {
        if !self.survey_due && self.is_unchanged().await {
            return Ok(false);
        }
        let surveyed = self.survey().await;
        self.survey_due = !surveyed.as_ref().is_ok_and(|view| view.complete);
        if std::mem::replace(&mut self.unreachable, surveyed.is_err()) && surveyed.is_ok() {
            info!("the cluster is reachable");
        }
        let view = surveyed?;
        let changed = view != self.view;
        self.view = view;
        Ok(changed)
    }

    /// Sends a request to the controller, or else to a broker that forwards it.
    pub(super) async fn send<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.connection()?.send(request).await
    }

    /// The connection to the controller, or else to another live broker.
    pub(super) fn connection(&self) -> Result<&Connection, ClientError> {
        let brokers = self.view.brokers.get(&self.view.controller).into_iter().chain(self.view.brokers.values());
        let responder = brokers.map(Broker::address).find_map(|address| self.responders.get(&address));
        let (connection, _) = responder.ok_or_else(no_live_broker)?;
        Ok(connection)
    }

    /// Makes the next poll query all brokers, so that it sees a change that one of them has acknowledged.
    pub(super) fn expect_change(&mut self) {
        self.survey_due = true;
    }

    /// Whether the next broker in turn responds as it did in the last survey.
    async fn is_unchanged(&mut self) -> bool {
        self.round = (self.round + 1) % self.view.brokers.len().max(1);
        let Some(address) = self.view.brokers.values().nth(self.round).map(Broker::address) else { return false };
        let Some(&(_, before)) = self.responders.get(&address) else { return false };
        self.query(address).await.is_ok_and(|(_, view)| hash(&view) == before)
    }

    async fn survey(&mut self) -> Result<View, ClientError> {
        let known: BTreeSet<String> = self.view.brokers.values().map(Broker::address).collect();
        let mut errors = BTreeMap::new();
        let mut responses = self.query_all(known.iter(), &mut errors).await;
        if responses.is_empty() {
            let seeds = self.bootstrap.iter().filter(|address| !known.contains(*address));
            responses = self.query_all(seeds, &mut errors).await;
        }
        let listed = responses.values().flat_map(|(_, view)| view.brokers.values().map(Broker::address));
        let listed: BTreeSet<String> = listed.collect();
        let is_new = |address: &&String| !responses.contains_key(*address) && !errors.contains_key(*address);
        let new: Vec<&String> = listed.iter().filter(is_new).collect();
        responses.extend(self.query_all(new.into_iter(), &mut errors).await);

        // A bootstrap address may be an alias of a listed broker, and a broker of another cluster may have reused an address.
        responses.retain(|address, _| listed.contains(address));
        let ids: BTreeSet<String> = responses.values().map(|(_, view)| view.cluster_id.clone()).collect();
        let cluster_id = ids.get(&self.view.cluster_id).or(ids.first());
        responses.retain(|_, (_, view)| Some(&view.cluster_id) == cluster_id);

        self.responders.clear();
        let mut views = BTreeMap::new();
        for (address, (connection, view)) in responses {
            self.responders.insert(address.clone(), (connection, hash(&view)));
            views.insert(address, view);
        }
        let Some(view) = View::merge(views) else {
            return Err(errors.into_values().next().unwrap_or_else(no_live_broker));
        };
        for (id, broker) in &view.brokers {
            if let Some(error) = errors.get(&broker.address()) {
                let error = visible(&error.to_string());
                warn!(
                    "broker {id} is unreachable: {error}; deleted topics stay published until it responds or is fenced"
                );
            }
        }
        Ok(view)
    }

    async fn query_all(
        &self,
        addresses: impl Iterator<Item = &String>,
        errors: &mut BTreeMap<String, ClientError>,
    ) -> BTreeMap<String, (Arc<Connection>, View)> {
        let mut queries = JoinSet::new();
        for address in addresses.cloned() {
            let query = self.query(address.clone());
            queries.spawn(async move { (address, query.await) });
        }
        let mut responses = BTreeMap::new();
        for (address, result) in queries.join_all().await {
            match result {
                Ok(response) => drop(responses.insert(address, response)),
                Err(error) => drop(errors.insert(address, error)),
            }
        }
        responses
    }

    fn query(&self, address: String) -> impl Future<Output = Result<(Arc<Connection>, View), ClientError>> + use<> {
        let known = self.responders.get(&address).map(|(connection, _)| Arc::clone(connection));
        let security = Arc::clone(&self.security);
        async move {
            let query = async {
                let connection = match known.filter(|connection| connection.is_open()) {
                    Some(connection) => connection,
                    None => Arc::new(Connection::open(&address, CLIENT_ID, &security).await?),
                };
                let request = MetadataRequest::default().with_topics(None).with_allow_auto_topic_creation(false);
                let response = connection.send(&request).await?;
                ClientError::check(format!("metadata of {address}"), response.error_code, None)?;
                Ok((connection, View::of(response)))
            };
            let result = timeout(METADATA_TIMEOUT, query).await;
            result.unwrap_or(Err(ClientError::Timeout { address, api: "Metadata", after: METADATA_TIMEOUT }))
        }
    }
}

fn hash(view: &View) -> u64 {
    let mut hasher = DefaultHasher::new();
    view.hash(&mut hasher);
    hasher.finish()
}

fn no_live_broker() -> ClientError {
    let code = jackdaw_protocol::messages::ResponseError::LeaderNotAvailable.code();
    ClientError::kafka("the cluster", code, Some("no live broker has responded"))
}
