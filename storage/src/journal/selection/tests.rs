use super::Choice::{Bulk, Flush, Light, Postpone};
use super::*;

fn tail(topic: &str, kib: u32) -> Candidate<'_> {
    Candidate { topic, size: TailSize::default().followed_by(kib << 10), was_postponed: false }
}

#[test]
fn light_topic_goes_at_once_and_heavy_ones_share_the_budget() {
    let mut tails = Vec::from_iter(["import", "replay"].iter().flat_map(|topic| [30; 5].map(|kib| tail(topic, kib))));
    tails.push(tail("orders", 1));
    let of_each = [Bulk, Bulk, Postpone, Postpone, Postpone];
    assert_eq!(select(&tails, true, 120 << 10), [&of_each[..], &of_each, &[Light]].concat());
}

#[test]
fn last_tails_of_a_heavy_topic_do_not_count_as_light() {
    let rest = Candidate { was_postponed: true, ..tail("import", 1) };
    assert_eq!(select(&[rest, tail("import", 1), tail("orders", 1)], false, 1 << 20), [Bulk, Bulk, Light]);
}

#[test]
fn busy_disk_journals_only_a_few_larger_tails_of_light_topics() {
    let tails = [tail("import", 1024), tail("import", 50), tail("a", 50), tail("b", 50), tail("c", 50), tail("d", 1)];
    assert_eq!(select(&tails, true, 1 << 20), [Flush, Flush, Light, Light, Flush, Light]);
}
