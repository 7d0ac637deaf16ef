use super::*;

fn epochs(entries: &[(i32, i64)]) -> Epochs {
    Epochs::from_entries(entries.iter().map(|&(epoch, start_offset)| Epoch { epoch, start_offset }))
}

#[test]
fn an_election_without_appends_leaves_no_entry_behind() {
    let mut e = epochs(&[(1, 0), (2, 10), (3, 10)]);
    assert_eq!(e, epochs(&[(1, 0), (3, 10)]));
    assert!(!e.assign(3, 20));
    assert!(!e.assign(2, 20));
}

#[test]
fn end_offsets_follow_kip_279() {
    let e = epochs(&[(2, 5), (4, 20), (7, 30)]);
    assert_eq!(e.end_offset(7, 44), Some((7, 44)));
    assert_eq!(e.end_offset(5, 44), Some((4, 30)));
    assert_eq!(e.end_offset(2, 44), Some((2, 20)));
    assert_eq!(e.end_offset(0, 44), Some((0, 5)));
    assert_eq!(e.end_offset(8, 44), None);
    assert_eq!(e.end_offset(-1, 44), None);
    assert_eq!(Epochs::default().end_offset(0, 0), None);
}

#[test]
fn both_ends_can_be_cut() {
    let mut e = epochs(&[(1, 0), (2, 10), (3, 20)]);
    assert!(e.truncate_start(15));
    assert_eq!(e, epochs(&[(2, 15), (3, 20)]));
    assert!(!e.truncate_start(15));
    assert!(e.truncate_end(20));
    assert_eq!(e.entries().len(), 1);
    assert_eq!((e.at(14), e.at(15), e.at(99)), (None, Some(2), Some(2)));
}
