//! Values of log settings outside of what Apache Kafka 4.3 allows: INVALID_CONFIG, with what is allowed, when a topic is
//! made and when it is altered. Values on the edge are taken.

use jackdaw_test_support::Client;
use jackdaw_test_support::requests;

use crate::{unique, with_topic};

const INVALID_CONFIG: i16 = 40;
const MAX_INT: &str = "2147483647";
const BEYOND_INT: &str = "2147483648";
const MAX_LONG: &str = "9223372036854775807";
const BEYOND_LONG: &str = "9223372036854775808";

/// Name, values at the edges, values beyond, and words of the message about each of the latter, or about all.
type Row = (&'static str, &'static [&'static str], &'static [&'static str], &'static [&'static str]);

const BOUNDS: &[Row] = &[
    ("cleanup.policy", &["delete", "compact", "compact,delete"], &["keep", "delete,delete"], &["delete"]),
    ("compression.type", &["producer", "uncompressed", "zstd"], &["none", "brotli", ""], &["snappy"]),
    ("compression.gzip.level", &["-1", "1", "9"], &["0", "10", "-2"], &["-1"]),
    ("compression.lz4.level", &["1", "17"], &["0", "18"], &["at least 1", "no more than 17"]),
    ("compression.zstd.level", &["-131072", "22"], &["-131073", "23"], &["at least -131072", "no more than 22"]),
    ("delete.retention.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("file.delete.delay.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("flush.messages", &["1", MAX_LONG], &["0", BEYOND_LONG], &["at least 1", "from 1"]),
    ("flush.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("index.interval.bytes", &["0", MAX_INT], &["-1", BEYOND_INT], &["at least 0", "from 0"]),
    ("internal.segment.bytes", &["1", "200", MAX_INT], &["0", BEYOND_INT], &["at least 1", "from 1"]),
    ("max.compaction.lag.ms", &["1", MAX_LONG], &["0", BEYOND_LONG], &["at least 1", "from 1"]),
    ("max.message.bytes", &["0", "1048588"], &["-1", BEYOND_INT], &["at least 0", "from 0"]),
    ("message.timestamp.after.max.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("message.timestamp.before.max.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("message.timestamp.type", &["CreateTime", "LogAppendTime"], &["createtime", ""], &["LogAppendTime"]),
    (
        "min.cleanable.dirty.ratio",
        &["0", "1", "0.25"],
        &["-0.1", "1.1", "half"],
        &["at least 0", "no more than 1", "from 0 to 1"],
    ),
    ("min.compaction.lag.ms", &["0", "1000"], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("min.insync.replicas", &["1"], &["0", BEYOND_INT], &["at least 1", "from 1"]),
    ("preallocate", &["true", "false"], &["1", "yes"], &["true or false"]),
    ("retention.bytes", &["-1", "0", MAX_LONG], &["much", BEYOND_LONG], &["whole number"]),
    ("retention.ms", &["-1", "0", MAX_LONG], &["-2", BEYOND_LONG], &["at least -1", "from -1"]),
    ("segment.bytes", &["1048576", MAX_INT], &["1048575", BEYOND_INT], &["at least 1048576", "from 1048576"]),
    ("segment.index.bytes", &["4", MAX_INT], &["3", BEYOND_INT], &["at least 4", "from 4"]),
    ("segment.jitter.ms", &["0", MAX_LONG], &["-1", BEYOND_LONG], &["at least 0", "from 0"]),
    ("segment.ms", &["1", MAX_LONG], &["0", BEYOND_LONG], &["at least 1", "from 1"]),
    ("unclean.leader.election.enable", &["true", "false"], &["maybe"], &["true or false"]),
];

fn create(client: &mut Client, name: &str, key: &str, value: &str) -> (i16, String) {
    let mut request = requests::create_request(name, 1, &[(key, value)]);
    request.validate_only = true;
    let answer = client.call(7, &request).topics.remove(0);
    (answer.error_code, answer.error_message.unwrap_or_default().to_string())
}

fn alter(client: &mut Client, name: &str, key: &str, value: &str) -> (i16, String) {
    requests::alter(client, &requests::alter_request(2, name, key, 0, Some(value)).with_validate_only(true))
}

#[test]
fn every_log_setting_has_kafkas_bounds_at_creation_and_at_change() {
    let (mut client, name) = with_topic("bounds");
    let new = unique("bounds-new");
    for (key, good, bad, allowed) in BOUNDS {
        for value in *good {
            assert_eq!(create(&mut client, &new, key, value).0, 0, "create with {key}={value}");
            assert_eq!(alter(&mut client, &name, key, value).0, 0, "set {key}={value}");
        }
        for (value, allowed) in bad.iter().zip(allowed.iter().cycle()) {
            for (code, message) in [create(&mut client, &new, key, value), alter(&mut client, &name, key, value)] {
                assert_eq!(code, INVALID_CONFIG, "{key}={value}: {message}");
                assert!(message.contains(key) && message.contains(allowed), "{key}={value}: {message}");
            }
        }
    }
}

#[test]
fn config_errors_begin_with_kafkas_text() {
    let (mut client, name) = with_topic("texts");
    for (key, value, reason) in [
        ("segment.ms", "0", "Value must be at least 1"),
        ("min.cleanable.dirty.ratio", "1.1", "Value must be no more than 1"),
        ("min.cleanable.dirty.ratio", "NaN", "Not a number of type DOUBLE. It must be a number from 0 to 1."),
        ("cleanup.policy", "keep", "String must be one of: compact, delete"),
        ("preallocate", "Yes", "Expected value to be either true or false"),
    ] {
        let expected = format!("Invalid value {value} for configuration {key}: {reason}");
        assert_eq!(alter(&mut client, &name, key, value), (INVALID_CONFIG, expected));
    }
    assert_eq!(alter(&mut client, &name, "zzz", "1").1, "Unknown topic config name: zzz");
    for (kind, name, key, start) in [
        (4, "", "num.partitions", "Cannot update these configs dynamically: [num.partitions]"),
        (4, "", "ssl.keystore.type", "These security configs can be dynamically updated only per-listener"),
        (
            32,
            "g",
            "share.session.timeout.ms",
            "share.session.timeout.ms must be in the range 45000 to 60000 inclusive.",
        ),
    ] {
        let (_, message) = requests::alter(&mut client, &requests::alter_request(kind, name, key, 0, Some("5")));
        assert!(message.starts_with(start), "{message}");
    }
}
