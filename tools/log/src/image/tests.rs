use serde_json::json;

use super::*;

fn change(name: &str, fields: Value) -> Decoded {
    let Value::Object(fields) = fields else { panic!("{fields}") };
    Decoded { name: name.to_owned(), version: 0, fields }
}

fn image(changes: &[(&str, Value)]) -> Image {
    let mut image = Image::default();
    for (name, fields) in changes {
        image.take(change(name, fields.clone())).unwrap();
    }
    image
}

#[test]
fn records_add_up_to_topics_with_partitions_and_configs() {
    let id = "AAAAAAAAAAAAAAAAAAAAAQ";
    let config =
        |key: &str, value: Option<&str>| json!({"resourceType": 2, "resourceName": "t", "name": key, "value": value});
    let made = [
        ("ConfigRecord", config("retention.ms", Some("5"))),
        ("TopicRecord", json!({"name": "t", "topicId": id})),
        ("PartitionRecord", json!({"partitionId": 0, "topicId": id, "leader": 1, "leaderEpoch": 0, "replicas": [1]})),
        ("PartitionChangeRecord", json!({"partitionId": 0, "topicId": id, "isr": [1]})),
        (
            "PartitionChangeRecord",
            json!({"partitionId": 0, "topicId": id, "leader": -1, "isr": [], "eligibleLeaderReplicas": [1]}),
        ),
        ("ConfigRecord", config("segment.bytes", Some("6"))),
        ("ConfigRecord", config("segment.bytes", None)),
        ("ProducerIdsRecord", json!({"nextProducerId": 3000})),
    ];
    let now = image(&made);
    assert_eq!(now.topics["t"].partitions[&0].leader_epoch, 1);
    assert_eq!(now.topics["t"].partitions[&0].in_sync(), [1]);
    assert_eq!(now.configs["t"], BTreeMap::from([("retention.ms".to_owned(), "5".to_owned())]));
    assert_eq!(now.next_producer_id, 3000);
    let mut removed = made.to_vec();
    removed.push(("RemoveTopicRecord", json!({"topicId": id})));
    let now = image(&removed);
    assert!(now.topics.is_empty() && now.configs.is_empty());
}

#[test]
fn what_is_removed_takes_nothing_along_whose_name_begins_like_it() {
    let user = |name: &str| json!({"name": name, "mechanism": 1, "salt": "", "storedKey": "", "serverKey": "", "iterations": 4096});
    let acl = |id: &str| json!({"id": id, "principal": "User:al"});
    let now = image(&[
        ("UserScramCredentialRecord", user("al")),
        ("UserScramCredentialRecord", user("alice")),
        ("RemoveUserScramCredentialRecord", user("al")),
        ("AccessControlEntryRecord", acl("AAAAAAAAAAAAAAAAAAAAAQ")),
        ("RemoveAccessControlEntryRecord", json!({"id": "AAAAAAAAAAAAAAAAAAAAAQ"})),
    ]);
    assert_eq!(now.besides["SCRAM users"], BTreeSet::from(["alice".to_owned()]));
    assert!(now.besides["ACLs"].is_empty());
}

#[test]
fn the_log_directory_of_a_copy_is_known_until_the_replicas_are_others() {
    let (topic, dir) = ("AAAAAAAAAAAAAAAAAAAAAQ", "BAAAAAAAAAAAAAAAAAAAAA");
    let partition = json!({
        "partitionId": 0, "topicId": topic, "leader": 1, "leaderEpoch": 0, "replicas": [1, 2], "directories": [dir, topic],
    });
    let mut records = vec![("TopicRecord", json!({"name": "t", "topicId": topic})), ("PartitionRecord", partition)];
    let directory = |now: &Image, node| now.topics["t"].partitions[&0].directory_of(node);
    let now = image(&records);
    assert_eq!(directory(&now, 1), id_from_text(dir));
    assert_eq!((directory(&now, 2), directory(&now, 3)), (None, None), "not chosen yet, and no replica");
    records.push(("PartitionChangeRecord", json!({"partitionId": 0, "topicId": topic, "replicas": [2, 1]})));
    assert_eq!(directory(&image(&records), 1), None);
}

#[test]
fn a_transaction_counts_when_it_has_ended() {
    let topic = |name: &str| ("TopicRecord", json!({"name": name, "topicId": "AAAAAAAAAAAAAAAAAAAAAQ"}));
    let (begin, end) = (("BeginTransactionRecord", json!({})), ("EndTransactionRecord", json!({})));
    let abort = ("AbortTransactionRecord", json!({}));
    assert!(image(&[begin.clone(), topic("t")]).topics.is_empty());
    assert!(image(&[begin.clone(), topic("t"), abort]).topics.is_empty());
    assert_eq!(image(&[begin, topic("t"), end]).topics.len(), 1);
}

#[test]
fn group_configs_are_kept_apart_from_those_of_a_topic_of_the_same_name() {
    let config =
        |key: &str, value: Option<&str>| json!({"resourceType": 32, "resourceName": "t", "name": key, "value": value});
    let now = image(&[
        ("ConfigRecord", config("share.auto.offset.reset", Some("earliest"))),
        ("ConfigRecord", config("share.isolation.level", Some("read_committed"))),
        ("ConfigRecord", config("share.isolation.level", None)),
    ]);
    assert_eq!(now.group_configs["t"], BTreeMap::from([("share.auto.offset.reset".to_owned(), "earliest".to_owned())]));
    assert!(now.configs.is_empty() && now.besides.is_empty());
}

#[test]
fn a_feature_is_downgraded_until_its_level_rises_again() {
    for (levels, is_downgraded) in [(&[1][..], false), (&[2, 1], true), (&[1, 0, 0], true), (&[1, 0, 1], false)] {
        let record = |level: &i16| ("FeatureLevelRecord", json!({"name": "f", "featureLevel": level}));
        let now = image(&levels.iter().map(record).collect::<Vec<_>>());
        assert_eq!(now.features["f"], KafkaLevel { level: levels[levels.len() - 1], is_downgraded }, "{levels:?}");
    }
}
