use super::*;

#[test]
fn numbers_are_grouped_by_thousands() {
    assert_eq!(grouped(999), "999");
    assert_eq!(grouped(-1_234_567), "-1,234,567");
    assert_eq!(fraction(0.1234), "0.123");
    assert_eq!(fraction(12_345.6), "12,346");
}

#[test]
fn latency_is_reported_in_microseconds() {
    let mut histogram = histogram();
    for nanos in [10_000, 20_000, 30_000] {
        histogram.saturating_record(nanos);
    }
    let report = latency(&histogram);
    assert!((report["p50"].as_f64().unwrap_or(0.0) - 20.0).abs() < 0.1);
    assert_eq!(report["count"], 3);
}
