//! A small async client of Kafka's protocol: bootstrap, versions, leaders, coordinators, clear errors.
//!
//! Reading order: `connection` (one broker), `security` (TLS and SASL), [`Client`] (the cluster), `error`;
//! then the calls: `topics`, `configs`, `offsets`, `consumer`, `share`, `partitioner`. `properties` reads a client's settings, and
//! `escape`, `human` and `pattern` format and parse text. `filter` selects records by their fields. `registry` is the client of a Schema Registry.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod binary;
mod committed;
pub mod configs;
mod connection;
pub mod consumer;
mod coordinator;
mod denials;
mod dial;
mod error;
pub mod escape;
pub mod filter;
pub mod human;
mod offsets;
pub mod partitioner;
mod password_check;
pub mod pattern;
mod properties;
pub mod registry;
mod security;
pub mod share;
mod share_offsets;
pub mod topics;

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_protocol::messages::{
    GroupId, MetadataRequest, MetadataResponse, Request, ResponseError, StrBytes, TopicName, metadata_request,
    metadata_response,
};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::Credentials;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

pub use committed::Committed;
pub use configs::{
    RESOURCE_BROKER, RESOURCE_BROKER_LOGGER, RESOURCE_CLIENT_METRICS, RESOURCE_GROUP, RESOURCE_TOPIC, resource_name,
};
pub use connection::{ANSWER_TIMEOUT, Connection};
pub use coordinator::KeyType;
pub use error::{ClientError, code_name, describe_codes_with, is_retriable};
pub use jackdaw_security::client::ClientSecurity;
pub(crate) use offsets::committed;
pub use offsets::{EARLIEST, LATEST, Offsets, all_committed_requests, committed_by_group};
pub use password_check::PasswordCheck;
pub use properties::{api_timeout, read_connection, read_connection_with, read_properties, read_security, security_of};
pub use security::enter;
pub use share_offsets::ShareOffsets;

const CLIENT_ID: &str = "jackdaw";
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// How often the first connection is retried if it ends during the TLS handshake or authentication.
const HANDSHAKE_RETRIES: u32 = 2;
/// How long one broker is waited for where another one can be asked.
const QUICK: Duration = Duration::from_secs(3);
/// Before the next broker is dialled too.
const STAGGER: Duration = Duration::from_millis(250);
/// How long something that passes (an election, a coordinator loading) may take.
const PATIENCE: Duration = Duration::from_secs(20);
/// How long a broker may take to create a topic on demand.
const CREATION: Duration = Duration::from_secs(5);
/// How long a broker may take to hear of a topic that was just created.
const HEARSAY: Duration = Duration::from_millis(300);

/// What a consumer may see of transactions.
pub const READ_UNCOMMITTED: i8 = 0;
pub const READ_COMMITTED: i8 = 1;

/// A client of one cluster.
pub struct Client {
    bootstrap: Vec<String>,
    /// Where any broker will do, it may be one that the others have named.
    roams: bool,
    security: Arc<ClientSecurity>,
    client_id: Arc<str>,
    state: Mutex<State>,
    denials: Option<denials::Denials>,
    /// See [`Client::with_api_timeout`].
    api_timeout: Duration,
}

#[derive(Default)]
struct State {
    any: Option<Arc<Connection>>,
    addresses: HashMap<i32, String>,
    controller: i32,
    by_node: HashMap<i32, Arc<Connection>>,
    topics: HashMap<String, Arc<Topic>>,
    /// See [`Client::for_controller`].
    for_controller: Option<Arc<Client>>,
}

/// A topic as metadata show it.
#[derive(Debug, Clone)]
pub struct Topic {
    pub name: String,
    pub id: uuid::Uuid,
    pub internal: bool,
    /// By index.
    pub partitions: BTreeMap<i32, Partition>,
}

/// A partition as metadata show it.
#[derive(Debug, Clone)]
pub struct Partition {
    /// Node id, -1 for none.
    pub leader: i32,
    pub leader_epoch: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    pub error_code: i16,
}

/// Name of a topic in a request.
pub fn topic_name(name: &str) -> TopicName {
    TopicName(text(name))
}

/// Name of a group in a request.
pub fn group_id(name: &str) -> GroupId {
    GroupId(text(name))
}

