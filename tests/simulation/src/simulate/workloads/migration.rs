//! A mirror that forwards writes, and the clients that move between it and its source: `producer`s, whose records are in the
//! `ledger`, and a consumer `group`. They move back and forth until the final move, after which the mirror is stopped.

mod group;
mod ledger;
mod producer;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use jackdaw_chaos::external::ChaosClient;
use jackdaw_client::topics::NewTopic;
use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::describe_mirrors_response::DescribedMirror;
use jackdaw_protocol::messages::{AlterMirrorRequest, DescribeMirrorsRequest};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::{PAUSE, create, retry};
use crate::plan::{MIRRORED_TOPIC, Setup, broker_address};
use crate::{Result, log};
use ledger::Ledger;
use producer::Kind;

pub(crate) const PROMOTE: &str = "promote";
pub(crate) const FAILOVER: &str = "failover";
const MIRROR: &str = "old";
const PARTITIONS: i32 = 3;
const QUIET_MS: i64 = 1_000;
const CREATION_TIMEOUT: Duration = Duration::from_secs(45);
/// A broker checks a promotion for up to 12 s.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a promotion without faults may delay a producer.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The error is a finding.
type Checked<T = ()> = Result<T, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Source,
    /// The cluster with the mirror.
    Local,
}

/// What the clients and the harness share.
#[derive(Default)]
struct State {
    /// The brokers of each side.
    addresses: [Vec<String>; 2],
    is_final_move: Cell<bool>,
    is_mirror_stopped: Cell<bool>,
    is_stopping: Cell<bool>,
    /// Where and when the last complete round of each client began.
    rounds: RefCell<BTreeMap<String, (Side, Instant)>>,
    /// The last error that a producer has retried.
    produce_error: Cell<Option<ClientError>>,
    /// The longest time that a producer has needed for a round, with its retries.
    longest_round: Cell<Duration>,
    /// Why the last attempt to stop the mirror failed.
    stop_error: RefCell<Option<ClientError>>,
    ledger: RefCell<Ledger>,
}

impl State {
    fn client(&self, side: Side, seed: u64) -> ChaosClient {
        ChaosClient::new(&self.addresses[side as usize], seed)
    }

    fn note_round(&self, client: &str, side: Side, began: Instant) {
        self.rounds.borrow_mut().insert(client.to_owned(), (side, began));
    }
}

pub(crate) struct Migration {
    state: Rc<State>,
    seed: u64,
    tasks: JoinSet<Checked>,
    has_begun_stop: bool,
}

impl Migration {
    /// Creates the topic and its mirror, and starts the clients.
    pub(crate) async fn start(seed: u64, setup: &Setup) -> Result<Migration> {
        let addresses = [setup.source(), 1..=setup.brokers].map(|nodes| nodes.map(broker_address).collect());
        let state = Rc::new(State { addresses, ..State::default() });
        timeout(CREATION_TIMEOUT, create_mirror(&state, seed))
            .await
            .map_err(|_| "cannot create a mirror that forwards")?;
        let (mut tasks, mut random) = (JoinSet::new(), StdRng::seed_from_u64(seed));
        for (index, kind) in [Kind::Idempotent, Kind::Idempotent, Kind::Repeating, Kind::Plain].into_iter().enumerate()
        {
            let first = random.random_range(0..PARTITIONS);
            // The group needs records, and the stop writes its control batch only to a log that is not empty.
            let partitions = if index == 0 { 0..PARTITIONS } else { first..random.random_range(first..PARTITIONS) + 1 };
            let name = format!("producer {index} ({kind:?})");
            tasks.spawn_local(producer::run(state.clone(), name, kind, partitions, random.random()));
        }
        tasks.spawn_local(group::run(state.clone(), random.random()));
        Ok(Migration { state, seed, tasks, has_begun_stop: false })
    }

    /// Fails with the finding of a task that has ended.
    pub(crate) fn check(&mut self) -> Result {
        while let Some(ended) = self.tasks.try_join_next() {
            ended??;
        }
        Ok(())
    }

