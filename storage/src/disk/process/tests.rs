use super::*;

#[test]
fn fields_are_counted_from_the_end_of_the_program_name() {
    let stat = "7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 250 50 0 0 20 0 9 0 1234 8192000 300 18446744073709551615";
    let io = "rchar: 1\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 5\n";
    let usage = parse(stat, io, 100, 4096);
    assert_eq!((usage.cpu_ms, usage.threads), (Some(3000), Some(9)));
    assert_eq!((usage.virtual_bytes, usage.resident_bytes), (Some(8_192_000), Some(300 * 4096)));
    assert_eq!((usage.disk_read_bytes, usage.disk_write_bytes), (Some(4096), Some(8192)));
}

#[test]
fn missing_files_give_unknown_values() {
    assert_eq!(parse("", "", 100, 4096), ProcessUsage::default());
}

#[test]
fn the_memory_limit_is_the_lower_of_the_machine_and_the_cgroup() {
    let meminfo = "MemTotal:        2048 kB\nMemFree:  1 kB\n";
    assert_eq!(parse_memory_limit(meminfo, "max\n"), Some(2 << 20));
    assert_eq!(parse_memory_limit(meminfo, "4096\n"), Some(4096));
    assert_eq!(parse_memory_limit("", ""), None);
}
