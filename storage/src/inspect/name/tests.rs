use super::*;

#[test]
fn files_are_known_by_their_names() {
    assert_eq!(FileKind::of("00000000000000000120.log"), FileKind::Segment { base: 120 });
    assert_eq!(FileKind::of("00000000000000000120.timeindex"), FileKind::TimeIndex { base: 120 });
    assert_eq!(
        FileKind::of("00000000000000000159-0000000003.checkpoint"),
        FileKind::MetadataSnapshot { end_offset: 159, epoch: 3 }
    );
    assert_eq!(FileKind::of("cleaner-offset-checkpoint"), FileKind::OffsetCheckpoint);
    assert_eq!(FileKind::of("clean-shutdown-index"), FileKind::ClosedIndex);
    assert_eq!(FileKind::of("clean-shutdown-times"), FileKind::ClosedIndex);
    assert_eq!(FileKind::of("damage-report.txt"), FileKind::DamageReport);
    assert_eq!(FileKind::of("00000000000000000120.log.deleted"), FileKind::Leftover { suffix: "deleted".to_owned() });
    for name in ["120.log", "0000000000000000012x.log", "notes.txt", "-1.log", "99999999999999999999.log"] {
        assert_eq!(FileKind::of(name), FileKind::Unknown, "{name}");
    }
}

#[test]
fn only_the_directory_of_a_partition_has_a_topic() {
    assert_eq!(partition_dir("a-b-12"), Some(("a-b", 12)));
    for name in ["a", "a-", "-1", "a-01", "a-1.0e5-delete", "a--1x"] {
        assert_eq!(partition_dir(name), None, "{name}");
    }
}
