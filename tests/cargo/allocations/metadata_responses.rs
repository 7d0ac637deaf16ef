//! Requests to a broker in this process, served on the test's thread.

use std::sync::{Arc, OnceLock};

use bytes::BytesMut;
use jackdaw_broker::Broker;
use jackdaw_broker::api::{self, ConnectionInfo, Context, Served, Serving};
use jackdaw_broker::net::Outgoing;
use jackdaw_broker::start::StartOptions;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::access::AccessChange;
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::record::{Endpoint, Record, Registration};
use jackdaw_broker_core::quota::Worked;
use jackdaw_protocol::messages::{Encodable, MetadataRequest, Request};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use uuid::Uuid;

use crate::Cost;

/// The costs of the first and the second Metadata request for all topics: ten with so many `partitions` each, which the client
/// can describe through one of so many `acls`.
async fn metadata_costs(partitions: usize, acls: usize) -> [Cost; 2] {
    let dir = tempfile::tempdir().unwrap();
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("broker.session.timeout.ms", "600000"),
    ];
    let sources = ConfigSources {
        overrides: settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        data_dir: Some(dir.path().join("data")),
        listen: vec!["127.0.0.1:0".to_owned()],
        ..ConfigSources::default()
    };
    let running = Broker::start(Config::load(&sources).unwrap().config, StartOptions::default()).await.unwrap();
    let (listener, local) = running.listening[0].clone();

    let endpoint =
        Endpoint { name: listener.to_string(), host: local.ip().to_string(), port: local.port(), security_protocol: 0 };
    let other =
        |id| registered(id, Registration { listeners: vec![endpoint.clone()], ..registration(id, far_epoch(id)) });
    let topic = |n| Record::TopicCreated {
        name: format!("t0-{n}"),
        id: Uuid::new_v4(),
        assignments: vec![vec![11, 12, 13]; partitions],
        configs: Configs::new(),
    };
    let acl = |n| Acl {
        resource_type: ResourceType::Topic,
        resource: format!("t{n}-"),
        pattern: PatternType::Prefixed,
        principal: Principal::anonymous(),
        host: "*".to_owned(),
        operation: Operation::Describe,
        permission: Permission::Allow,
    };
    let acls = (0..acls)
        .map(|n| Record::AccessChanged { change: AccessChange::AclCreated { id: Uuid::new_v4(), acl: acl(n) } });
    let records = (11..=13).flat_map(other).chain((0..10).map(topic)).chain(acls).collect();
    running.broker.topics.change(|_| (records, ())).unwrap();

    let connection = Arc::new(ConnectionInfo {
        id: 1,
        peer: local,
        local,
        listener,
        serving: Serving::Clients,
        authenticated: OnceLock::new(),
        login: None,
        worked: Worked::default(),
    });
    let (broker, api_key, api_version) = (&running.broker, MetadataRequest::KEY, 12);
    let ctx = Context { broker, connection: &connection, client_id: None, api_key, api_version };
    let serve = api::find(api_key).unwrap().each().unwrap();
    let costs = [(); 2].map(|()| {
        let (mut body, mut out) = (BytesMut::new(), Outgoing::default());
        MetadataRequest::default().with_topics(None).encode(&mut body, api_version).unwrap();
        let cost = Cost::of(|| assert!(matches!(serve(&ctx, 1, body.freeze(), &mut out), Served::Answered)));
        assert!(out.len() > 10 * partitions * 30, "the response has only {} bytes", out.len());
        cost
    });
    running.stop().await;
    costs
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_metadata_response_allocates_nothing_for_each_partition() {
    let ([_, few], [first, many]) = (metadata_costs(40, 1).await, metadata_costs(400, 1).await);
    assert!(many.count <= few.count + 10, "{few:?} for 400 partitions, {many:?} for 4,000");
    // The replicas and the ISR; no copy of a broker's host.
    assert!(first.count < 4_000 * 3, "{first:?} for the first response with 4,000 partitions");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_request_after_a_change_of_acls_builds_no_index() {
    let ([few, _], [many, _]) = (metadata_costs(1, 100).await, metadata_costs(1, 1_000).await);
    assert!(many.count < few.count + 100, "{few:?} among 100 ACLs, {many:?} among 1,000");
}
