use super::*;

fn add(invalidations: &mut Invalidations, indexes: std::ops::Range<i32>) {
    indexes.for_each(|index| invalidations.add(Invalidated { topic: "t".into(), topic_id: Uuid::nil(), index }));
}

fn since(invalidations: &Invalidations, count: u64, limit: usize) -> Option<Vec<i32>> {
    Some(invalidations.since(count, limit)?.map(|it| it.index).collect())
}

#[test]
fn a_set_gets_only_the_changes_that_it_has_missed() {
    let mut invalidations = Invalidations::default();
    add(&mut invalidations, 0..3);
    assert_eq!(since(&invalidations, 1, 2), Some(vec![2, 1]));
    assert_eq!(since(&invalidations, 3, 2), Some(vec![]));
    assert_eq!(since(&invalidations, 0, 2), None);
}

#[test]
fn a_set_resolves_everything_if_its_changes_are_not_known() {
    let mut invalidations = Invalidations::default();
    add(&mut invalidations, 0..REMEMBERED as i32 + 1);
    let count = invalidations.count();
    assert_eq!(since(&invalidations, 0, usize::MAX), None);
    assert_eq!(since(&invalidations, count + 1, usize::MAX), None);
    invalidations.add_all();
    add(&mut invalidations, 7..8);
    assert_eq!(since(&invalidations, count, usize::MAX), None);
    assert_eq!(since(&invalidations, count + 1, usize::MAX), Some(vec![7]));
}
