//! A Streams application that moves before its mirror is promoted.

use jackdaw_protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo, Topology};
use jackdaw_protocol::messages::{GroupId, StreamsGroupHeartbeatRequest};
use jackdaw_test_support::requests::{self, text, topic};

use super::offsets::source;
use super::support::{Destination, options};

#[test]
fn an_internal_topic_that_matches_a_mirror_is_not_created() {
    let (source, target) = (source(), options().start());
    target.create_mirror(source.address(), "t*");
    requests::coordinator(&mut target.client(), "app");
    let table = Subtopology::default()
        .with_subtopology_id(text("0"))
        .with_source_topics(vec![topic("t")])
        .with_state_changelog_topics(vec![TopicInfo::default().with_name(topic("t-changelog"))]);
    let join = StreamsGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("app")))
        .with_member_id(text("member"))
        .with_rebalance_timeout_ms(30_000)
        .with_process_id(Some(text("process")))
        .with_topology(Some(Topology::default().with_subtopologies(vec![table])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()));
    let status = format!("{:?}", target.client().call(0, &join));
    assert!(status.contains("t-changelog (it matches mirror old"), "{status}");
    requests::create_topic(&mut source.client(), "t-changelog", 1);
    target.wait_state("t-changelog", "mirroring");
}
