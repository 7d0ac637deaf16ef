use super::*;

#[test]
fn the_backoff_doubles_up_to_its_limit_and_resets_after_a_stable_run() {
    let next = |ms, uptime| next_backoff(Duration::from_millis(ms), Duration::from_secs(uptime)).as_millis();
    assert_eq!([next(0, 0), next(100, 59), next(25_600, 0), next(30_000, 60)], [100, 200, 30_000, 100]);
}

#[test]
fn the_console_gets_a_quarter_of_the_memory_within_bounds() {
    let mib = |total_memory_bytes| Supervision { total_memory_bytes, warn: |_| () }.console_bytes() >> 20;
    assert_eq!([Some(64 << 20), Some(2 << 30), Some(64 << 30), None].map(mib), [32, 512, 1024, 1024]);
}

#[test]
fn a_console_with_little_memory_runs_fewer_scans_at_once() {
    assert_eq!([MIN_MEMORY_BYTES, 128 << 20, MAX_MEMORY_BYTES].map(crate::gate::scans_within), [1, 2, 4]);
}
