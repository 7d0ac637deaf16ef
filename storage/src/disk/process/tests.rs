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
    let (first, second) = ("4:memory:/pod/own\n1:cpu:/other\n0::/\n", "0::/pod/own\n");
    for (cgroups, file, content, expected) in [
        (second, "pod/own/memory.max", "max\n", 2 << 20),
        (second, "pod/own/memory.max", "4096\n", 4096),
        (second, "pod/memory.max", "4096\n", 4096),
        ("0::/\n", "memory.max", "4096\n", 4096),
        (first, "memory/pod/own/memory.limit_in_bytes", "9223372036854771712\n", 2 << 20),
        (first, "memory/pod/own/memory.limit_in_bytes", "4096\n", 4096),
        (first, "memory/memory.limit_in_bytes", "4096\n", 4096),
        (first, "memory/memory.stat", "rss 1\nhierarchical_memory_limit 4096\n", 4096),
        (first, "memory/other/memory.limit_in_bytes", "4096\n", 2 << 20),
    ] {
        let read = |path: &str| match path {
            "/proc/meminfo" => "MemTotal:        2048 kB\nMemFree:  1 kB\n",
            "/proc/self/cgroup" => cgroups,
            _ if Path::new(path) == Path::new("/sys/fs/cgroup").join(file) => content,
            _ => "",
        };
        assert_eq!(lowest_memory_limit(&|path| read(path).to_owned()), Some(expected), "{file}: {content}");
    }
    assert_eq!(lowest_memory_limit(&|_| String::new()), None);
}
