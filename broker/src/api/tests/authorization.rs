//! What somebody without rights can do and learn, API by API and version by version. The table drives it.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::access::AccessChange;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::quota::Worked;
use jackdaw_protocol::messages::*;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, CLUSTER, Operation, PatternType, Permission, ResourceType, WILDCARD};
use uuid::Uuid;

use super::sample_requests::{Thing, request};
use crate::api::produce::ProduceRun;
use crate::api::shared::{forward, local_dispatch, throttle};
use crate::api::{Authenticated, ConnectionInfo, Context, Row, Serving, TABLE, errors};
use crate::net::response_queue::ResponseQueue;
use crate::testing::{TestBroker, topic};

const STANDARD: (&str, &str) = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
const ADMIN: (&str, &str) = ("super.users", "User:ANONYMOUS;User:admin");
/// No answer may take longer.
const PATIENCE: Duration = Duration::from_secs(20);
/// These leave out what one may not see, and say nothing of it; or they are for everybody.
const SILENT: [&str; 7] = [
    "DescribeDeletedTopics",
    "ListGroups",
    "ListTransactions",
    "DescribeCluster",
    "RenewDelegationToken",
    "ExpireDelegationToken",
    "DescribeDelegationToken",
];

fn connection(test: &TestBroker, user: &str) -> Arc<ConnectionInfo> {
    let local = "127.0.0.1:1".parse().unwrap();
    let authenticated = Authenticated { principal: Principal::user(user), by_token: false };
    let listener = test.context(0).connection.listener.clone();
    let peer = "127.0.0.1:9".parse().unwrap();
    let serving = Serving::Clients;
    let (authenticated, worked) = (authenticated.into(), Worked::default());
    Arc::new(ConnectionInfo { id: 2, peer, local, listener, serving, authenticated, login: None, worked })
}

/// What a user is answered; an error is the reason to close the connection.
async fn ask(test: &TestBroker, user: &str, row: &Row, version: i16, body: Bytes) -> Result<Bytes, String> {
    let connection = connection(test, user);
    let (broker, api_key) = (test.broker(), row.key);
    let ctx = Context { broker, connection: &connection, client_id: None, api_key, api_version: version };
    if row.each().is_none() {
        let (mut run, mut responses) = (ProduceRun::default(), ResponseQueue::default());
        run.add(None, 0, &ctx, 0, body)?;
        run.finish(broker, &connection, &mut responses)?;
        return Ok(responses.into_one().await.into_bytes());
    }
    let begun = local_dispatch::begin(&ctx, row.key, body)?;
    let answer = tokio::time::timeout(PATIENCE, begun.finish()).await;
    answer.unwrap_or_else(|_| panic!("{} {version} is not answered", row.name))
}

/// An answer about one thing, as it would be about another one; their names are of one length.
fn renamed(answer: &Bytes, from: Thing, to: Thing) -> Bytes {
    let mut bytes = answer.to_vec();
    for (from, to) in [(from.name.as_bytes(), to.name.as_bytes()), (from.id.as_bytes(), to.id.as_bytes())] {
        let places: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(from)).collect();
        places.into_iter().for_each(|at| bytes[at..at + from.len()].copy_from_slice(to));
    }
    bytes.into()
}

/// Whether an answer may hold Kafka's error for a denial of one of these rights.
fn tells_denial(answer: &[u8], row: &Row) -> bool {
    let denied = row.rights.unwrap().iter().map(|(_, resource_type)| errors::denied(*resource_type).error);
    let mut codes = denied.map(|error| error.code().to_be_bytes());
    codes.any(|code| answer.windows(2).any(|bytes| bytes == code))
}

/// All that somebody could change: the metadata, and the ends of all logs, those of groups and transactions too.
fn state(test: &TestBroker) -> (u64, Vec<(String, i32, i64, i64)>) {
    let registry = test.broker().topics.registry();
    let partitions = registry.topics().flat_map(|topic| {
        let count = topic.image.partitions.len() as i32;
        (0..count).filter_map(|index| {
            let log = topic.partition(index).ok()?.log();
            Some((topic.name().to_string(), index, log.log_start_offset(), log.log_end_offset()))
        })
    });
    (registry.image.version, partitions.collect())
}

