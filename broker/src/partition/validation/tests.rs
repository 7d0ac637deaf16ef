#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::BTreeMap;

use jackdaw_broker_core::config::Config;
use jackdaw_protocol::records::BatchBuilder;

use super::*;

const NOW: i64 = 1_700_000_000_000;

fn config(settings: &[(&str, &str)]) -> TopicConfig {
    config_at(&Config::default(), settings)
}

fn config_at(broker: &Config, settings: &[(&str, &str)]) -> TopicConfig {
    let own: BTreeMap<_, _> = settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    TopicConfig::resolve(&own, broker)
}

/// Timestamp, key and value of a record.
type Given<'a> = (i64, Option<&'a [u8]>, &'a [u8]);

fn batch(codec: Codec, records: &[Given<'_>]) -> Batch {
    let mut builder = BatchBuilder::new(codec);
    records.iter().for_each(|(time, key, value)| builder.push(*time, *key, Some(value), &[]));
    Batch::check(builder.build()).unwrap()
}

/// Applies `change` to the bytes of a batch, and recomputes its CRC.
fn changed(batch: &Batch, change: impl FnOnce(&mut Vec<u8>)) -> Batch {
    let mut bytes = batch.bytes().to_vec();
    change(&mut bytes);
    let crc = jackdaw_protocol::crc::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    Batch::check(bytes.into()).unwrap()
}

fn plain(codec: Codec) -> Batch {
    batch(codec, &[(NOW, None, b"first"), (NOW + 5, None, b"second"), (NOW + 1, None, b"third")])
}

#[test]
fn a_topic_of_the_default_settings_stores_a_batch_as_it_came() {
    for codec in Codec::ALL {
        let batch = plain(codec);
        let stored = take_in_at_once(&batch, &config(&[]), NOW).unwrap().unwrap();
        assert_eq!(stored.bytes().as_ptr(), batch.bytes().as_ptr(), "{codec}");
    }
}

#[test]
fn what_no_client_can_read_is_refused_whatever_the_settings() {
    let good = plain(Codec::None);
    let one_more = changed(&good, |bytes| {
        bytes[23..27].copy_from_slice(&3i32.to_be_bytes());
        bytes[57..61].copy_from_slice(&4i32.to_be_bytes());
    });
    let foreign = changed(&good, |bytes| bytes[22] |= Codec::Gzip as u8);
    for settings in [&[][..], &[("cleanup.policy", "compact")], &[("compression.type", "zstd")]] {
        for wrong in [&one_more, &foreign] {
            let refused = take_in_at_once(wrong, &config(settings), NOW);
            assert!(matches!(refused, Some(Err(IntakeError::Malformed(_)))), "{settings:?}: {refused:?}");
        }
    }
}

#[test]
fn compressed_records_pass_unseen_where_the_broker_says_so_and_nothing_else_asks_for_them() {
    let broker = jackdaw_broker_core::config::testing::config(&[("log.check.compressed.records", "false")]);
    let trusting = |settings: &[(&str, &str)]| config_at(&broker, settings);
    let foreign = changed(&plain(Codec::None), |bytes| bytes[22] |= Codec::Gzip as u8);
    assert_eq!(take_in(&foreign, &trusting(&[]), NOW), Ok(foreign.clone()));
    for settings in
        [("cleanup.policy", "compact"), ("message.timestamp.before.max.ms", "9"), ("compression.type", "lz4")]
    {
        assert!(take_in(&foreign, &trusting(&[settings]), NOW).is_err(), "{settings:?}");
    }
    assert!(take_in(&foreign.with_max_timestamp(-1), &trusting(&[]), NOW).is_err());
}

#[test]
fn what_unpacks_to_much_is_looked_at_where_nobody_waits() {
    let large = vec![7; limits::UNPACKED_INLINE_BYTES + 1];
    let large = batch(Codec::Zstd, &[(NOW, None, &large)]);
    assert_eq!(take_in_at_once(&large, &config(&[]), NOW), None);
    assert_eq!(take_in(&large, &config(&[]), NOW), Ok(large));
}

#[test]
fn a_record_far_in_the_future_is_found_behind_a_head_that_names_no_time() {
    let hidden = batch(Codec::None, &[(NOW, None, b"0"), (NOW + 3_600_001, None, b"1")]).with_max_timestamp(-1);
    let refused = take_in(&hidden, &config(&[]), NOW);
    assert!(matches!(refused, Err(IntakeError::Records { timestamps: true, count: 1, .. })), "{refused:?}");
}

#[test]
fn a_batch_of_the_topics_own_codec_is_not_packed_again() {
    for (codec, name) in Codec::ALL.into_iter().zip(["uncompressed", "gzip", "snappy", "lz4", "zstd"]) {
        let config = config(&[("compression.type", name)]);
        assert_eq!(take_in(&plain(codec), &config, NOW).unwrap(), plain(codec));
        for other in Codec::ALL.into_iter().filter(|other| *other != codec) {
            let stored = take_in(&plain(other), &config, NOW).unwrap();
            assert_eq!(stored.header().codec(), Ok(codec));
            assert_eq!(
                records(&stored, 1000).unwrap().body(),
                records(&plain(other), 1000).unwrap().body(),
                "{other} to {codec}"
            );
        }
    }
}

#[test]
fn what_grows_beyond_max_message_bytes_is_refused_and_a_bomb_is_not_unpacked() {
    let zeros = vec![0; 3000];
    let packed = batch(Codec::Zstd, &[(NOW, None, &zeros)]);
    let small = config(&[("compression.type", "uncompressed"), ("max.message.bytes", "2000")]);
    let refused = take_in(&packed, &small, NOW);
    assert!(matches!(refused, Err(IntakeError::Unpacked { max: 2000, uncompressed: true })), "{refused:?}");
    let exact = config(&[("compression.type", "uncompressed"), ("max.message.bytes", "3020")]);
    let refused = take_in(&packed, &exact, NOW);
    assert!(matches!(refused, Err(IntakeError::Repacked { max: 3020, codec: Codec::None, .. })), "{refused:?}");
    let bomb = vec![0; limits::UNPACKED_BATCH_BYTES + 1];
    let bomb = batch(Codec::Zstd, &[(NOW, Some(b"k"), &bomb)]);
    for settings in [("compression.type", "gzip"), ("cleanup.policy", "compact")] {
        let refused = take_in(&bomb, &config(&[settings]), NOW);
        assert!(matches!(refused, Err(IntakeError::Unpacked { uncompressed: false, .. })), "{settings:?}");
    }
}

#[test]
fn a_batch_that_unpacks_to_much_and_not_too_much_is_taken() {
    let large = vec![7; limits::UNPACKED_AT_ONCE_BYTES + 1];
    let large = batch(Codec::Zstd, &[(NOW, None, &large)]);
    let stored = take_in(&large, &config(&[("compression.type", "lz4")]), NOW).unwrap();
    assert_eq!(stored.header().codec(), Ok(Codec::Lz4));
}

#[test]
fn every_record_of_a_compacted_topic_needs_a_key_and_each_without_is_named() {
    let mixed = batch(Codec::Gzip, &[(NOW, Some(b"k"), b"0"), (NOW, None, b"1"), (NOW, None, b"2")]);
    let Err(IntakeError::Records { faults, count, timestamps }) =
        take_in(&mixed, &config(&[("cleanup.policy", "compact")]), NOW)
    else {
        panic!("taken")
    };
    assert_eq!((count, timestamps), (2, false));
    assert_eq!(faults.iter().map(|fault| fault.index).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn records_that_share_an_offset_get_those_of_their_places() {
    let shared = changed(&plain(Codec::None), |bytes| {
        let mut at = 61;
        while at < bytes.len() {
            // Zero the record's offset delta, which follows its length, attributes and timestamp delta of one byte each.
            bytes[at + 3] = 0;
            at += 1 + usize::from(bytes[at] >> 1);
        }
    });
    let shared = records(&shared, 1000).unwrap();
    for codec in Codec::ALL {
        let given = repack(&shared, codec, None, NOW + 5).unwrap();
        for settings in [&[][..], &[("compression.type", "gzip")]] {
            assert_eq!(take_in_at_once(&given, &config(settings), NOW), None, "it is better done elsewhere");
            let stored = take_in(&given, &config(settings), NOW).unwrap();
            let offsets = |batch: &Batch| records(batch, 1000).unwrap().body().clone();
            assert_eq!(offsets(&stored), offsets(&plain(codec)), "{codec} {settings:?}");
            assert_eq!(stored.header().max_timestamp(), NOW + 5);
        }
    }
}

#[test]
fn a_record_in_the_middle_that_is_too_old_is_found_where_the_head_shows_nothing() {
    let bounded = config(&[("message.timestamp.before.max.ms", "1000")]);
    let old = batch(Codec::None, &[(NOW, None, b"0"), (NOW - 1001, None, b"1"), (NOW, None, b"2")]);
    let refused = take_in(&old, &bounded, NOW);
    assert!(
        matches!(&refused, Err(IntakeError::Records { faults, timestamps: true, .. }) if faults[0].index == 1),
        "{refused:?}"
    );
    let edge = batch(Codec::None, &[(NOW, None, b"0"), (NOW - 1000, None, b"1"), (-1, None, b"no time")]);
    assert!(take_in(&edge, &bounded, NOW).is_ok());
    let stamped = config(&[("message.timestamp.before.max.ms", "1000"), ("message.timestamp.type", "LogAppendTime")]);
    assert_eq!(take_in(&old, &stamped, NOW), Ok(old));
    let repacked = config(&[("message.timestamp.after.max.ms", "10"), ("compression.type", "gzip")]);
    let young = batch(Codec::None, &[(NOW, None, b"0"), (NOW + 11, None, b"1")]);
    assert!(matches!(take_in(&young, &repacked, NOW), Err(IntakeError::Records { timestamps: true, .. })));
}

#[test]
fn records_that_are_none_and_codecs_that_lie_are_refused() {
    let gzip = config(&[("compression.type", "gzip")]);
    for codec in Codec::ALL.into_iter().filter(|codec| *codec != Codec::Gzip) {
        let cut = changed(&plain(codec), |bytes| {
            bytes.truncate(bytes.len() - 12);
            let length = (bytes.len() - 12) as i32;
            bytes[8..12].copy_from_slice(&length.to_be_bytes());
        });
        let refused = take_in(&cut, &gzip, NOW);
        assert!(matches!(refused, Err(IntakeError::Malformed(_))), "{codec}: {refused:?}");
    }
}

#[test]
fn a_head_that_names_a_wrong_largest_timestamp_is_put_right() {
    for codec in Codec::ALL {
        for wrong in [-1, NOW, NOW + 99] {
            let given = plain(codec).with_max_timestamp(wrong);
            for settings in [&[][..], &[("compression.type", "snappy")]] {
                let stored = take_in(&given, &config(settings), NOW).unwrap();
                assert_eq!(stored.header().max_timestamp(), NOW + 5, "{codec} {wrong} {settings:?}");
            }
            assert_eq!(take_in(&given, &config(&[]), NOW), Ok(plain(codec)));
        }
    }
}

#[test]
fn a_compressed_record_above_max_decompressed_message_bytes_is_rejected() {
    // The larger records span several pieces of the decompressed stream.
    for limit in [1_000, 900_000] {
        let limited = config(&[("max.decompressed.message.bytes", &limit.to_string())]);
        let (fitting, large) = (vec![0; limit - 20], vec![0; limit]);
        for codec in Codec::ALL {
            assert!(take_in(&batch(codec, &[(NOW, None, &fitting), (NOW, None, &fitting)]), &limited, NOW).is_ok());
            let result = take_in(&batch(codec, &[(NOW, None, &fitting), (NOW, None, &large)]), &limited, NOW);
            let is_rejected = matches!(&result, Err(IntakeError::Records { faults, .. }) if faults[0].index == 1);
            assert_eq!(is_rejected, codec != Codec::None, "{codec}, {limit}");
        }
    }
}
