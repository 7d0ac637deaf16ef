use std::path::PathBuf;

use super::*;
use crate::image::{KafkaPartition, KafkaTopic};

fn copy(topic: &str, partition: i32, node_id: i64, recovery_point: i64) -> FoundPartition {
    FoundPartition {
        topic: topic.to_owned(),
        partition,
        path: PathBuf::from(format!("/{node_id}/{topic}-{partition}")),
        id: None,
        node_id,
        files: Vec::new(),
        bytes: 10,
        recovery_point: Some(recovery_point),
        log_start: None,
        high_watermark: None,
        cleaned: None,
        latest_epoch: 2,
        end: recovery_point,
    }
}

fn source(partitions: Vec<FoundPartition>, image: Option<Image>) -> Source {
    Source { meta: None, is_clean: true, partitions, image, notes: Vec::new() }
}

fn image(topics: &[(&str, i32)]) -> Image {
    let partition = KafkaPartition { leader: 2, leader_epoch: 5, replicas: vec![1, 2], ..Default::default() };
    let topic = |&(name, count): &(&str, i32)| {
        let partitions = (0..count).map(|index| (index, partition.clone())).collect();
        (name.to_owned(), KafkaTopic { id: Uuid::from_u128(7), partitions })
    };
    Image { topics: topics.iter().map(topic).collect(), ..Image::default() }
}

fn wishes(patterns: &[String]) -> Wishes<'_> {
    Wishes { patterns, create_missing: false, unclean: false, new_id: &|| Uuid::from_u128(99) }
}

#[test]
fn patterns_match_as_in_a_shell() {
    for (pattern, name) in [("*", ""), ("a*", "abc"), ("*c", "abc"), ("a?c", "abc"), ("*b*", "abc"), ("a.b", "a.b")] {
        assert!(matches(pattern, name), "{pattern} {name}");
    }
    for (pattern, name) in [("a", "ab"), ("a?", "a"), ("*b", "abc"), ("a.b", "axb"), ("", "a")] {
        assert!(!matches(pattern, name), "{pattern} {name}");
    }
}

#[test]
fn partitions_that_no_source_has_are_named_and_not_made() {
    let sources = [source(vec![copy("t", 0, 1, 5), copy("t", 2, 1, 5)], Some(image(&[("t", 4)])))];
    let error = plan(&sources, &wishes(&[])).unwrap_err().to_string();
    assert!(error.contains("of topic t (partitions 0 to 3) missing in the sources: 1, 3."), "{error}");
    let made = plan(&sources, &Wishes { create_missing: true, ..wishes(&[]) }).unwrap();
    assert_eq!(made.topics[0].partitions.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true, false]);
    assert_eq!(made.topics[0].leader_epochs, [5, 5, 5, 5]);
}

fn taken(plan: &Plan<'_>) -> Vec<i64> {
    plan.topics[0].partitions.iter().flatten().map(|copy| copy.node_id).collect()
}

#[test]
fn of_several_replicas_the_leaders_is_taken_whatever_others_have_synced() {
    let sources = [
        source(vec![copy("t", 0, 1, 9), copy("t", 1, 1, 5)], Some(image(&[("t", 2)]))),
        source(vec![copy("t", 0, 2, 8), copy("t", 1, 2, 5)], None),
    ];
    assert_eq!(taken(&plan(&sources, &wishes(&[])).unwrap()), [2, 2]);
}

#[test]
fn without_the_leader_one_that_was_in_sync_is_taken_and_none_that_had_fallen_behind() {
    let mut image = image(&[("t", 1)]);
    let partition = image.topics.get_mut("t").unwrap().partitions.get_mut(&0).unwrap();
    (partition.leader, partition.isr) = (4, vec![3, 4]);
    let behind = source(vec![copy("t", 0, 1, 9)], Some(image));
    let sources = [behind, source(vec![copy("t", 0, 3, 8)], None)];
    assert_eq!(taken(&plan(&sources, &wishes(&[])).unwrap()), [3]);
    let error = plan(&sources[..1], &wishes(&[])).unwrap_err().to_string();
    assert!(error.contains("t-0 (on broker 1; ISR: 3, 4)"), "{error}");
    let accepted = plan(&sources[..1], &Wishes { unclean: true, ..wishes(&[]) }).unwrap();
    assert_eq!(taken(&accepted), [1]);
    assert!(accepted.notes.iter().any(|note| note.contains("may be missing")), "{:?}", accepted.notes);
}

#[test]
fn without_metadata_the_later_leader_epoch_wins_and_then_the_later_end() {
    let mut later = copy("t", 0, 2, 3);
    later.latest_epoch = 7;
    let sources =
        [source(vec![copy("t", 0, 1, 9), copy("t", 1, 1, 5)], None), source(vec![later, copy("t", 1, 2, 6)], None)];
    assert_eq!(taken(&plan(&sources, &wishes(&[])).unwrap()), [2, 2]);
}

#[test]
fn without_metadata_topics_come_from_their_folders() {
    let sources = [source(vec![copy("t", 0, 1, 1), copy("__consumer_offsets", 0, 1, 1)], None)];
    let plan = plan(&sources, &wishes(&[])).unwrap();
    assert_eq!(plan.topics[0].configs["cleanup.policy"], "compact");
    assert_eq!((plan.topics[1].id, plan.topics[1].id_is_fresh), (Uuid::from_u128(99), true));
    assert!(plan.notes.iter().any(|note| note.contains("log.retention.ms=-1")), "{:?}", plan.notes);
}

#[test]
fn a_folder_that_the_metadata_does_not_know_stays() {
    let mut older = copy("t", 0, 1, 9);
    older.id = Some(Uuid::from_u128(8));
    let sources = [source(vec![copy("t", 0, 1, 3), older, copy("gone", 0, 1, 1)], Some(image(&[("t", 1)])))];
    let plan = plan(&sources, &wishes(&[])).unwrap();
    assert_eq!(plan.topics.len(), 1);
    assert_eq!(plan.topics[0].partitions[0].unwrap().recovery_point, Some(3));
    assert_eq!(plan.notes.len(), 2, "{:?}", plan.notes);
}

#[test]
fn a_pattern_without_a_topic_is_refused_with_what_there_is() {
    let sources = [source(vec![copy("t", 0, 1, 1)], Some(image(&[("t", 1), ("__transaction_state", 1)])))];
    let error = plan(&sources, &wishes(&["x*".to_owned()])).unwrap_err();
    assert_eq!(error, PlanError::NothingMatches("x*".to_owned(), "t".to_owned()));
}