/// A string in a request.
pub fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

impl Client {
    /// Connects to the first of `bootstrap` that answers, in plain text and as nobody.
    pub async fn connect(bootstrap: &[String]) -> Result<Client, ClientError> {
        Client::connect_by(bootstrap, ClientSecurity::default()).await
    }

    /// The same, over TLS or after a login.
    pub async fn connect_by(bootstrap: &[String], security: ClientSecurity) -> Result<Client, ClientError> {
        // Few retries, because a listener of another security protocol also closes the connection.
        let mut retries = if security.tls.is_some() || security.login.is_some() { HANDSHAKE_RETRIES } else { 0 };
        let (bootstrap, security, state) = (bootstrap.to_vec(), Arc::new(security), Mutex::default());
        let client = Client {
            bootstrap,
            roams: true,
            security,
            client_id: CLIENT_ID.into(),
            state,
            denials: None,
            api_timeout: Duration::MAX,
        };
        loop {
            let connected = client.any().await;
            match connected {
                Err(ClientError::Closed { .. }) if retries > 0 => retries -= 1,
                _ => return connected.map(|_| client),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Whether the client authenticates with this user's password, and with the SASL mechanism of this name.
    pub fn authenticates_as(&self, user: &str, mechanism: &str) -> bool {
        let Some(Login::With(Credentials::Password { name, mechanism: own, .. })) = &self.security.login else {
            return false;
        };
        name == user && own.name() == mechanism
    }

    /// The same client, for which any broker is one of its bootstrap servers from now on, whomever they tell of.
    pub fn stay(self) -> Client {
        Client { roams: false, ..self }
    }

    /// The same client with another `client.id`, which quotas and group descriptions use. It opens new connections.
    pub fn with_client_id(self, client_id: &str) -> Client {
        Client { client_id: client_id.into(), state: Mutex::default(), ..self }
    }

    /// The same client, which waits at most this long for a leader or a coordinator. This is `default.api.timeout.ms`.
    pub fn with_api_timeout(self, api_timeout: Duration) -> Client {
        Client { api_timeout, ..self }
    }

    /// How long to wait for a leader or a coordinator: `usual`, unless the client's API timeout is shorter.
    pub fn wait_limit(&self, usual: Duration) -> Duration {
        usual.min(self.api_timeout)
    }

    /// A client of the same cluster with its own connections. Without an active controller, a request for it stays in
    /// flight and delays the later responses on its connection.
    pub async fn for_controller(&self) -> Arc<Client> {
        let mut state = self.state.lock().await;
        let addresses = state.addresses.clone();
        let create = || {
            let (bootstrap, security) = (self.bootstrap.clone(), Arc::clone(&self.security));
            let state = Mutex::new(State { addresses, ..State::default() });
            Arc::new(Client {
                bootstrap,
                roams: self.roams,
                security,
                client_id: Arc::clone(&self.client_id),
                state,
                denials: None,
                api_timeout: self.api_timeout,
            })
        };
        Arc::clone(state.for_controller.get_or_insert_with(create))
    }

    /// Who can be dialled where any broker will do.
    fn known(&self, state: &State) -> Vec<String> {
        let heard_of = state.addresses.values().filter(|address| self.roams && !self.bootstrap.contains(address));
        self.bootstrap.iter().chain(heard_of).cloned().collect()
    }

    /// A connection to any broker.
    pub async fn any(&self) -> Result<Arc<Connection>, ClientError> {
        self.any_but(None).await
    }

    /// The same, but not this one, which is slow to answer.
    async fn any_but(&self, slow: Option<&Arc<Connection>>) -> Result<Arc<Connection>, ClientError> {
        let known = {
            let state = self.state.lock().await;
            let is_slow = |connection: &Arc<Connection>| slow.is_some_and(|slow| Arc::ptr_eq(slow, connection));
            let held = state.any.iter().chain(state.by_node.values());
            let mut open = held.filter(|connection| connection.is_open() && !is_slow(connection));
            if let Some(open) = open.next() {
                return Ok(Arc::clone(open));
            }
            self.known(&state)
        };
        // Not under the lock: callers that have a connection go on.
        let connection = Arc::new(first_to_answer(known, &self.client_id, &self.security).await?);
        self.state.lock().await.any = Some(Arc::clone(&connection));
        Ok(connection)
    }

    /// The answer of any broker to something that may be asked twice: when one goes away meanwhile, or says nothing, another
    /// one is asked.
    pub async fn ask<R: Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        self.ask_in_version::<R, &R>(|_| request).await
    }

    /// The same of a request whose form depends on the version that a broker speaks.
    async fn ask_in_version<R: Request, B: Borrow<R>>(
        &self,
        request: impl Fn(i16) -> B,
    ) -> Result<R::Response, ClientError> {
        let (mut left, mut slow) = (3, None);
        loop {
            // If nobody can be reached, that is the answer.
            let connection = self.any_but(slow.as_ref()).await?;
            left -= 1;
            let patience = if left > 0 { QUICK } else { ANSWER_TIMEOUT };
            let request = request(connection.version::<R>()?);
            match connection.send_within(request.borrow(), patience).await {
                Err(ClientError::Closed { .. }) if left > 0 => {}
                Err(ClientError::Timeout { .. }) if left > 0 => {
                    self.forget(&connection).await;
                    slow = Some(connection);
                }
                answer => return answer,
            }
        }
    }

    /// The broker at the other end says nothing: it is dialled again when it is needed. Where something came a moment
    /// ago, much is on its way over a slow link, and who waits for that keeps the connection.
    pub async fn forget(&self, silent: &Arc<Connection>) {
        let mut state = self.state.lock().await;
        state.any.take_if(|any| Arc::ptr_eq(any, silent));
        if silent.is_silent() {
            state.by_node.retain(|_, connection| !Arc::ptr_eq(connection, silent));
        }
    }

    /// Gives up the connection to a broker whose response is overdue, if it has sent nothing at all for `limit`.
    pub async fn drop_if_silent(&self, node: i32, limit: Duration) {
        let mut state = self.state.lock().await;
        if let Some(silent) = state.by_node.get(&node).filter(|connection| connection.silence() > limit).cloned() {
            state.any.take_if(|any| Arc::ptr_eq(any, &silent));
            state.by_node.retain(|_, connection| !Arc::ptr_eq(connection, &silent));
        }
    }

    /// A connection to the broker with node id `node`.
    pub async fn broker(&self, node: i32) -> Result<Arc<Connection>, ClientError> {
        let address = self.address(node).await?;
        let known = {
            let mut state = self.state.lock().await;
            if let Some(open) = state.by_node.get(&node).filter(|connection| connection.is_open()) {
                return Ok(Arc::clone(open));
            }
            // The bootstrap connection may lead there already.
            state.any.take_if(|any| any.is_open() && any.address() == address)
        };
        let connection = match known {
            Some(known) => known,
            // Not under the lock: one broker that does not answer must not hold up what goes to the others.
            None => self.dial(node).await?,
        };
        let mut state = self.state.lock().await;
        if let Some(open) = state.by_node.get(&node).filter(|connection| connection.is_open()) {
            // Somebody else dialled at the same time, and may wait for an answer there.
            return Ok(Arc::clone(open));
        }
        state.any.get_or_insert_with(|| Arc::clone(&connection));
        state.by_node.insert(node, Arc::clone(&connection));
        Ok(connection)
    }

    /// Where that broker says that it is.
    async fn address(&self, node: i32) -> Result<String, ClientError> {
        let known = self.state.lock().await.addresses.get(&node).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        self.metadata(Some(&[]), false).await?;
        let told = self.state.lock().await.addresses.get(&node).cloned();
        told.ok_or_else(|| ClientError::NoLeader { what: format!("broker {node}") })
    }

    /// A new connection to that broker, which nobody else has.
    async fn dial(&self, node: i32) -> Result<Arc<Connection>, ClientError> {
        let address = self.address(node).await?;
        let opened = Connection::open(&address, &self.client_id, &self.security).await;
        opened.map(Arc::new).map_err(|error| explain(error, node))
    }

    /// The broker to which changes of the cluster are sent: the controller, or one that passes them on to it. A client
    /// of a controller listener knows only that controller.
    pub async fn controller(&self) -> Result<Arc<Connection>, ClientError> {
        let any = self.any().await?;
        if any.is_controller_listener() {
            return Ok(any);
        }
        self.metadata(Some(&[]), false).await?;
        let controller = self.state.lock().await.controller;
        if controller < 0 {
            return self.any().await;
        }
        match self.broker(controller).await {
            // It may have died just now, and who is asked may not have heard of it.
            Err(ClientError::Connect { .. } | ClientError::Closed { .. }) => self.any().await,
            answer => answer,
        }
    }

    /// The node ids of all brokers.
    pub async fn nodes(&self) -> Result<Vec<i32>, ClientError> {
        let answer = self.metadata(Some(&[]), false).await?;
        Ok(answer.brokers.iter().map(|broker| broker.node_id.0).collect())
    }

    /// The same, who coordinate what is kept in this internal topic, and how many of its partitions nobody leads: what
    /// those hold, nobody tells.
    pub async fn coordinators(&self, topic: &str) -> Result<(Vec<i32>, usize), ClientError> {
        let allowed = self.denial::<MetadataRequest>(topic).is_none().then_some(topic);
        let answer = self.metadata(Some(allowed.as_slice()), false).await?;
        let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let lost = partitions.filter(|partition| partition.leader_id.0 < 0).count();
        Ok((answer.brokers.iter().map(|broker| broker.node_id.0).collect(), lost))
    }

    async fn metadata(&self, topics: Option<&[&str]>, create: bool) -> Result<MetadataResponse, ClientError> {
        let named = |name: &&str| metadata_request::MetadataRequestTopic::default().with_name(Some(topic_name(name)));
        let request = MetadataRequest::default()
            .with_topics(topics.map(|names| names.iter().map(named).collect()))
            .with_allow_auto_topic_creation(create);
        let answer = self.ask(&request).await?;
        self.note_denied_topics(&answer);
        let mut state = self.state.lock().await;
        state.controller = answer.controller_id.0;
        for broker in &answer.brokers {
            let address = format!("{}:{}", host_in_address(&broker.host), broker.port);
            let before = state.addresses.insert(broker.node_id.0, address.clone());
            if before.is_some_and(|before| before != address) {
                state.by_node.remove(&broker.node_id.0);
            }
        }
        Ok(answer)
    }

    /// All topics, by name.
    pub async fn topics(&self) -> Result<BTreeMap<String, Topic>, ClientError> {
        let answer = self.metadata(None, false).await?;
        let topics = answer.topics.iter().filter(|topic| topic.error_code == 0).map(topic_of);
        Ok(topics.map(|topic| (topic.name.clone(), topic)).collect())
    }

    /// The topics with these names, and the errors of those that cannot be described.
    pub async fn topics_named(
        &self,
        names: &[&str],
    ) -> Result<(BTreeMap<String, Topic>, Vec<ClientError>), ClientError> {
        let (mut topics, mut errors) = (BTreeMap::new(), Vec::new());
        for described in &self.metadata(Some(names), false).await?.topics {
            let topic = topic_of(described);
            match ClientError::check(format!("topic {}", topic.name), described.error_code, None) {
                Ok(()) => drop(topics.insert(topic.name.clone(), topic)),
                Err(error) => errors.push(error),
            }
        }
        Ok((topics, errors))
    }

    /// Each topic with one of these names, or why it cannot be described.
    pub async fn each_topic(&self, names: &[&str]) -> BTreeMap<String, Result<Topic, ClientError>> {
        // The combined request does not attribute its errors, so the missing topics are requested again one by one.
        let mut found = if names.len() > 1 { self.topics_named(names).await } else { Ok(Default::default()) };
        let mut topics = BTreeMap::new();
        for name in names.iter().copied().collect::<BTreeSet<_>>() {
            let topic = match found.as_mut().map(|(found, _)| found.remove(name)) {
                Ok(Some(topic)) => Ok(topic),
                Ok(None) => self.topic(name).await,
                Err(error) => Err(error.clone()),
            };
            topics.insert(name.to_owned(), topic);
        }
        topics
    }

    /// The topics for [`pattern::choose`]: all if there is a pattern or no name, or else the named ones that can be described.
    pub async fn topics_for(&self, names: &[String]) -> Result<BTreeMap<String, Topic>, ClientError> {
        if names.is_empty() || names.iter().any(|name| pattern::is_pattern(name)) {
            return self.topics().await;
        }
        Ok(self.topics_named(&names.iter().map(String::as_str).collect::<Vec<_>>()).await?.0)
    }

    /// One topic.
    pub async fn topic(&self, name: &str) -> Result<Topic, ClientError> {
        let answer = self.metadata(Some(&[name]), false).await?;
        let topic = answer.topics.first().ok_or_else(|| ClientError::kafka(format!("topic {name}"), 3, None))?;
        match ClientError::check(format!("topic {name}"), topic.error_code, None) {
            Err(error) if error.is_unknown_topic() => Err(self.if_deleted(name).await.unwrap_or(error)),
            checked => checked.map(|()| topic_of(topic)),
        }
    }

    /// One topic once it can be described, whether its partitions have leaders or not; created where the broker does so on
    /// demand and `create` is set.
    pub async fn ready_topic(&self, name: &str, create: bool) -> Result<Topic, ClientError> {
        let started = Instant::now();
        loop {
            let answer = self.metadata(Some(&[name]), create).await?;
            let topic = answer.topics.first();
            let unknown = ResponseError::UnknownTopicOrPartition.code();
            let code = topic.map_or(unknown, |topic| topic.error_code);
            if let Some(topic) = topic.filter(|_| code == 0) {
                return Ok(topic_of(topic));
            }
            // "Unknown" is what a broker says that creates the topic, or has not heard of it yet, and when it never will.
            let patience = match code == unknown {
                true if create => CREATION,
                true => HEARSAY,
                false => self.wait_limit(PATIENCE),
            };
            if !is_retriable(code) || started.elapsed() > patience {
                let error = if code == unknown {
                    self.if_deleted(name).await.unwrap_or_else(|| missing(name))
                } else {
                    ClientError::kafka(format!("topic {name}"), code, None)
                };
                return Err(error);
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// How many partitions these topics have; none of those that are not there.
    pub(crate) async fn partition_counts(&self, names: &[&str]) -> Result<BTreeMap<String, i32>, ClientError> {
        let answer = self.metadata(Some(names), false).await?;
        let there = answer.topics.iter().filter(|topic| topic.error_code == 0).map(topic_of);
        Ok(there.map(|topic| (topic.name, topic.partitions.len() as i32)).collect())
    }

    /// The leader of a partition, from memory where it is known.
    pub async fn leader(&self, name: &str, partition: i32) -> Result<i32, ClientError> {
        self.leader_and_epoch(name, partition).await.map(|(leader, _)| leader)
    }

    /// The same, with the epoch of its leadership.
    pub async fn leader_and_epoch(&self, name: &str, partition: i32) -> Result<(i32, i32), ClientError> {
        let known = self.state.lock().await.topics.get(name).cloned();
        let topic = match known {
            Some(topic) => topic,
            None => {
                let topic = Arc::new(self.topic(name).await?);
                self.state.lock().await.topics.insert(name.to_owned(), Arc::clone(&topic));
                topic
            }
        };
        let leader = topic.leader(partition);
        if leader.is_err() {
            self.forget_leader(name).await;
        }
        Ok((leader?, topic.partitions.get(&partition).map_or(-1, |partition| partition.leader_epoch)))
    }

    /// Leaders have moved: [`Client::leader`] asks again.
    pub async fn forget_leader(&self, name: &str) {
        self.state.lock().await.topics.remove(name);
    }

    /// The coordinator of a group.
    pub async fn coordinator(&self, group: &str) -> Result<Arc<Connection>, ClientError> {
        self.reach_coordinator(group, false).await.map(|(_, coordinator)| coordinator)
    }

    /// The coordinator of a group, its node id first. If `alone`, the connection is new, and nobody else has it: a late
    /// answer there, as to a join, holds up nothing else.
    pub async fn reach_coordinator(&self, group: &str, alone: bool) -> Result<(i32, Arc<Connection>), ClientError> {
        let deadline = Instant::now() + self.wait_limit(PATIENCE);
        loop {
            let error = match self.find_coordinator(group).await {
                Ok(node) => {
                    let reached = if alone { self.dial(node).await } else { self.broker(node).await };
                    match reached {
                        Ok(coordinator) => return Ok((node, coordinator)),
                        // Another one takes over when it is noticed that this one is gone.
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            if !error.is_retriable() || Instant::now() > deadline {
                return Err(error);
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }
}

/// Dials one after the other, without waiting long for any, and takes the first that answers.
async fn first_to_answer(
    addresses: Vec<String>,
    client_id: &Arc<str>,
    security: &Arc<ClientSecurity>,
) -> Result<Connection, ClientError> {
    let mut waiting = addresses.into_iter();
    let mut dialled = JoinSet::new();
    let mut first_error = None;
    loop {
        if let Some(address) = waiting.next() {
            let (client_id, security) = (Arc::clone(client_id), Arc::clone(security));
            dialled.spawn(async move { Connection::open(&address, &client_id, &security).await });
        } else if dialled.is_empty() {
            return Err(first_error.unwrap_or_else(|| ClientError::Connect {
                address: "nowhere".to_owned(),
                reason: "no bootstrap server is given".to_owned(),
                hint: "; set one with --bootstrap-server".to_owned(),
            }));
        }
        tokio::select! {
            Some(Ok(opened)) = dialled.join_next() => match opened {
                Ok(connection) => return Ok(connection),
                Err(error) => first_error = first_error.or(Some(error)),
            },
            () = tokio::time::sleep(STAGGER), if waiting.len() > 0 => {}
        }
    }
}

impl Topic {
    /// The largest number of replicas of a partition.
    pub fn replication_factor(&self) -> usize {
        self.partitions.values().map(|partition| partition.replicas.len()).max().unwrap_or(0)
    }

    /// The partitions that are named, or all if none is.
    pub fn select(&self, named: &[i32]) -> Result<Vec<i32>, String> {
        if let Some(missing) = named.iter().find(|index| !self.partitions.contains_key(index)) {
            return Err(format!("topic {} has no partition {missing}", self.name));
        }
        Ok(self.partitions.keys().filter(|index| named.is_empty() || named.contains(index)).copied().collect())
    }

    /// The leader of a partition.
    pub fn leader(&self, index: i32) -> Result<i32, ClientError> {
        let leader = self.partition(index)?.leader;
        if leader < 0 {
            return Err(ClientError::NoLeader { what: format!("{}[{index}]", self.name) });
        }
        Ok(leader)
    }

    /// A partition that must be there.
    pub fn partition(&self, index: i32) -> Result<&Partition, ClientError> {
        self.partitions.get(&index).ok_or_else(|| ClientError::Kafka {
            what: format!("{}[{index}]", self.name),
            code: ResponseError::UnknownTopicOrPartition.code(),
            message: Some(format!("the topic has partitions 0 to {}", self.partitions.len().saturating_sub(1))),
        })
    }
}

fn topic_of(topic: &metadata_response::MetadataResponseTopic) -> Topic {
    let nodes = |ids: &[jackdaw_protocol::messages::BrokerId]| ids.iter().map(|id| id.0).collect();
    let partition = |partition: &metadata_response::MetadataResponsePartition| Partition {
        leader: partition.leader_id.0,
        leader_epoch: partition.leader_epoch,
        replicas: nodes(&partition.replica_nodes),
        in_sync: nodes(&partition.isr_nodes),
        error_code: partition.error_code,
    };
    Topic {
        name: topic.name.as_ref().map(|name| name.to_string()).unwrap_or_default(),
        id: topic.topic_id,
        internal: topic.is_internal,
        partitions: topic.partitions.iter().map(|found| (found.partition_index, partition(found))).collect(),
    }
}

fn missing(name: &str) -> ClientError {
    ClientError::Kafka {
        what: format!("topic {name}"),
        code: ResponseError::UnknownTopicOrPartition.code(),
        message: Some(format!(
            "it does not exist; create it with `jackdaw topic create {}`",
            escape::last_argument(name)
        )),
    }
}

/// The address came from the cluster, not from the user: say so.
fn explain(error: ClientError, node: i32) -> ClientError {
    match error {
        ClientError::Connect { address, reason, .. } => ClientError::Connect {
            hint: format!("; this is the address that broker {node} advertises (advertised.listeners)"),
            address,
            reason,
        },
        other => other,
    }
}

/// IPv6 addresses stand in brackets before a port.
pub fn host_in_address(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}

#[cfg(test)]
mod tests;
