use super::*;
use crate::group::streams::tests::{internal, subtopology, topology, word_count};
use crate::group::streams::topology::CopartitionGroup;

fn layout(topology: &Topology, topics: &[(&str, i32)]) -> Layout {
    topology.validate().unwrap();
    Layout::new(topology, &|name| topics.iter().find(|topic| topic.0 == name).map(|topic| topic.1), 1 << 20)
}

fn missing(layout: &Layout) -> Vec<(&str, i32)> {
    layout.missing.iter().map(|topic| (&*topic.name, topic.partitions)).collect()
}

fn problem(layout: Layout) -> (StatusCode, String) {
    assert_eq!(layout.tasks(), []);
    layout.problem.map(|status| (status.code, status.detail)).unwrap()
}

/// Subtopology 1 joins `table` with a repartition topic that has `partitions`.
fn join(partitions: i32) -> Topology {
    let group = CopartitionGroup::default().with_source_topics(vec![0]).with_repartition_source_topics(vec![0]);
    let joining = subtopology("1", &["table"], &[], &[], &["store"])
        .with_repartition_source_topics(vec![internal("keyed").with_partitions(partitions)])
        .with_copartition_groups(vec![group]);
    topology(vec![subtopology("0", &["in"], &[], &["keyed"], &[]), joining])
}

#[test]
fn internal_topics_get_the_partition_count_of_their_inputs() {
    let incomplete = layout(&word_count(), &[("in", 3)]);
    assert_eq!(missing(&incomplete), [("changelog", 3), ("words", 3)]);
    assert_eq!(
        problem(incomplete),
        (StatusCode::MissingInternalTopics, "Internal topics are missing: changelog, words".into())
    );
    let complete = layout(&word_count(), &[("in", 3), ("words", 3), ("changelog", 3)]);
    let stateful: Vec<bool> = complete.tasks().iter().map(|task| task.1).collect();
    assert_eq!(stateful, [false, false, false, true, true, true]);
}

#[test]
fn missing_source_topics_are_summarized_and_nothing_is_created() {
    let layout = layout(&topology(vec![subtopology("0", &["e", "d", "c", "b", "a"], &[], &[], &["store"])]), &[]);
    assert_eq!(missing(&layout), []);
    assert_eq!(problem(layout).1, "Source topics a, b, c and 2 additional topics are missing.");
}

#[test]
fn copartitioning_overrides_a_flexible_count_and_checks_a_fixed_one() {
    let topics = [("in", 8), ("table", 2)];
    assert_eq!(missing(&layout(&join(0), &topics)), [("keyed", 2), ("store", 2)]);
    assert_eq!(missing(&layout(&join(2), &topics)), [("keyed", 2), ("store", 2)]);
    let (code, detail) = problem(layout(&join(5), &topics));
    assert_eq!(code, StatusCode::IncorrectlyPartitionedTopics);
    assert!(detail.starts_with("Number of partitions [5] of repartition topic [keyed]"), "{detail}");
}

#[test]
fn copartitioned_source_topics_need_equal_counts() {
    let group = CopartitionGroup::default().with_source_topics(vec![0, 1]);
    let topology = topology(vec![subtopology("0", &["a", "b"], &[], &[], &[]).with_copartition_groups(vec![group])]);
    assert!(layout(&topology, &[("a", 2), ("b", 2)]).is_ready());
    let detail = problem(layout(&topology, &[("a", 2), ("b", 3)])).1;
    assert_eq!(detail, "Following topics do not have the same number of partitions: [{a=2, b=3}]");
}

#[test]
fn copartitioned_repartition_topics_get_the_largest_count() {
    let group = CopartitionGroup::default().with_repartition_source_topics(vec![0, 1]);
    let topology = topology(vec![
        subtopology("0", &["a"], &[], &["left"], &[]),
        subtopology("1", &["b"], &[], &["right"], &[]),
        subtopology("2", &[], &["left", "right"], &[], &[]).with_copartition_groups(vec![group]),
    ]);
    assert_eq!(missing(&layout(&topology, &[("a", 2), ("b", 5)])), [("left", 5), ("right", 5)]);
}

