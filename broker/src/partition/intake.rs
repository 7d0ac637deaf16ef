//! What is asked of the records inside of a produced batch, and the codec that a topic's settings ask for.
//!
//! Every batch is walked over, as in Kafka: one that consumers cannot read would stop them all. The walk looks at lengths
//! and unpacks piece by piece; the batch is stored as it came, but for a head that names a wrong largest timestamp. It is
//! unpacked as a whole only where `compression.type` names another codec than its own, or where its records do not
//! count from 0.

use std::ops::ControlFlow;

use jackdaw_broker_core::config::{CompressionType, TopicConfig};
use jackdaw_broker_core::limits;
use jackdaw_protocol::records::{
    Batch, Codec, CompressionError, DecodeError, RecordMark, records, repack, visit_records,
};
use jackdaw_storage::TimestampType;
use parking_lot::Mutex;

/// Why the records of a batch are not taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IntakeError {
    /// The records do not unpack, or are no records.
    #[error("{0}")]
    Malformed(DecodeError),
    /// They unpack to more than is allowed.
    #[error(
        "the records decompress to more than {max} bytes: send smaller batches{}",
        if *uncompressed { ", or raise max.message.bytes, which also bounds what is stored uncompressed" } else { "" }
    )]
    Unpacked {
        /// The bound.
        max: usize,
        /// It is that of the batch as it would be stored.
        uncompressed: bool,
    },
    /// In the topic's codec the batch is larger than a batch may be.
    #[error(
        "the batch has {size} bytes after its compression with {codec} (compression.type), max.message.bytes is {max}"
    )]
    Repacked {
        /// Its size then.
        size: usize,
        /// The topic's codec.
        codec: Codec,
        /// `max.message.bytes`.
        max: usize,
    },
    /// The codec failed.
    #[error(transparent)]
    Codec(CompressionError),
    /// Some records are refused, and the batch with them. The faults are the first of `count`, in order.
    #[error("{count} records of the batch are refused; the first: {}", faults.first().map_or("", |fault| fault.reason.as_str()))]
    Records {
        /// The first of them.
        faults: Vec<RecordFault>,
        /// How many there are.
        count: usize,
        /// A timestamp is among what is wrong.
        timestamps: bool,
    },
}

/// A record that is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordFault {
    /// Its place in the batch.
    pub index: usize,
    /// Why.
    pub reason: String,
}

/// Large batches are unpacked one at a time, so that many of them at once cannot take all memory.
static LARGE: Mutex<()> = Mutex::new(());

/// The batch as the topic stores it, its records checked; `None` if that takes so long, or so much memory, that it is
/// better done by [`take_in`] where nobody else waits.
pub fn take_in_at_once(batch: &Batch, config: &TopicConfig, now_ms: i64) -> Option<Result<Batch, IntakeError>> {
    let max = limits::UNPACKED_INLINE_BYTES;
    if batch.size_in_bytes() > max
        || (target(batch, config).is_some() && batch.size_in_bytes() >= limits::HEAVY_BATCH_BYTES)
    {
        return None;
    }
    match check(batch, config, now_ms, max) {
        Err(IntakeError::Unpacked { .. }) | Ok((_, false)) => None,
        checked => Some(checked.and_then(|(batch, _)| pack(batch, config))),
    }
}

/// The batch as the topic stores it, its records checked.
pub fn take_in(batch: &Batch, config: &TopicConfig, now_ms: i64) -> Result<Batch, IntakeError> {
    let max = limits::UNPACKED_BATCH_BYTES.max(config.max_message_bytes);
    let (batch, is_numbered) = check(batch, config, now_ms, max)?;
    pack(if is_numbered { batch } else { renumber(&batch, max)? }, config)
}

fn own_codec(batch: &Batch) -> Codec {
    batch.header().codec().unwrap_or(Codec::None)
}

fn is_too_large(error: &DecodeError) -> bool {
    matches!(error, DecodeError::Compression(CompressionError::TooLarge { .. }))
}

/// The codec that the topic asks for with its level, where it is not the batch's own.
fn target(batch: &Batch, config: &TopicConfig) -> Option<(Codec, Option<i32>)> {
    let (codec, level) = match config.compression_type {
        CompressionType::Producer => return None,
        CompressionType::Uncompressed => (Codec::None, None),
        // -1 is zlib's own default.
        CompressionType::Gzip => (Codec::Gzip, Some(config.compression_gzip_level).filter(|&level| level >= 0)),
        CompressionType::Snappy => (Codec::Snappy, None),
        CompressionType::Lz4 => (Codec::Lz4, Some(config.compression_lz4_level)),
        CompressionType::Zstd => (Codec::Zstd, Some(config.compression_zstd_level)),
    };
    (codec != own_codec(batch)).then_some((codec, level))
}

