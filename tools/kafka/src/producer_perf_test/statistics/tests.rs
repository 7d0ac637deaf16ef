use super::*;

#[test]
fn the_steady_state_excludes_the_warmup_records() {
    let start = Instant::now();
    let at = |ms: u64| start + Duration::from_millis(ms);
    let mut statistics = Statistics::new(start, Duration::from_secs(2), 1);
    statistics.record(1, 1 << 20, at(0), at(1000));
    assert!(statistics.progress(at(1000)).is_empty());
    statistics.record(2, 1 << 20, at(1500), at(2000));
    let window = "2 records sent, 1.0 records/sec (1.00 MB/sec), 750.0 ms avg latency, 1000.0 ms max latency.";
    assert_eq!(statistics.progress(at(2000)), ["In steady state.", window]);
    assert_eq!(
        statistics.summaries(at(2000)),
        [
            "2 records sent, 1.000000 records/sec (1.00 MB/sec), 750.00 ms avg latency, 1000.00 ms max latency, 500 ms \
             50th, 1000 ms 95th, 1000 ms 99th, 1000 ms 99.9th.",
            "1 steady state records sent, 2.000000 records/sec (2.00 MB/sec), 500.00 ms avg latency, 500.00 ms max \
             latency, 500 ms 50th, 500 ms 95th, 500 ms 99th, 500 ms 99.9th."
        ]
    );
}
