//! The metrics of the process, which are also served during startup.

use jackdaw_broker_core::version::{RELEASE, commit};
use jackdaw_storage::ProcessUsage;

use crate::metrics::scrape::{Labels, Scrape};

/// `started_ms` is the wall clock at startup.
pub(crate) fn collect(scrape: &mut Scrape, started_ms: i64) {
    let version = Labels::new(&[("version", &RELEASE), ("commit", &commit().unwrap_or_default())]);
    scrape.gauges("jackdaw_build_info", "The version and commit of this node; always 1").add(&version, 1);
    scrape.gauge("process_start_time_seconds", "Start time of the process, since 1970", started_ms as f64 / 1000.0);
    let usage = ProcessUsage::read();
    scrape.counter("process_cpu_seconds_total", "User and system CPU time", usage.cpu_ms.map(|ms| ms as f64 / 1000.0));
    for (name, help, value) in [
        ("process_resident_memory_bytes", "Resident memory, including mapped segments", usage.resident_bytes),
        ("process_virtual_memory_bytes", "Size of the address space", usage.virtual_bytes),
        ("process_threads", "Threads of the process", usage.threads),
        ("process_open_fds", "Open file descriptors", usage.open_descriptors),
        ("process_max_fds", "Limit of open file descriptors", usage.max_descriptors),
        ("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes read from disks", usage.disk_read_bytes),
        ("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes written to disks", usage.disk_write_bytes),
    ] {
        scrape.gauge(name, help, value);
    }
}
