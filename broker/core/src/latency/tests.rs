use super::*;

#[test]
fn a_duration_is_counted_in_the_first_bucket_whose_bound_it_does_not_exceed() {
    let histogram = Histogram::default();
    for micros in [0, 100, 101, 30_000_000, 30_000_001] {
        histogram.record(Duration::from_micros(micros));
    }
    let mut counts = [0; BUCKETS];
    (counts[0], counts[1], counts[BUCKETS - 2], counts[BUCKETS - 1]) = (2, 1, 1, 1);
    assert_eq!(histogram.read(), Latencies { sum_micros: 60_000_202, counts });
    assert_eq!(histogram.read().count(), 5);
}
