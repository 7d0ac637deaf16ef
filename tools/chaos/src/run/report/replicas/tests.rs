use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::*;

fn batch(offset: i64, text: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
    builder.push(1, None, Some(text.as_bytes()), &[]);
    builder.build().to_vec()
}

/// What is found in the logs of several nodes, each of several segments.
fn compared(end: i64, nodes: &[&[&[Vec<u8>]]]) -> Vec<String> {
    compared_by(|comparison, replicas| comparison.partition("t-0", end, replicas, false), nodes)
}

fn compared_by(compare: impl FnOnce(&mut Comparison, &[Replica<'_>]), nodes: &[&[&[Vec<u8>]]]) -> Vec<String> {
    let root = tempfile::tempdir().unwrap();
    let dirs: Vec<_> = (1..=nodes.len()).map(|node| root.path().join(node.to_string())).collect();
    for (dir, segments) in dirs.iter().zip(nodes) {
        fs::create_dir_all(dir.join("t-0")).unwrap();
        std::os::unix::fs::symlink("t-0", dir.join("__t-0")).unwrap();
        for (at, segment) in segments.iter().enumerate() {
            fs::write(dir.join(format!("t-0/{at:020}.log")), segment.concat()).unwrap();
        }
    }
    let replicas: Vec<_> = (1..).zip(&dirs).map(|(node, data)| Replica { node, data }).collect();
    let mut comparison = Comparison::default();
    compare(&mut comparison, &replicas);
    comparison.differences
}

#[test]
fn equal_logs_are_equal_however_they_are_cut_into_segments() {
    let (a, b, c) = (batch(0, "a"), batch(1, "b"), batch(2, "c"));
    let zeroes = vec![0; 200];
    let one: &[&[Vec<u8>]] = &[&[a.clone(), b.clone()], std::slice::from_ref(&c)];
    let other: &[&[Vec<u8>]] = &[std::slice::from_ref(&a), &[b, c.clone(), zeroes]];
    assert_eq!(compared(3, &[one, other]), Vec::<String>::new());
}

#[test]
fn a_byte_below_the_high_watermark_must_not_differ_and_one_above_may() {
    let (a, b, x) = (batch(0, "a"), batch(1, "b"), batch(1, "x"));
    let one: &[&[Vec<u8>]] = &[&[a.clone(), b]];
    let other: &[&[Vec<u8>]] = &[&[a, x]];
    assert_eq!(compared(2, &[one, other]).len(), 1);
    assert_eq!(compared(1, &[one, other]), Vec::<String>::new());
}

#[test]
fn a_replica_without_its_beginning_is_found_where_nothing_may_be_deleted() {
    let (a, b) = (batch(0, "a"), batch(1, "b"));
    let found = compared(2, &[&[&[a, b.clone()]], &[&[b]]]);
    assert!(found.len() == 1 && found[0].contains("node 2 starts at offset 1"), "{found:?}");
}

#[test]
fn a_batch_that_is_damaged_on_every_replica_is_found() {
    let mut a = batch(0, "a");
    *a.last_mut().unwrap() ^= 1;
    let found = compared(1, &[&[std::slice::from_ref(&a)], &[std::slice::from_ref(&a)]]);
    assert!(found.len() == 2 && found[0].contains("CRC"), "{found:?}");
}

#[test]
fn replicas_may_be_compacted_differently_and_keep_the_same_last_values() {
    let record = |offset, key: &str, value: &str| {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
        builder.push(1, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
        builder.build().to_vec()
    };
    let (old, a, b) = (record(0, "a", "1"), record(1, "a", "2"), record(2, "b", "3"));
    let whole: &[&[Vec<u8>]] = &[&[old.clone(), a.clone(), b.clone()]];
    let found = |other: &[Vec<u8>]| {
        compared_by(|comparison, replicas| comparison.compacted("t-0", 3, replicas), &[whole, &[other]])
    };
    assert_eq!(found(&[a, b.clone()]), Vec::<String>::new());
    let lost = found(&[old, b]);
    assert!(lost.len() == 1 && lost[0].contains("different latest values on node 2"), "{lost:?}");
}

#[test]
fn a_replica_that_ends_below_the_high_watermark_is_found() {
    let (a, b) = (batch(0, "a"), batch(1, "b"));
    let found = compared(2, &[&[&[a.clone(), b]], &[&[a]]]);
    assert!(found.len() == 1 && found[0].contains("node 2 ends at offset 1"), "{found:?}");
}

#[test]
fn replica_of_an_internal_topic_may_lack_only_what_compaction_removes() {
    let record = |offset, key: &str, value: &str| {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
        builder.push(1, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
        builder.build().to_vec()
    };
    let whole = [record(0, "a", "1"), record(1, "b", "1"), record(2, "c", "1"), record(3, "b", "2")];
    let found = |name: &str, other: &[Vec<u8>]| {
        compared_by(|comparison, replicas| comparison.partition(name, 4, replicas, true), &[&[&whole], &[other]])
    };
    let without = |at: usize| [&whole[..at], &whole[at + 1..]].concat();
    assert_eq!(found("__t-0", &without(1)), Vec::<String>::new());
    assert_eq!(found("t-0", &without(1)).len(), 1);
    assert!(found("__t-0", &without(2))[0].ends_with("only one has record 2, the latest of its key"));
    let changed = [&whole[..3], &[record(3, "b", "3")]].concat();
    assert!(found("__t-0", &changed)[0].ends_with("record 3 differs"));
}
