use jackdaw_client::text;

use super::*;

/// A broker that has led topics with three replicas in three racks for 1,000 seconds, at these rates in MB/s.
fn broker(topics: &[(&str, f64)]) -> StoreReport {
    let topic = |&(name, rate): &(&str, f64)| {
        let bytes = (rate * 1e9) as i64;
        TopicReport::default().with_name(text(name)).with_bytes_in(bytes).with_avoidable_bytes(2 * bytes)
    };
    let report = StoreReport::default().with_uptime_ms(1_000_000).with_upload_interval_ms(250);
    report.with_topics(topics.iter().map(topic).collect())
}

fn dollars(reports: &[&StoreReport]) -> String {
    let gains = gains(reports, reports.len().div_ceil(3));
    gains.iter().map(|(name, dollars)| format!("{name} {dollars:.0}")).collect::<Vec<_>>().join(", ")
}

#[test]
fn the_gain_is_the_replication_less_the_requests() {
    assert_eq!(dollars(&[&broker(&[("t", 10.0 / 3.0)]); 3]), "t 856");
    // Objects are full before their interval ends.
    assert_eq!(dollars(&[&broker(&[("t", 1000.0 / 12.0)]); 12]), "t 99663");
}

#[test]
fn a_broker_loses_below_600_kb_a_second() {
    assert_eq!(dollars(&[&broker(&[("t", 0.55)])]), "");
    assert_eq!(dollars(&[&broker(&[("t", 0.6)])]), "t 2");
    assert_eq!(dollars(&[&broker(&[("t", 0.6)]).with_upload_interval_ms(100)]), "");
}

#[test]
fn only_the_topics_of_one_broker_share_its_requests() {
    assert_eq!(dollars(&[&broker(&[("a", 0.4), ("b", 0.5)]), &broker(&[("c", 0.5)])]), "b 18, a 15");
    assert_eq!(dollars(&[&broker(&[("a", 0.1)]).with_uploaded_objects(4000)]), "a 10");
    // Without b, which loses on its other broker, a pays for the objects alone.
    assert_eq!(dollars(&[&broker(&[("a", 0.4), ("b", 0.5)]), &broker(&[("b", 0.01)])]), "");
}

#[test]
fn neither_a_tiny_topic_nor_a_burst_after_startup_is_advised() {
    assert_eq!(dollars(&[&broker(&[("large", 1.0), ("tiny", 0.001)])]), "large 44");
    assert_eq!(dollars(&[&broker(&[("burst", 0.005)]).with_uptime_ms(2000)]), "");
}
