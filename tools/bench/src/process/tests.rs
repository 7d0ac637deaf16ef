use super::*;

#[test]
fn own_process_has_memory_and_threads() {
    let usage = Usage::of(std::process::id()).unwrap();
    assert!(usage.rss_kib > 0 && usage.rss_peak_kib >= usage.anonymous_kib && usage.threads >= 1);
}

#[test]
fn each_sleep_of_a_thread_is_a_wakeup() {
    let mut wakeups = Wakeups::start(std::process::id()).unwrap();
    for _ in 0..3 {
        thread::sleep(Duration::from_millis(20));
    }
    wakeups.look().unwrap();
    assert!(wakeups.count >= 3, "{}", wakeups.count);
}

#[test]
fn a_thread_that_ends_hides_no_wakeups_of_the_others() {
    let threads = |all: [(&str, u64); 2]| all.map(|(name, switches)| (OsString::from(name), switches)).into();
    let mut wakeups = Wakeups { pid: 0, by_thread: threads([("stays", 10), ("ends", 500)]), count: 0 };
    wakeups.advance(threads([("stays", 14), ("new", 2)]));
    assert_eq!(wakeups.count, 4 + 1 + 2);
}

#[test]
fn a_process_that_is_not_there_is_named() {
    assert!(Usage::of(u32::MAX).unwrap_err().to_string().contains("process 4294967295"));
}