/// Walks over the records, which may unpack to `max` bytes; the batch with their largest timestamp in its head, and
/// whether they count from 0.
fn check(batch: &Batch, config: &TopicConfig, now_ms: i64, max: usize) -> Result<(Batch, bool), IntakeError> {
    if is_trusted(batch, config) {
        return Ok((batch.clone(), true));
    }
    let is_stamped = config.message_timestamp_type == TimestampType::LogAppendTime;
    let times = if is_stamped {
        i64::MIN..=i64::MAX
    } else {
        let (before, after) = (config.message_timestamp_before_max_ms, config.message_timestamp_after_max_ms);
        now_ms.saturating_sub(before)..=now_ms.saturating_add(after)
    };
    let (mut faults, mut count, mut timestamps) = (Vec::new(), 0, false);
    let (mut index, mut largest, mut is_numbered) = (0, -1, true);
    let walked = visit_records(batch.bytes(), max, |record| {
        largest = largest.max(record.timestamp);
        is_numbered &= record.offset_delta == index;
        let is_in_time = times.contains(&record.timestamp) || record.timestamp == -1;
        if !is_in_time || (config.compact && !record.has_key) {
            timestamps |= !is_in_time;
            count += 1;
            if faults.len() < limits::RECORD_FAULTS {
                faults.push(RecordFault { index: index as usize, reason: reason(index, &record, &times) });
            }
        }
        index += 1;
        ControlFlow::<()>::Continue(())
    });
    match walked {
        Ok(_) if count > 0 => Err(IntakeError::Records { faults, count, timestamps }),
        Ok(_) if is_stamped || largest == batch.header().max_timestamp() => Ok((batch.clone(), is_numbered)),
        Ok(_) => Ok((batch.with_max_timestamp(largest), is_numbered)),
        Err(error) if is_too_large(&error) => Err(IntakeError::Unpacked { max, uncompressed: false }),
        Err(error) => Err(IntakeError::Malformed(error)),
    }
}

/// The batch with records that count from 0. Consumers go by the offset of each: of records that share one they would
/// pass over all but the first, and behind one that is too large over those of the next batch.
fn renumber(batch: &Batch, max: usize) -> Result<Batch, IntakeError> {
    let _alone = LARGE.lock();
    let numbered = records(batch, max).and_then(|decoded| decoded.renumbered()).map_err(IntakeError::Malformed)?;
    repack(&numbered, own_codec(batch), None, batch.header().max_timestamp()).map_err(IntakeError::Codec)
}

/// Whether `log.check.compressed.records` lets the batch pass, and nothing else asks for its records.
fn is_trusted(batch: &Batch, config: &TopicConfig) -> bool {
    !config.check_compressed_records
        && own_codec(batch) != Codec::None
        && !config.compact
        && config.message_timestamp_before_max_ms == i64::MAX
        && !batch.header().is_unlabelled()
}

/// What is wrong with a record that is refused.
#[cold]
fn reason(index: i32, record: &RecordMark, times: &std::ops::RangeInclusive<i64>) -> String {
    if !times.contains(&record.timestamp) && record.timestamp != -1 {
        let (time, earliest, latest) = (record.timestamp, times.start(), times.end());
        format!("record {index} has timestamp {time}, which is outside {earliest}..={latest}")
    } else {
        format!("record {index} has no key, and a compacted topic cannot keep a record without one")
    }
}

/// The batch in the codec that the topic asks for.
fn pack(batch: Batch, config: &TopicConfig) -> Result<Batch, IntakeError> {
    let Some((codec, level)) = target(&batch, config) else { return Ok(batch) };
    let uncompressed = codec == Codec::None;
    let max = if uncompressed {
        config.max_message_bytes
    } else {
        limits::UNPACKED_BATCH_BYTES.max(config.max_message_bytes)
    };
    let small = limits::UNPACKED_AT_ONCE_BYTES.min(max);
    let mut alone = None;
    let decoded = records(&batch, small).or_else(|error| {
        if !is_too_large(&error) || max == small {
            return Err(error);
        }
        alone = Some(LARGE.lock());
        records(&batch, max)
    });
    let decoded = decoded.map_err(|error| match error {
        error if is_too_large(&error) => IntakeError::Unpacked { max, uncompressed },
        error => IntakeError::Malformed(error),
    })?;
    let packed = repack(&decoded, codec, level, batch.header().max_timestamp()).map_err(IntakeError::Codec)?;
    let (size, max) = (packed.size_in_bytes(), config.max_message_bytes);
    if size > max { Err(IntakeError::Repacked { size, codec, max }) } else { Ok(packed) }
}

#[cfg(test)]
mod tests {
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

    /// The batch with other bytes and a right CRC.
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
                // Behind its length, its attributes and its timestamp, of one byte each.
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
        let stamped =
            config(&[("message.timestamp.before.max.ms", "1000"), ("message.timestamp.type", "LogAppendTime")]);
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
}
