use super::*;

#[test]
fn numbers_have_separators_and_units() {
    assert_eq!([0, 999, 1000, -1_234_567].map(|number: i64| number.grouped()), ["0", "999", "1,000", "-1,234,567"]);
    assert_eq!([0, 999, 1536, 200 << 30].map(|bytes: u64| bytes.size()), ["0 B", "999 B", "1.5 KiB", "200 GiB"]);
    assert_eq!([0.0, 0.4, 1234.5].map(|rate: f64| rate.rate()), ["0", "0.4", "1,235"]);
}

#[test]
fn an_unknown_number_is_not_zero() {
    assert_eq!([None::<u64>.grouped(), None::<f64>.throughput(), (-1_i64).time()], [UNKNOWN; 3]);
}
