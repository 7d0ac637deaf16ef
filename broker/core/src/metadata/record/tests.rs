#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
use super::*;

const DEFAULTS: ElectionDefaults = ElectionDefaults { min_insync_replicas: 2, unclean: true };

fn registration() -> Registration {
    Registration {
        epoch: 7,
        incarnation: Uuid::from_u128(9),
        rack: Some("r".into()),
        listeners: vec![Endpoint { name: "L".into(), host: "h".into(), port: 1, security_protocol: 0 }],
        dirs: vec!["d".into()],
        message_max_bytes: 5,
        replica_fetch_max_bytes: Some(6),
        write_caching: true,
        min_insync_replicas: Some(2),
        reads: 1,
        settings: BTreeMap::from([("log.cleaner.threads".to_owned(), "1".to_owned())]),
    }
}

#[test]
fn records_survive_the_way_to_disk_and_back() {
    let configs = BTreeMap::from([("retention.ms".to_owned(), "1".to_owned())]);
    let id = Uuid::from_u128(7);
    for record in [
        Record::TopicCreated { name: "t".into(), id, assignments: vec![vec![1], vec![2, 1]], configs: configs.clone() },
        Record::PartitionsAdded { id, assignments: vec![vec![1]] },
        Record::LeaderEpochsRaised { id, epochs: vec![3, 0] },
        Record::TopicRemoved { id },
        Record::TopicConfigsChanged { id, configs: configs.clone() },
        Record::BrokerConfigsChanged { broker: None, configs: configs.clone() },
        Record::BrokerConfigsChanged { broker: Some(1), configs: configs.clone() },
        Record::GroupConfigsChanged { group: "g".into(), configs: configs.clone() },
        Record::ClientMetricsChanged { name: "m".into(), configs },
        Record::ProducerIdsAllocated { broker: 1, next: i64::MAX },
        Record::FeatureLevelChanged { name: "metadata.version".into(), level: 27 },
        Record::BrokerStarted { broker: 1 },
        Record::PartitionChanged {
            id,
            partition: 2,
            state: PartitionState { replicas: vec![1, 2], isr: vec![2], leader: 2, ..PartitionState::default() },
        },
        Record::BrokerRegistered { broker: 1, registration: registration(), unclean: true, defaults: DEFAULTS },
        Record::BrokerFenced { broker: 1, epoch: 7, defaults: DEFAULTS },
        Record::BrokerUnfenced { broker: 1, epoch: 7, defaults: DEFAULTS },
        Record::BrokerInControlledShutdown { broker: 1, epoch: 7, defaults: DEFAULTS },
        Record::BrokerCordoned { broker: 1, epoch: 7, cordoned: true },
        Record::BrokerUnregistered { broker: 1 },
        Record::LogDirsChanged { broker: 1, dirs: BTreeMap::from([("id".to_owned(), "/data".to_owned())]) },
    ] {
        assert_eq!(Record::decode(&record.encode()).unwrap(), record);
    }
}

#[test]
fn the_stored_form_is_stable() {
    let record = Record::TopicCreated {
        name: "t".into(),
        id: Uuid::from_u128(1),
        assignments: vec![vec![1], vec![1]],
        configs: BTreeMap::new(),
    };
    let stored = r#"{"type":"topic_created","name":"t","id":"00000000-0000-0000-0000-000000000001","assignments":[[1],[1]],"configs":{},"v":0}"#;
    assert_eq!(String::from_utf8(record.encode()).unwrap(), stored);
    let later = stored.replace("\"v\"", "\"added_later\":true,\"v\"");
    assert_eq!(Record::decode(later.as_bytes()).unwrap(), record);
}

#[test]
fn a_record_of_a_later_release_is_refused_with_what_to_do() {
    let error = Record::decode(br#"{"type":"topic_created","v":1,"shape":"new"}"#).unwrap_err().to_string();
    assert!(error.contains("'topic_created' has version 1, this release reads up to 0: start the release"));
    assert!(Record::decode(br#"{"type":"acl_created","v":0}"#).is_err());
    assert!(Record::decode(b"\xff").is_err());
}
