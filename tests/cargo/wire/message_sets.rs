//! Produce 0 to 2 and Fetch 0 to 3: clients older than Kafka 0.11 share topics with current ones.

use std::time::{Duration, Instant};

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::message_set::{
    GZIP, LOG_APPEND_TIME, LZ4, Message, SNAPPY, fetch, produce, read, recv_fetch, send_fetch,
};
use jackdaw_test_support::shared::{client, topic_at, unique, with_topic};
use jackdaw_test_support::{Options, requests, transactions};

const MIB: i32 = 1 << 20;

fn offsets(set: bytes::Bytes) -> Vec<i64> {
    read(set).iter().map(|message| message.offset).collect()
}

#[test]
fn every_magic_and_codec_is_stored_as_a_batch_of_that_codec() {
    for (version, magic) in [(0, 0), (1, 0), (2, 0), (2, 1)] {
        let (mut client, topic) = with_topic("old-producer");
        for codec in [0, GZIP, SNAPPY, LZ4] {
            // Producers of 0.8 leave all offsets 0.
            let mut set = ["one", "two"].map(|value| Message::of(magic, 0, value).bytes()).concat();
            if codec != 0 {
                set = Message::wrapping(magic, 0, codec, &set).bytes();
            }
            let offset = 2 * i64::from(codec);
            assert_eq!(produce(&mut client, version, &topic, &set), (0, offset, -1));
            let stored = requests::fetched(&client.call(12, &requests::fetch_request(&topic, 0, offset, 0, 0)));
            assert_eq!(batch::codec(&stored), i16::from(codec));
            assert_eq!(batch::texts(stored), ["one", "two"]);
        }
    }
}

#[test]
fn every_old_version_reads_its_magic_from_the_middle_of_a_batch() {
    for codec in ["uncompressed", "gzip", "zstd"] {
        let (mut client, topic) = topic_at(client(), "old-consumer", &[("compression.type", codec)]);
        let (values, now) = (["a", "b", "c"].map(|letter| letter.repeat(300)), batch::now_ms());
        requests::produce(&mut client, &topic, 0, &Batch::of(&values).key("key").timestamp(now));
        let stored = requests::fetch(&mut client, &topic, 0, 0);
        for version in 0..=3 {
            let magic = u8::from(version >= 2);
            let expected = [1, 2].map(|at| Message {
                timestamp: if magic == 0 { -1 } else { stored[at].timestamp },
                key: Some(b"key".to_vec()),
                ..Message::of(magic, at as i64, &values[at])
            });
            assert_eq!(read(fetch(&mut client, version, &topic, 1, MIB)), expected, "{codec}, version {version}");
        }
    }
}

#[test]
fn log_append_time_reaches_the_producer_and_the_consumer() {
    let (mut client, topic) = topic_at(client(), "old-stamped", &[("message.timestamp.type", "LogAppendTime")]);
    let before = batch::now_ms();
    let (error, _, appended) = produce(&mut client, 2, &topic, &Message::of(0, 0, "x").bytes());
    assert!(error == 0 && appended >= before - 1000, "{error} {appended}");
    let message = read(fetch(&mut client, 2, &topic, 0, MIB)).remove(0);
    assert_eq!((message.attributes, message.timestamp), (LOG_APPEND_TIME, appended));
}

#[test]
fn lookups_by_time_pass_over_messages_without_timestamps() {
    let (mut client, topic) = with_topic("old-times");
    for magic in [0, 1] {
        assert_eq!(produce(&mut client, 2, &topic, &Message::of(magic, 0, "x").bytes()).0, 0);
    }
    assert_eq!(requests::fetch(&mut client, &topic, 0, 0)[0].timestamp, -1);
    assert_eq!(requests::list_offset(&mut client, &topic, 0, 1), 1);
}

#[test]
fn a_message_above_the_fetch_size_is_truncated_before_version_3() {
    let (mut client, topic) = with_topic("old-large");
    requests::produce(&mut client, &topic, 0, &Batch::of(["small".to_owned(), "x".repeat(5000)]));
    for version in 0..=3 {
        assert_eq!(offsets(fetch(&mut client, version, &topic, 0, 1000)), [0]);
        let (set, whole) = (fetch(&mut client, version, &topic, 1, 1000), fetch(&mut client, version, &topic, 1, MIB));
        assert_eq!(set, if version < 3 { whole.slice(..1000) } else { whole });
    }
}

