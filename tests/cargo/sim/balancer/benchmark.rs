//! Plans a simulated cluster of 100 brokers and 200,000 partitions until it is balanced, and then for a week of daily load changes.
//! An unoptimized build uses a hundredth of the partitions.
#![allow(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

mod cluster;

use std::time::Instant;

use cluster::{Cluster, HOUR};
use jackdaw_balancer::status::BrokerStatus;

fn main() {
    let (brokers, topics) = if cfg!(debug_assertions) { (10, 20) } else { (100, 2000) };
    let mut cluster = Cluster::new(1, brokers, &[]);
    (0..topics).for_each(|topic| cluster.create(&format!("t{topic}"), 100, 3, &[]));
    cluster.pass(HOUR);
    show("unbalanced", &mut cluster);
    for (mode, hours) in [("heal", 1), ("on", 50)] {
        cluster.configure(None, &[("balancer.mode", mode), ("balancer.max.moves.per.broker", "500")]);
        show(&format!("first plan in mode {mode}"), &mut cluster);
        println!("moves in {hours} h: {}", cluster.run(hours));
    }
    println!("moves in the following week: {}", cluster.run(7 * 24));
    show("balanced", &mut cluster);
}

fn show(label: &str, cluster: &mut Cluster) {
    let began = Instant::now();
    let (status, seconds) = (cluster.plan().1, began.elapsed().as_secs_f64());
    let deviation = |of: fn(&BrokerStatus) -> Option<u64>| {
        let values: Vec<f64> = status.brokers.iter().filter_map(|it| Some(of(it)? as f64)).collect();
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        let largest = values.iter().map(|it| 100.0 * (it / mean - 1.0).abs()).reduce(f64::max);
        largest.map_or_else(|| "unknown".to_owned(), |percent| format!("{percent:.0} %"))
    };
    println!(
        "{label}: {} moves planned in {seconds:.2} s; largest deviation of bytes {}, traffic {}, replicas {}, leaders {}",
        status.planned_count,
        deviation(|it| it.bytes),
        deviation(|it| it.bytes_per_second),
        deviation(|it| Some(it.replicas as u64)),
        deviation(|it| Some(it.leaders as u64)),
    );
}