fn allow(user: &str, operation: Operation, resource_type: ResourceType) -> Record {
    let resource = if resource_type == ResourceType::Cluster { CLUSTER } else { WILDCARD };
    let acl = Acl {
        resource_type,
        resource: resource.to_owned(),
        pattern: PatternType::Literal,
        principal: Principal::user(user),
        host: "127.0.0.1".to_owned(),
        operation,
        permission: Permission::Allow,
    };
    Record::AccessChanged { change: AccessChange::AclCreated { id: Uuid::new_v4(), acl } }
}

/// A broker with a topic, a group and a transactional id called `secret`.
async fn with_secret() -> (TestBroker, Thing) {
    with_secret_and(&[]).await
}

/// The same with more settings.
async fn with_secret_and(settings: &[(&str, &str)]) -> (TestBroker, Thing) {
    let usual = [STANDARD, ADMIN, ("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")];
    let test = TestBroker::start(&[&usual, settings].concat()).await;
    test.create("secret", 1, &[]);
    test.append("secret", &[1, 2]);
    let find = FindCoordinatorRequest::default().with_key_type(1);
    test.ask(4, find.with_coordinator_keys(vec![StrBytes::from_static_str("secret")])).await;
    let id = Some(TransactionalId(StrBytes::from_static_str("secret")));
    let init = InitProducerIdRequest::default().with_transactional_id(id).with_transaction_timeout_ms(1000);
    assert_eq!(test.ask(4, init).await.error_code, 0);
    let partition = offset_commit_request::OffsetCommitRequestPartition::default().with_committed_offset(1);
    let of_topic = offset_commit_request::OffsetCommitRequestTopic::default().with_name(topic("secret"));
    let commit = OffsetCommitRequest::default().with_group_id(GroupId(StrBytes::from_static_str("secret")));
    let commit =
        commit.with_topics(vec![of_topic.with_partitions(vec![partition])]).with_generation_id_or_member_epoch(-1);
    assert_eq!(test.ask(8, commit).await.topics[0].partitions[0].error_code, 0);
    let id = test.broker().topics.topic("secret").unwrap().id();
    (test, Thing { name: "secret", id })
}