#[test]
fn each_partition_progresses_through_a_batch_above_the_fetch_size() {
    let (mut client, topic) = (client(), unique("old-pieces"));
    requests::create_topic_with(&mut client, &topic, 3, &[("compression.type", "gzip")]);
    let values: Vec<String> = (0..300u64).map(|n| format!("{:x}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15))).collect();
    for partition in 0..3 {
        requests::produce(&mut client, &topic, partition, &Batch::of(&values));
    }
    for version in 0..=3 {
        let mut next = [0; 3];
        while next != [300; 3] {
            send_fetch(&mut client, version, &topic, &next, 500, 0);
            for ((error, high_watermark, set), next) in recv_fetch(&mut client, version).into_iter().zip(&mut next) {
                assert_eq!((error, high_watermark, set.len() <= 500), (0, 300, true));
                let (offsets, from) = (offsets(set), *next);
                *next += offsets.len() as i64;
                assert!(offsets.into_iter().eq(from..*next) && (*next > from || from == 300));
            }
        }
    }
}

#[test]
fn a_set_that_decompresses_to_megabytes_is_converted_both_ways() {
    let (mut client, topic) = with_topic("old-heavy");
    let inner = Message::of(1, 0, vec![b'x'; 500_000]).bytes().repeat(10);
    assert_eq!(produce(&mut client, 2, &topic, &Message::wrapping(1, 0, GZIP, &inner).bytes()), (0, 0, -1));
    assert_eq!(offsets(fetch(&mut client, 2, &topic, 7, MIB)), [7, 8, 9]);
}

#[test]
fn control_batches_neither_block_a_consumer_nor_end_its_wait() {
    let broker = Options::new().set("transaction.partition.verification.enable", false).start();
    let (mut producer, mut consumer) = (broker.client(), broker.client());
    requests::create_topic(&mut producer, "markers", 1);
    for id in 0..5 {
        assert_eq!(transactions::write(&mut producer, "markers", id, 0, "x"), 0);
    }
    for id in 0..5 {
        assert_eq!(transactions::end(&mut producer, "markers", id, true), 0);
    }
    assert_eq!(offsets(fetch(&mut consumer, 0, "markers", 0, MIB)), [0, 1, 2, 3, 4]);
    let began = Instant::now();
    send_fetch(&mut consumer, 0, "markers", &[5], 100, 300);
    assert_eq!(recv_fetch(&mut consumer, 0), [(0, 10, bytes::Bytes::new())]);
    assert!(began.elapsed() >= Duration::from_millis(250));

    send_fetch(&mut consumer, 2, "markers", &[5], 100, 600_000);
    requests::produce(&mut producer, "markers", 0, &Batch::of(["after"]));
    assert_eq!(offsets(recv_fetch(&mut consumer, 2).remove(0).2), [10]);
    assert_eq!(offsets(fetch(&mut consumer, 1, "markers", 5, 100)), [10]);
}

#[test]
fn a_response_without_a_limit_is_bounded_and_starves_no_partition() {
    let broker = Options::new().set("fetch.max.bytes", 2048).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "wide", 8);
    for partition in 0..8 {
        requests::produce(&mut client, "wide", partition, &Batch::of(["x".repeat(900)]));
    }
    let mut served = [false; 8];
    broker.wait_for("records of every partition", || {
        send_fetch(&mut client, 1, "wide", &[0; 8], MIB, 0);
        let sets = recv_fetch(&mut client, 1);
        assert_eq!(sets.iter().map(|(.., set)| set.len()).sum::<usize>(), 2 * 926);
        served.iter_mut().zip(sets).for_each(|(served, (.., set))| *served |= !set.is_empty());
        served == [true; 8]
    });
}

#[test]
fn errors_and_idle_partitions_have_the_old_layout() {
    let (mut client, topic) = with_topic("old-errors");
    for version in 0..=3 {
        send_fetch(&mut client, version, &topic, &[5, 0], MIB, 10_000);
        let errors: Vec<i16> = recv_fetch(&mut client, version).iter().map(|(error, ..)| *error).collect();
        assert_eq!(errors, [1, 3]);
        // The second request finds the partition idle.
        assert!((0..2).all(|_| fetch(&mut client, version, &topic, 0, MIB).is_empty()));
    }
}
