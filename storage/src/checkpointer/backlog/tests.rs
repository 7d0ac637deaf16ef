use super::*;

const MIB: u64 = 1 << 20;
const BURST: u64 = 800 * MIB;

fn held(backlog: &mut Backlog, period: u32) -> Vec<&'static str> {
    backlog.check(BURST, period);
    ["import", "replay", "orders"].into_iter().filter(|topic| backlog.is_held_back(topic)).collect()
}

#[test]
fn only_the_heavy_topics_are_held_back_and_only_above_the_limit() {
    let mut backlog = Backlog::default();
    [("import", 450), ("replay", 300), ("orders", 50)]
        .iter()
        .for_each(|(it, bytes)| backlog.add(&(*it).into(), *bytes * MIB));
    assert!(held(&mut backlog, 0).is_empty());
    backlog.add(&"orders".into(), 1);
    assert_eq!(held(&mut backlog, 0), ["import", "replay"]);
}

/// The disk takes this many MiB, one at a time, and a fast writer appends whenever it may. Returns its longest wait, in MiB.
fn write_back_beside_writer(backlog: &mut Backlog, mebibytes: u64) -> u64 {
    let mut wait = 0;
    let waits = (0..mebibytes).map(|_| {
        backlog.subtract("import", MIB);
        wait += 1;
        while held(backlog, 0).is_empty() {
            backlog.add(&"import".into(), MIB);
            wait = 0;
        }
        wait
    });
    waits.max().unwrap()
}

#[test]
fn sustained_writer_is_slowed_evenly_until_its_backlog_is_small_and_the_next_burst_gets_a_large_one() {
    let mut backlog = Backlog::default();
    assert_eq!(write_back_beside_writer(&mut backlog, 6_000), 1);
    assert_eq!(backlog.total(), 101 * MIB);
    backlog.add(&"import".into(), 600 * MIB);
    assert_eq!(held(&mut backlog, 5), ["import"]);
    assert!(held(&mut backlog, 11).is_empty());
}

#[test]
fn sustained_writer_keeps_a_mebibyte_for_each_log_within_the_limit_of_a_burst() {
    for (logs, kept) in [(400, 401), (5_000, 801)] {
        let mut backlog = Backlog::default();
        backlog.set_logs(logs);
        write_back_beside_writer(&mut backlog, 6_000);
        assert_eq!(backlog.total(), kept * MIB);
    }
}