/// What is wrong with the answers to somebody without rights: about what is there, and about what is not, under the same name.
fn complaint(
    row: &Row,
    version: i16,
    secret: &Result<Bytes, String>,
    absent: &Result<Bytes, String>,
) -> Option<String> {
    let place = format!("{} {version}", row.name);
    if secret != absent {
        return Some(format!("{place} tells whether something exists: {secret:?}, else {absent:?}"));
    }
    // Older versions have no place for the error, or for another owner.
    let has_place = !["DescribeLogDirs", "CreateDelegationToken"].contains(&row.name) || version >= 3;
    let refuses = !row.rights.unwrap().is_empty() && !SILENT.contains(&row.name) && has_place;
    let Ok(answer) = secret else { return None };
    (refuses && !tells_denial(answer, row)).then(|| format!("{place} refuses nothing: {answer:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_no_rights_changes_nothing_and_learns_nothing_in_any_version_of_any_api() {
    let (test, secret) = with_secret().await;
    test.create("other", 3, &[]);
    let other = test.broker().topics.topic("other").unwrap().id();
    let before = state(&test);
    let mut told = Vec::new();
    for row in TABLE {
        // These reveal that a topic id exists and nothing else, so the ids of two topics must get the same response.
        let reveals_ids = ["Produce", "Fetch", "Metadata", "DeleteTopics"].contains(&row.name);
        let absent = Thing { name: "absent", id: if reveals_ids { other } else { Uuid::from_u128(7) } };
        for version in row.min..=row.max {
            let [of_secret, of_absent] = [secret, absent].map(|thing| {
                let unknown =
                    || panic!("{} is not in rights_requests.rs: add a request that names something", row.name);
                request(row.key, version, thing).unwrap_or_else(unknown)
            });
            let of_secret = ask(&test, "nobody", row, version, of_secret).await;
            let of_absent = ask(&test, "nobody", row, version, of_absent).await;
            let of_absent = of_absent.map(|answer| renamed(&answer, absent, secret));
            told.extend(complaint(row, version, &of_secret, &of_absent));
        }
    }
    assert_eq!(told, [""; 0]);
    assert_eq!(state(&test), before, "something was changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn offset_requests_authorize_a_topic_id_by_the_topics_name() {
    let (test, secret) = with_secret().await;
    let mut records = vec![allow("describer", Operation::Describe, ResourceType::Topic)];
    records.push(allow("reader", Operation::Read, ResourceType::Topic));
    records.extend(["stranger", "describer", "reader"].map(|user| allow(user, Operation::Read, ResourceType::Group)));
    test.broker().topics.change(|_| (records, ())).unwrap();
    let [commit, fetch] = [OffsetCommitRequest::KEY, OffsetFetchRequest::KEY].map(|key| crate::api::find(key).unwrap());
    let denied = ResponseError::TopicAuthorizationFailed.code();
    for (user, expected) in [("stranger", (denied, denied)), ("describer", (denied, 0)), ("reader", (0, 0))] {
        let mut committed = ask(&test, user, commit, 10, request(commit.key, 10, secret).unwrap()).await.unwrap();
        let committed = OffsetCommitResponse::decode(&mut committed, 10).unwrap().topics.remove(0);
        let mut fetched = ask(&test, user, fetch, 10, request(fetch.key, 10, secret).unwrap()).await.unwrap();
        let fetched = OffsetFetchResponse::decode(&mut fetched, 10).unwrap().groups.remove(0).topics.remove(0);
        assert_eq!((committed.partitions[0].error_code, fetched.partitions[0].error_code), expected, "{user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn consumer_groups_need_permission_to_describe_their_topics() {
    let (test, _) = with_secret().await;
    let mut records = vec![allow("describer", Operation::Describe, ResourceType::Topic)];
    records.extend(["stranger", "describer"].map(|user| allow(user, Operation::Read, ResourceType::Group)));
    test.broker().topics.change(|_| (records, ())).unwrap();
    let group = GroupId(StrBytes::from_static_str("secret"));
    let (mut join, mut describe) = (bytes::BytesMut::new(), bytes::BytesMut::new());
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group.clone())
        .with_member_id(StrBytes::from_static_str("a"))
        .with_rebalance_timeout_ms(1000)
        .with_subscribed_topic_names(Some(vec![topic("secret")]))
        .with_topic_partitions(Some(vec![]))
        .encode(&mut join, 1)
        .unwrap();
    ConsumerGroupDescribeRequest::default().with_group_ids(vec![group]).encode(&mut describe, 1).unwrap();
    let row = |key| crate::api::find(key).unwrap();
    for (user, code) in [("describer", 0), ("stranger", ResponseError::TopicAuthorizationFailed.code())] {
        let mut joined =
            ask(&test, user, row(ConsumerGroupHeartbeatRequest::KEY), 1, join.clone().freeze()).await.unwrap();
        assert_eq!(ConsumerGroupHeartbeatResponse::decode(&mut joined, 1).unwrap().error_code, code, "{user}");
        let mut described =
            ask(&test, user, row(ConsumerGroupDescribeRequest::KEY), 1, describe.clone().freeze()).await.unwrap();
        let described = ConsumerGroupDescribeResponse::decode(&mut described, 1).unwrap().groups.remove(0);
        assert_eq!((described.error_code, described.members.len()), (code, usize::from(code == 0)), "{user}");
    }
}

/// Requests of these name nothing, and some of their versions refuse nobody: the walk has nothing to compare.
const OF_ALL: [&str; 5] =
    ["ListGroups", "ListTransactions", "DescribeCluster", "DescribeDelegationToken", "DescribeLogDirs"];

#[tokio::test(flavor = "multi_thread")]
async fn who_asks_for_all_that_there_is_learns_nothing_without_rights_and_more_with_them() {
    let (test, secret) = with_secret_and(&[("delegation.token.secret.key", "key")]).await;
    let (broker, owner) = (test.broker(), Principal::user(secret.name));
    let tokens = broker.authentication.tokens();
    let (_, record) = tokens.create((owner.clone(), owner), Vec::new(), 0, broker.clock.now_ms()).unwrap();
    broker.topics.change(|_| (vec![record], ())).unwrap();
    let is_told = |answer: &Bytes| answer.windows(secret.name.len()).any(|bytes| bytes == secret.name.as_bytes());
    for row in TABLE.iter().filter(|row| OF_ALL.contains(&row.name)) {
        for version in row.min..=row.max {
            let body = request(row.key, version, secret).unwrap();
            let to_nobody = ask(&test, "nobody", row, version, body.clone()).await.unwrap();
            let to_admin = ask(&test, "admin", row, version, body).await.unwrap();
            assert!(!is_told(&to_nobody), "{} {version}: {to_nobody:?}", row.name);
            // The cluster has no name to hide, but what one may do to it.
            assert!(is_told(&to_admin) || row.name == "DescribeCluster", "{} {version}: {to_admin:?}", row.name);
            assert_ne!(to_nobody, to_admin, "{} {version}", row.name);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_the_rights_that_the_table_names_is_not_refused() {
    let (test, _) = with_secret().await;
    let granted = || TABLE.iter().flat_map(|row| row.rights.unwrap().iter().map(move |right| (row.name, *right)));
    let records = granted().map(|(user, (operation, resource_type))| allow(user, operation, resource_type)).collect();
    test.broker().topics.change(|_| (records, ())).unwrap();
    let thing = Thing { name: "absent", id: Uuid::from_u128(7) };
    for row in TABLE.iter().filter(|row| !row.rights.unwrap().is_empty() && !SILENT.contains(&row.name)) {
        // The answer for an id that nobody has does not depend on rights: there, the version before names things.
        let version = match row.name {
            "Produce" | "Fetch" => 12,
            "Metadata" => 11,
            "OffsetCommit" | "OffsetFetch" => 9,
            "DeleteTopics" | "TxnOffsetCommit" => 5,
            _ => row.max,
        };
        let body = request(row.key, version, thing).unwrap();
        let refused = ask(&test, "nobody", row, version, body.clone()).await;
        let served = ask(&test, row.name, row, version, body).await;
        assert_ne!(refused, served, "{} {version} asks for more than {:?}", row.name, row.rights.unwrap());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_one_may_not_see_is_left_out_and_what_one_may_do_is_told() {
    let (test, secret) = with_secret().await;
    test.create("open", 1, &[]);
    let mut record = allow("reader", Operation::Read, ResourceType::Topic);
    if let Record::AccessChanged { change: AccessChange::AclCreated { acl, .. } } = &mut record {
        acl.resource = "open".to_owned();
    }
    test.broker().topics.change(|_| (vec![record], ())).unwrap();
    let row = |name: &str| TABLE.iter().find(|row| row.name == name).unwrap();
    let asked = MetadataRequest::default().with_topics(None).with_include_topic_authorized_operations(true);
    let mut body = bytes::BytesMut::new();
    asked.encode(&mut body, 12).unwrap();
    let mut answer = ask(&test, "reader", row("Metadata"), 12, body.freeze()).await.unwrap();
    let told = MetadataResponse::decode(&mut answer, 12).unwrap().topics;
    let read_and_describe = 1 << 3 | 1 << 8;
    let told: Vec<_> = told.iter().map(|topic| (topic.name.clone(), topic.topic_authorized_operations)).collect();
    assert_eq!(told, [(Some(topic("open")), read_and_describe)]);

    // A write by topic id is denied whether or not the principal may describe the topic.
    let open = Thing { name: "open", id: test.broker().topics.topic("open").unwrap().id() };
    let expected = ResponseError::TopicAuthorizationFailed;
    for thing in [open, secret] {
        let answer = ask(&test, "reader", row("Produce"), 13, request(0, 13, thing).unwrap()).await.unwrap();
        let mut answer = answer.slice(9..);
        let answer = ProduceResponse::decode(&mut answer, 13).unwrap();
        assert_eq!(answer.responses[0].partition_responses[0].error_code, expected.code(), "{}", thing.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_was_passed_on_is_judged_by_whose_it_is() {
    let (test, _) = with_secret().await;
    let records = vec![
        allow("broker", Operation::ClusterAction, ResourceType::Cluster),
        allow("maker", Operation::Create, ResourceType::Topic),
    ];
    test.broker().topics.change(|_| (records, ())).unwrap();
    let row = |name: &str| TABLE.iter().find(|row| row.name == name).unwrap();
    let body = request(row("CreateTopics").key, 5, Thing { name: "fresh", id: Uuid::nil() }).unwrap();
    let mut outcomes = Vec::new();
    for (sender, client) in [("nobody", "maker"), ("broker", "nobody"), ("maker", "maker"), ("broker", "maker")] {
        let connection = connection(&test, client);
        let broker = test.broker();
        let ctx = Context { broker, connection: &connection, client_id: None, api_key: 19, api_version: 5 };
        let mut envelope = bytes::BytesMut::new();
        forward::envelope::<CreateTopicsRequest>(&ctx, &body).encode(&mut envelope, 0).unwrap();
        let mut answer = ask(&test, sender, row("Envelope"), 0, envelope.freeze()).await.unwrap();
        let answer = EnvelopeResponse::decode(&mut answer, 0).unwrap();
        let told = answer.response_data.map(|mut data| CreateTopicsResponse::decode(&mut data, 5).unwrap());
        outcomes.push(told.map_or(answer.error_code, |told| told.topics[0].error_code));
    }
    let (cluster, topic) = (ResponseError::ClusterAuthorizationFailed, ResponseError::TopicAuthorizationFailed);
    assert_eq!(outcomes, [cluster.code(), topic.code(), cluster.code(), 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_only_calls_himself_a_broker_has_quotas_like_others() {
    let test = TestBroker::start(&[STANDARD, ADMIN]).await;
    let other = registered(2, registration(2, far_epoch(2))).into();
    test.broker().topics.change(|_| (other, ())).unwrap();
    let name = StrBytes::from_static_str("broker-2");
    let is_exempt = |user| {
        let (broker, connection) = (test.broker(), connection(&test, user));
        let ctx = Context { broker, connection: &connection, client_id: Some(&name), api_key: 0, api_version: 0 };
        throttle::is_exempt(&ctx)
    };
    assert!(is_exempt("ANONYMOUS"), "nodes are super users");
    assert!(!is_exempt("eve"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_for_who_is_no_user_is_refused_and_the_metadata_go_on() {
    let test = TestBroker::start(&[("delegation.token.secret.key", "key")]).await;
    let row = TABLE.iter().find(|row| row.name == "CreateDelegationToken").unwrap();
    for kind in [None, Some(StrBytes::new()), Some(StrBytes::from_static_str("Group"))] {
        let owner = CreateDelegationTokenRequest::default().with_owner_principal_type(kind);
        let mut body = bytes::BytesMut::new();
        owner.with_owner_principal_name(Some(StrBytes::from_static_str("bob"))).encode(&mut body, 3).unwrap();
        let mut answer = ask(&test, "alice", row, 3, body.freeze()).await.unwrap();
        let answer = CreateDelegationTokenResponse::decode(&mut answer, 3).unwrap();
        assert_eq!(answer.error_code, ResponseError::InvalidPrincipalType.code());
    }
    test.create("t", 1, &[]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_super_users_are_authorized_until_the_acls_are_loaded() {
    let test = TestBroker::start(&[STANDARD, ADMIN, ("allow.everyone.if.no.acl.found", "true")]).await;
    let is_allowed = |user| {
        let (broker, connection) = (test.broker(), connection(&test, user));
        let ctx = Context { broker, connection: &connection, client_id: None, api_key: 0, api_version: 0 };
        [ctx.check_cluster(Operation::ClusterAction).is_ok(), ctx.may_write_idempotently()]
    };
    assert_eq!(is_allowed("eve"), [true; 2]);
    test.broker().authorizer.as_ref().unwrap().set_loaded(false);
    assert_eq!((is_allowed("eve"), is_allowed("admin")), ([false; 2], [true; 2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_topic_id_is_not_authorized() {
    let test = TestBroker::start(&[STANDARD, ADMIN]).await;
    let (broker, connection) = (test.broker(), connection(&test, "eve"));
    let ctx = Context { broker, connection: &connection, client_id: None, api_key: 0, api_version: 13 };
    let checked = ctx.check_topic_id(Operation::Write, Uuid::from_u128(7)).map_err(|failure| failure.error);
    assert_eq!(checked, Err(ResponseError::UnknownTopicId));
}
