use super::*;

#[test]
fn partitions_sort_by_topic_then_index_and_display_as_in_kafka() {
    let mut partitions = [("b", 0), ("a", 10), ("a", 2)].map(|(topic, index)| TopicPartition::new(topic, index));
    partitions.sort();
    assert_eq!(partitions.map(|partition| partition.to_string()), ["a-2", "a-10", "b-0"]);
}
