//! What the tests of mirrors share: the mirror APIs, for a destination of one broker or of several.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use jackdaw_protocol::messages::describe_mirrors_response::{DescribedMirror, DescribedMirrorTopic};
use jackdaw_protocol::messages::{AlterMirrorRequest, AlterMirrorResponse, DescribeMirrorsRequest, ResponseError};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Broker, Client, Cluster, Options, PATIENCE};

/// The name of the mirror in every test.
pub(crate) const MIRROR: &str = "old";

/// A single broker whose internal topics are quick to create.
pub(crate) fn options() -> Options {
    Options::new().set("transaction.state.log.num.partitions", 1)
}

/// A request for an action on the whole mirror.
pub(crate) fn request(action: &str) -> AlterMirrorRequest {
    AlterMirrorRequest::default().with_name(text(MIRROR)).with_action(text(action))
}

/// A request to create the mirror, for the topics that match a pattern and all groups.
pub(crate) fn create_request(source: SocketAddr, topics: &str) -> AlterMirrorRequest {
    request("create")
        .with_bootstrap_servers(Some(vec![text(&source.to_string())]))
        .with_topic_patterns(Some(vec![text(topics)]))
        .with_group_patterns(Some(vec![text("*")]))
}

/// A cluster that mirrors another one.
pub(crate) trait Destination {
    /// A connection to each broker that runs.
    fn clients(&self) -> Vec<Client>;

    /// The logs of all brokers.
    fn logs(&self) -> String;

    /// Polls until `probe` returns a value.
    fn until<T>(&self, what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(found) = probe() {
                return found;
            }
            assert!(Instant::now() < deadline, "timed out waiting for {what}: {:#?}\n{}", self.mirror(), self.logs());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Sends a request once.
    fn try_alter(&self, request: &AlterMirrorRequest) -> AlterMirrorResponse {
        self.clients()[0].call(0, request)
    }

    /// Sends a request until its error is not retriable, and expects success.
    fn alter(&self, request: &AlterMirrorRequest) -> AlterMirrorResponse {
        let is_final = |code| ResponseError::try_from_code(code).is_none_or(|error| !error.is_retriable());
        let response =
            self.until(&request.action, || Some(self.try_alter(request)).filter(|it| is_final(it.error_code)));
        assert_eq!(response.error_code, 0, "{response:#?}");
        response
    }

    fn create_mirror(&self, source: SocketAddr, topics: &str) -> AlterMirrorResponse {
        self.alter(&create_request(source, topics))
    }

    /// The mirror, merged from the responses of all brokers.
    fn mirror(&self) -> Option<DescribedMirror> {
        let describe = |mut client: Client| client.try_call(0, &DescribeMirrorsRequest::default(), PATIENCE);
        let mut responses: Vec<_> = self.clients().into_iter().filter_map(describe).collect();
        // The oldest view decides, so that every broker knows a state that a test has seen.
        responses.sort_by_key(|response| response.metadata_version);
        let mut views = responses.into_iter().map(|it| it.mirrors.into_iter().find(|it| it.name.as_str() == MIRROR));
        let mut merged = views.next()??;
        for view in views.flatten() {
            merged.poll_error = merged.poll_error.or(view.poll_error);
            merged.offsets_error = merged.offsets_error.or(view.offsets_error);
            merged.skipped_topics.extend(view.skipped_topics);
            merged.skipped_groups.extend(view.skipped_groups);
            for topic in view.topics {
                if let Some(known) = merged.topics.iter_mut().find(|known| known.name == topic.name) {
                    known.partitions.extend(topic.partitions);
                }
            }
        }
        Some(merged)
    }

    fn mirror_topic(&self, name: &str) -> Option<DescribedMirrorTopic> {
        self.mirror()?.topics.into_iter().find(|topic| topic.name.as_str() == name)
    }

    /// Waits until a topic has a state, such as `failed`.
    fn wait_state(&self, name: &str, state: &str) -> DescribedMirrorTopic {
        let what = format!("{name} to be {state}");
        self.until(&what, || self.mirror_topic(name).filter(|topic| topic.state.as_str() == state))
    }

    /// Waits until a partition is copied up to `end`.
    fn wait_end(&self, name: &str, index: i32, end: i64) {
        self.until(&format!("{name}-{index} to end at {end}"), || {
            self.mirror_topic(name)?.partitions.into_iter().find(|it| it.index == index && it.end_offset == end)
        });
    }
}

impl Destination for Broker {
    fn clients(&self) -> Vec<Client> {
        vec![self.client()]
    }

    fn logs(&self) -> String {
        self.said()
    }
}

impl Destination for Cluster {
    fn clients(&self) -> Vec<Client> {
        self.ids().into_iter().filter_map(|id| Client::try_connect(self.address(id))).collect()
    }

    fn logs(&self) -> String {
        self.all_said()
    }
}