#[test]
fn an_internal_topic_with_another_partition_count_is_reported() {
    let detail = problem(layout(&word_count(), &[("in", 3), ("words", 3), ("changelog", 4)])).1;
    assert_eq!(detail, "Existing topic changelog has different number of partitions: expected 3, found 4");
}

#[test]
fn a_task_consumes_only_the_partitions_that_exist() {
    let layout = layout(&topology(vec![subtopology("0", &["a", "b"], &[], &[], &[])]), &[("a", 1), ("b", 3)]);
    let tasks: Vec<Task> = tasks::of_subtopology("0".into(), [0, 2]).collect();
    assert_eq!(layout.consumed(&tasks).by_topic(), [("a".into(), vec![0]), ("b".into(), vec![0, 2])]);
}

#[test]
fn a_topic_that_several_subtopologies_consume_is_listed_once() {
    let readers = ["0", "1"].map(|id| subtopology(id, &["a"], &[], &[], &[]));
    let layout = layout(&topology(readers.into()), &[("a", 3)]);
    let tasks: Vec<Task> =
        tasks::of_subtopology("1".into(), [0, 2]).chain(tasks::of_subtopology("0".into(), [2])).collect();
    assert_eq!(layout.consumed(&tasks).by_topic(), [("a".into(), vec![0, 2])]);
}

#[test]
fn repartition_counts_follow_the_order_in_which_kafka_visits_subtopologies() {
    // The client sorts the ids as text, so 10 comes before 2. Kafka visits 2 first.
    let merging = subtopology("10", &["small"], &["first"], &["second"], &[]);
    let writing = subtopology("2", &["large"], &[], &["first"], &[]);
    let reading = subtopology("3", &[], &["second"], &[], &[]);
    let layout = layout(&topology(vec![merging, writing, reading]), &[("small", 2), ("large", 8)]);
    assert_eq!(missing(&layout), [("first", 8), ("second", 8)]);
}

#[test]
fn a_long_chain_in_reverse_order_is_resolved() {
    let link = |n: usize| subtopology(&n.to_string(), &[], &[&format!("r{n}")], &[&format!("r{}", n + 1)], &[]);
    let chain = (0..5000).rev().map(link).chain([subtopology("first", &["in"], &[], &["r0"], &[])]);
    let layout = layout(&topology(chain.collect()), &[("in", 2)]);
    assert_eq!((layout.missing.len(), layout.task_count()), (5000, 10_002));
}

#[test]
fn too_many_tasks_are_a_status_and_create_no_topics() {
    let layout = layout(&word_count(), &[("in", i32::MAX)]);
    assert_eq!(missing(&layout), []);
    assert!(problem(layout).1.starts_with("The topology has 4294967294 tasks"));
}

#[test]
fn invalid_topologies_are_rejected_with_their_cause() {
    let plain = || subtopology("0", &["in"], &[], &[], &[]);
    let bad_index = CopartitionGroup::default().with_source_topics(vec![-1]);
    let cycle = vec![subtopology("0", &[], &["a"], &["b"], &[]), subtopology("1", &[], &["b"], &["a"], &[])];
    let cases = [
        (topology(cycle), "loops in the topology"),
        (topology(vec![subtopology("0", &[], &["a"], &[], &[])]), "never used as a sink"),
        (topology(vec![subtopology("0", &[], &[], &[], &[])]), "any source topics"),
        (topology(vec![subtopology("0", &["__consumer_offsets"], &[], &[], &[])]), "is prohibited"),
        (topology(vec![subtopology("0", &["in"], &[], &[], &["a b"])]), "'a b'"),
        (topology(vec![plain(), plain()]), "more than once"),
        (topology(vec![plain().with_copartition_groups(vec![bad_index])]), "index without a topic"),
        (topology(vec![plain().with_changelog_topics(vec![internal("c").with_partitions(1)])]), "undefined partition"),
        (join(-1), "it has -1"),
        (join(i32::MAX), "it has 2147483647"),
    ];
    for (topology, cause) in cases {
        let message = topology.validate().unwrap_err();
        assert!(message.contains(cause), "{message}");
    }
}
