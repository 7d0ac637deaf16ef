use super::*;

#[test]
fn a_group_is_behind_until_it_has_committed_the_end_of_every_partition() {
    let names = ["a-0", "a-1", "a-2"].map(str::to_owned);
    let ends = [("a-0".to_owned(), 5), ("a-1".to_owned(), 7), ("a-2".to_owned(), 0)];
    let left = |committed: &[(&str, Option<i64>)]| {
        behind(&names, &ends, &committed.iter().map(|(name, at)| ((*name).to_owned(), *at)).collect())
    };
    assert_eq!(left(&[("a-0", Some(5)), ("a-1", Some(7)), ("a-2", None)]), Vec::<String>::new());
    assert_eq!(left(&[("a-0", Some(4)), ("a-1", None)]), ["a-0 at 4 of 5", "a-1 at 0 of 7"]);
    assert_eq!(left(&[]).len(), 2, "nobody said what it has committed");
}