    /// Whether a task was still running at the last [`Migration::check`].
    pub(crate) fn is_busy(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// A client that has not begun and completed a round since then, on this side if one is given.
    pub(crate) fn stalled_client(&self, since: Instant, wanted: Option<Side>) -> Option<String> {
        let rounds = self.state.rounds.borrow();
        let is_stalled = |side, began| began <= since || wanted.is_some_and(|wanted| wanted != side);
        let (name, (side, _)) = rounds.iter().find(|(_, (side, began))| is_stalled(*side, *began))?;
        Some(format!("{name} is stalled, and was last served by {side:?}"))
    }

    /// Returns whether the final move begins only now.
    pub(crate) fn begin_final_move(&mut self) -> bool {
        !self.state.is_final_move.replace(true)
    }

    /// Repeats the action in the background until the mirror is stopped.
    pub(crate) fn stop_mirror(&mut self, action: &'static str) {
        if !std::mem::replace(&mut self.has_begun_stop, true) {
            self.tasks.spawn_local(stop_mirror(self.state.clone(), action, self.seed));
        }
    }

    pub(crate) fn pending_stop(&self) -> Option<String> {
        let error = self.state.stop_error.borrow().as_ref().map_or("no error".to_owned(), ClientError::to_string);
        (self.has_begun_stop && !self.state.is_mirror_stopped.get())
            .then(|| format!("the mirror does not stop: {error}"))
    }

    /// An error or a long pause of a producer since the last call.
    pub(crate) fn take_disturbance(&self) -> Option<String> {
        let (error, longest) = (self.state.produce_error.take(), self.state.longest_round.take());
        log(&format!("the longest round of a producer took {longest:?}"));
        error.map(|it| it.to_string()).or_else(|| (longest >= MAX_PAUSE).then(|| format!("it waited for {longest:?}")))
    }

    /// Lets each client complete its current round.
    pub(crate) fn stop_clients(&mut self) {
        self.state.is_stopping.set(true);
    }

    /// Compares the logs with the ledger, in the background.
    pub(crate) fn check_logs(&mut self) {
        self.tasks.spawn_local(ledger::check_logs(self.state.clone(), self.seed));
    }
}

async fn alter(client: &Client, action: &str, request: AlterMirrorRequest) -> Result<(), ClientError> {
    let request = request.with_name(text(MIRROR)).with_action(text(action));
    let response = client.any().await?.send_within(&request, PROMOTION_TIMEOUT).await?;
    let result = ClientError::check(action, response.error_code, response.error_message.as_deref());
    result.inspect_err(|error| log(&error.to_string()))
}

async fn describe(client: &Client) -> Result<Option<DescribedMirror>, ClientError> {
    let mut response = client.any().await?.send(&DescribeMirrorsRequest::default()).await?;
    ClientError::check("describe mirrors", response.error_code, None).map(|()| response.mirrors.pop())
}

async fn create_mirror(state: &State, seed: u64) {
    let topic = || NewTopic { partitions: Some(PARTITIONS), ..NewTopic::named(MIRRORED_TOPIC) };
    retry(&mut state.client(Side::Source, seed), async |client| create(client, topic()).await).await;
    let definition = AlterMirrorRequest::default()
        .with_bootstrap_servers(Some(state.addresses[Side::Source as usize].iter().map(|it| text(it)).collect()))
        .with_topic_patterns(Some(vec![text(MIRRORED_TOPIC)]))
        .with_group_patterns(Some(vec![text(group::GROUP)]));
    // A broker that does not know of the flag yet would reject a producer.
    for address in &state.addresses[Side::Local as usize] {
        let mut client = ChaosClient::new(std::slice::from_ref(address), seed);
        let configure = async |client: &Client| match describe(client).await? {
            None => alter(client, "create", definition.clone()).await.map(|()| false),
            Some(mirror) if mirror.forward => Ok(!mirror.topics.is_empty()),
            Some(_) => alter(client, "alter", AlterMirrorRequest::default().with_forward(1)).await.map(|()| false),
        };
        while !retry(&mut client, &configure).await {
            sleep(PAUSE).await;
        }
    }
}

async fn stop_mirror(state: Rc<State>, action: &'static str, seed: u64) -> Checked {
    let mut client = state.client(Side::Local, seed);
    loop {
        let topics = retry(&mut client, describe).await.map(|mirror| mirror.topics).unwrap_or_default();
        match topics.first().map(|topic| topic.state.as_str()) {
            Some("stopped") => break,
            Some("failed") => return Err(format!("the mirror has failed: {:?}", topics[0].reason)),
            Some("mirroring") => {
                let request = AlterMirrorRequest::default().with_quiet_ms(QUIET_MS);
                let result = async { alter(client.get().await?, action, request).await }.await;
                state.stop_error.replace(result.err());
            }
            _ => {}
        }
        // That broker may be partitioned from the others.
        client.forget();
        sleep(PAUSE).await;
    }
    log("the mirror is stopped");
    state.is_mirror_stopped.set(true);
    Ok(())
}
