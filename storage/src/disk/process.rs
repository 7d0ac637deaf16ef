//! The resources that this process uses, as Linux reports them in `/proc`.

use std::fs;
use std::path::Path;

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

/// The resource usage of this process. A value that the system does not report is `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProcessUsage {
    /// User and system CPU time, in milliseconds.
    pub cpu_ms: Option<u64>,
    /// The resident set, including mapped segments.
    pub resident_bytes: Option<u64>,
    /// The size of the address space.
    pub virtual_bytes: Option<u64>,
    /// The number of threads.
    pub threads: Option<u64>,
    /// Open file descriptors.
    pub open_descriptors: Option<u64>,
    /// The limit of open file descriptors.
    pub max_descriptors: Option<u64>,
    /// Bytes read from block devices; reads from the page cache do not count.
    pub disk_read_bytes: Option<u64>,
    /// Bytes written for block devices.
    pub disk_write_bytes: Option<u64>,
}

impl ProcessUsage {
    /// The usage as of now. Does not touch a disk.
    #[must_use]
    pub fn read() -> ProcessUsage {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        ProcessUsage {
            open_descriptors: open_descriptors(),
            max_descriptors: getrlimit(Resource::Nofile).current,
            ..parse(&read("/proc/self/stat"), &read("/proc/self/io"), clock_ticks_per_second(), page_size() as u64)
        }
    }

    /// The memory of the machine in bytes, or the limit of the process's cgroup (version 1 or 2) if that is lower.
    #[must_use]
    pub fn memory_limit() -> Option<u64> {
        lowest_memory_limit(&|path| fs::read_to_string(path).unwrap_or_default())
    }
}

fn lowest_memory_limit(read: &dyn Fn(&str) -> String) -> Option<u64> {
    let number = |path: &str, label: &str| {
        read(path).lines().find_map(|line| line.strip_prefix(label)?.trim_end_matches("kB").trim().parse::<u64>().ok())
    };
    let mut limits = vec![number("/proc/meminfo", "MemTotal:").map(|kib| kib * 1024)];
    for (controllers, own) in
        read("/proc/self/cgroup").lines().filter_map(|line| line.split_once(':')?.1.split_once(':'))
    {
        // The limits of ancestors apply too. Without a cgroup namespace, a container has its own cgroup mounted as the root.
        for cgroup in Path::new(own).ancestors().map(Path::display) {
            if controllers.is_empty() {
                limits.push(number(&format!("/sys/fs/cgroup{cgroup}/memory.max"), ""));
            } else if controllers.split(',').any(|controller| controller == "memory") {
                let directory = format!("/sys/fs/cgroup/memory{cgroup}");
                limits.push(number(&format!("{directory}/memory.limit_in_bytes"), ""));
                // This covers the ancestors that are not mounted.
                limits.push(number(&format!("{directory}/memory.stat"), "hierarchical_memory_limit"));
            }
        }
    }
    limits.into_iter().flatten().min()
}

fn parse(stat: &str, io: &str, ticks_per_second: u64, page_bytes: u64) -> ProcessUsage {
    // Fields are numbered as in proc(5). The second is the program's name, which may contain spaces and parentheses.
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let field = |number: usize| after_name.split_whitespace().nth(number - 3)?.parse::<u64>().ok();
    let counter = |name: &str| io.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    let ticks = field(14).zip(field(15)).map(|(user, system)| user + system);
    ProcessUsage {
        cpu_ms: ticks.and_then(|ticks| (ticks * 1000).checked_div(ticks_per_second)),
        threads: field(20),
        virtual_bytes: field(23),
        resident_bytes: field(24).map(|pages| pages * page_bytes),
        disk_read_bytes: counter("read_bytes:"),
        disk_write_bytes: counter("write_bytes:"),
        ..ProcessUsage::default()
    }
}

fn open_descriptors() -> Option<u64> {
    const DIRECTORY: &str = "/proc/self/fd";
    // Since Linux 6.2 the size of the directory is the count, which saves listing it.
    match fs::metadata(DIRECTORY).ok()?.len() {
        0 => Some(fs::read_dir(DIRECTORY).ok()?.count() as u64),
        count => Some(count),
    }
}

#[cfg(test)]
mod tests;
