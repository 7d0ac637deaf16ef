use super::*;

fn settings(text: &str) -> Settings {
    let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

#[test]
fn only_changes_that_may_delete_records_are_rejected() {
    let broker = Values::default();
    let (compact, held) = ("cleanup.policy=compact", "retention.hold.groups=a");
    for (common, before, after, expected) in [
        ("", "", "retention.ms=1000", Some("retention.ms")),
        ("", "retention.ms=-1", "", Some("retention.ms")),
        ("", "retention.ms=1000", "", None),
        ("", "", "retention.ms=-1 segment.ms=1000 delete.retention.ms=1", None),
        ("", "retention.bytes=-2", "retention.bytes=9223372036854775807", Some("retention.bytes")),
        ("", "", compact, Some("cleanup.policy")),
        ("", compact, "", Some("cleanup.policy")),
        ("", "cleanup.policy=compact,delete", compact, None),
        ("", "remote.storage.enable=true", "", Some("remote.storage.enable")),
        ("remote.storage.enable=true", "", "local.retention.ms=1", None),
        (compact, "", "retention.ms=1", None),
        (compact, "", "delete.retention.ms=1", Some("delete.retention.ms")),
        (compact, "min.compaction.lag.ms=9", "", Some("min.compaction.lag.ms")),
        (compact, "", "max.compaction.lag.ms=9", Some("max.compaction.lag.ms")),
        ("", held, "retention.hold.groups=b", Some("retention.hold.groups")),
        ("", "", "retention.hold.groups=a retention.hold.max.ms=1", None),
        (held, "", "retention.hold.max.ms=1", Some("retention.hold.max.ms")),
        (held, "", "retention.hold.max.bytes=1", Some("retention.hold.max.bytes")),
    ] {
        let [old, new] = [before, after].map(|own| settings(&format!("{common} {own}")));
        assert_eq!(shortened((&old, &broker), (&new, &broker)).map(|(key, _)| key), expected, "{old:?} to {new:?}");
    }
}
