use super::*;

/// The observations of a client that sends `per_second` requests for a minute.
fn run(per_second: u64, mut request: impl FnMut(u64, u64) -> Option<Observation>) -> Vec<Observation> {
    (0..60 * per_second).filter_map(|number| request(number, number * 1_000 / per_second)).collect()
}

fn produce(per_second: u64, bytes: u64, records: impl Fn(u64) -> u64) -> Vec<Observation> {
    let mut batching = Batching::default();
    run(per_second, |number, now_ms| batching.batch(records(number), bytes, true, &|| now_ms))
}

#[test]
fn a_fast_producer_that_never_batches_is_reported() {
    let found = produce(500, 100, |_| 1);
    assert_eq!(found[0].kind, Misuse::TinyBatches);
    assert_eq!(found[0].evidence, "2000 Produce requests with one small record each in 4.0 s");
    assert_eq!(found[0].measures, [("count", 2_000), ("window_ms", 3_998)]);
}

#[test]
fn a_flood_of_almost_empty_batches_is_reported() {
    let found = produce(10_000, 100, |number| 1 + u64::from(number % 10 == 0));
    assert_eq!(found[0].evidence, "50000 small Produce requests in 5.0 s, with 55000 records in all");
}

#[test]
fn slow_latency_sensitive_and_batching_producers_are_not_reported() {
    assert_eq!(produce(200, 100, |_| 1), []);
    assert_eq!(produce(2_000, 100, |number| 1 + u64::from(number % 500 == 0)), []);
    assert_eq!(produce(10_000, 5_000, |_| 1), []);
    assert_eq!(produce(10_000, 500, |_| 5), []);
}

#[test]
fn a_producer_whose_requests_have_small_batches_for_many_partitions_is_not_reported() {
    let mut batching = Batching::default();
    let request = |_, now_ms| (0..39).find_map(|_| batching.batch(1, 100, false, &|| now_ms));
    assert_eq!(run(200, request), []);
}

#[test]
fn sampling_is_bounded_by_records_and_time() {
    let samples = |per_second: u64, records: u64| {
        let mut sampling = Sampling::default();
        let sample = |number| sampling.batch(records, &|| number * 1_000 / per_second);
        (0..60 * per_second).filter_map(sample).collect::<Vec<u64>>()
    };
    assert_eq!(samples(10, 1), [0; 0]);
    assert_eq!(samples(100, 1), [1_000; 6]);
    let flood = samples(10_000, 1_000);
    assert_eq!((flood.len(), flood.last()), (32 + 29, Some(&20_000_000)));
}

#[test]
fn a_producer_whose_partitions_wait_for_five_requests_in_flight_is_reported() {
    let produce = |partitions: u64, bytes, in_flight: fn(u64) -> u64| {
        let mut pipelining = Pipelining::default();
        run(1_000, |number, now_ms| {
            let (partition, in_flight) = ((number % partitions) as usize, in_flight(number) as usize);
            pipelining.request(Some(SinglePartition { partition, bytes, in_flight }), &|| now_ms)
        })
    };
    let in_bursts = |number| 1 + number % 5;
    let expected = "5000 Produce requests for one partition each in 5.0 s, of which 1000 were the fifth in flight";
    assert_eq!(produce(300, 1_000, in_bursts)[0].evidence, expected);
    assert_eq!(produce(300, 1_000, |number| 1 + number % 4), [], "it never reaches the limit");
    assert_eq!(produce(300, 1_000, |number| 4 + number % 3), [], "it has no such limit");
    assert_eq!(produce(1, 1_000, in_bursts), [], "no partition waits for another");
    assert_eq!(produce(300, 16_000, in_bursts), [], "its batches are full");
}

#[test]
fn listing_all_topics_is_reported_only_in_a_tight_loop() {
    let list = |per_second| {
        let mut listings = Listings::default();
        run(per_second, |_, now_ms| listings.request(&|| now_ms))
    };
    assert_eq!(list(4), []);
    assert_eq!(list(20)[0].evidence, "200 Metadata requests for all topics in 9.9 s");
}

fn commit(per_second: u64, step: i64, lag: u64) -> Vec<Observation> {
    let mut commits = Commits::default();
    run(per_second, |number, now_ms| {
        commits.commit(Position { partitions: 7, offsets: number as i64 * step }, || lag, &|| now_ms)
    })
}

#[test]
fn a_commit_for_each_record_is_reported_with_a_backlog() {
    assert_eq!(commit(50, 1, 10_000)[1].evidence, "500 commits of one record each in 10.0 s");
    assert_eq!(commit(500, 1, 100)[0].kind, Misuse::CommitPerRecord);
}

#[test]
fn a_commit_after_each_poll_is_not_reported() {
    assert_eq!(commit(100, 1, 2), [], "it has caught up");
    assert_eq!(commit(500, 1, 0), [], "it has caught up, and its commits are fast");
    assert_eq!(commit(10, 1, 10_000), [], "each record takes long to process");
    assert_eq!(commit(500, 0, 0), [], "the topic is quiet");
    assert_eq!(commit(500, 100, 10_000), [], "each poll returns many records");
}

fn fetch(partitions: u64, step: i64, fetch_bytes: u64) -> Vec<Observation> {
    let mut fetches = Fetches::default();
    let found = run(100, |number, now_ms| {
        let fetch_offset = (number / partitions) as i64 * step;
        let (partition, end_offset) = (number % partitions, fetch_offset + 1);
        let read = Oversized { partition, fetch_offset, end_offset, batch_bytes: 50_000, fetch_bytes };
        fetches.oversized(&read, &|| now_ms)
    });
    assert!(fetches.next_offsets.len() <= TRACKED_PARTITIONS);
    found
}

#[test]
fn a_consumer_whose_fetch_size_is_below_the_batches_is_reported() {
    let evidence = "100 fetches of one batch each in 1.0 s: the fetch size is 1000 bytes, and the last batch had 50000";
    assert_eq!(fetch(1, 1, 1_000)[0].evidence, evidence);
    assert_eq!(fetch(1_000, 1, 1_000)[0].kind, Misuse::SmallFetchSize);
}

#[test]
fn a_lag_monitor_and_a_batch_just_above_the_fetch_size_are_not_reported() {
    assert_eq!(fetch(10, 500, 1), []);
    assert_eq!(fetch(1, 1, 49_000), []);
}
