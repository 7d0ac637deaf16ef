use super::*;

#[test]
fn deleted_topics_stay_below_80_percent_of_use_or_1_percent_of_their_own() {
    // Of 1,000: what is used, what deleted topics take of that, and what they give up.
    for (used, taken, expected) in [(790, 700, 0), (990, 9, 0), (850, 300, 50), (960, 80, 70), (1000, 1000, 200)] {
        assert_eq!(excess(taken, Usage { total: 1000, usable: 1000 - used }), expected, "{taken} of {used}");
    }
}

#[test]
fn a_file_system_without_a_limit_evicts_nothing() {
    for total in [0, u64::MAX] {
        assert_eq!(excess(5000, Usage { total, usable: total }), 0);
    }
}

#[test]
fn small_files_take_whole_blocks() {
    assert_eq!(Footprint::of([0, 1, 4097].into_iter()), Footprint { bytes: 4 * 4096, inodes: 4 });
}
