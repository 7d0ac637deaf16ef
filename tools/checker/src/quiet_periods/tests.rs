use super::*;

#[test]
fn only_time_without_a_fault_is_calm() {
    let mut calm = Calm::default();
    for (fault, healed, whole) in [(100, 150, 200), (300, 320, 400)] {
        calm.end(fault);
        calm.end(healed);
        calm.begin(whole);
    }
    let between = |from, to| calm.between(from, to);
    assert_eq!([between(0, 100), between(50, 250), between(120, 180), between(0, 1000)], [100, 100, 0, 800]);
}

#[test]
fn where_nobody_says_when_all_was_whole_all_time_counts() {
    let mut calm = Calm::default();
    calm.end(100);
    assert_eq!(calm.between(50, 300), 250);
}
