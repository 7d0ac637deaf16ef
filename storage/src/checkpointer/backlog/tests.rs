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

#[test]
fn sustained_writer_gets_a_small_backlog_and_the_next_burst_a_large_one() {
    let mut backlog = Backlog::default();
    backlog.add(&"import".into(), 801 * MIB);
    assert_eq!(held(&mut backlog, 0), ["import"]);
    backlog.subtract("import", 700 * MIB);
    assert_eq!(held(&mut backlog, 3), ["import"]);
    backlog.subtract("import", MIB);
    assert!(held(&mut backlog, 3).is_empty());
    backlog.add(&"import".into(), 700 * MIB);
    assert!(held(&mut backlog, 9).is_empty());
}
