use std::time::Duration;

use super::*;

fn empty(taken: Instant) -> Sample {
    Sample { time_ms: 0, nodes: BTreeMap::new(), unknown: Vec::new(), taken, ends: BTreeMap::new() }
}

/// A sample of broker 1, with as many requests as messages.
fn of_broker(uptime_ms: u64, count: u64) -> Sample {
    let traffic = Counters { messages_in: count, bytes_in: count * 100, bytes_out: 0 };
    let api = ApiCounters { requests: count, errors: 0, latency_sum_us: count * 2000, latency_buckets: vec![0, count] };
    let stats = NodeStats {
        uptime_ms,
        traffic,
        topics: BTreeMap::from([("busy".to_owned(), traffic)]),
        latency_bounds_us: vec![1000, 4000],
        apis: BTreeMap::from([("Produce".to_owned(), api)]),
        ..NodeStats::default()
    };
    Sample { nodes: BTreeMap::from([(1, stats)]), ..empty(Instant::now()) }
}

#[test]
fn rates_follow_the_uptime_of_the_broker() {
    let rates = between(&of_broker(1000, 10), &of_broker(3000, 50));
    let expected = Traffic { messages_in: Some(20.0), bytes_in: Some(2000.0), bytes_out: Some(0.0) };
    assert_eq!([rates.total, rates.topic("busy"), rates.topic("idle")], [expected, expected, Traffic::IDLE]);
    let produce = &rates.nodes[&1].apis["Produce"];
    assert_eq!((produce.requests, produce.mean_ms, produce.p99_ms), (20.0, 2.0, Some(4.0)));
}

#[test]
fn the_rates_of_a_restarted_broker_are_unknown() {
    let rates = between(&of_broker(9000, 500), &of_broker(1000, 10));
    assert_eq!([rates.total, rates.topic("busy")], [Traffic::default(); 2]);
    assert_eq!(rates.unknown.len(), 1);
}

#[test]
fn end_offsets_give_message_rates_and_no_byte_rates() {
    let start = Instant::now();
    let at = |seconds, end| Sample {
        ends: BTreeMap::from([(("t".to_owned(), 0), (2, end))]),
        ..empty(start + Duration::from_secs(seconds))
    };
    let rates = between(&at(0, 100), &at(2, 160));
    let expected = Traffic { messages_in: Some(30.0), ..Traffic::default() };
    assert_eq!([rates.total, rates.topic("t"), rates.nodes[&2].traffic], [expected; 3]);
    assert_eq!(between(&at(0, 100), &at(2, 5)).topic("t"), Traffic::default());
}
