use super::*;

#[test]
fn only_rising_timestamps_become_entries() {
    let mut index = TimeIndex::default();
    for (timestamp, offset) in [(-1, 0), (50, 1), (40, 2), (60, 3), (60, 4)] {
        index.observe(timestamp, offset);
        index.mark();
    }
    assert_eq!(index.largest(), Some(TimeEntry { timestamp: 60, relative_offset: 3 }));
    let bytes = index.encode();
    assert_eq!(bytes, [0, 0, 0, 0, 0, 0, 0, 50, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 60, 0, 0, 0, 3]);
    let back = TimeIndex::decode(&bytes).unwrap();
    let floor = |timestamp| back.floor_entry(timestamp).map(|entry| entry.relative_offset);
    assert_eq!((floor(50), floor(51), floor(61)), (None, Some(1), Some(3)));
    assert!(TimeIndex::decode(&bytes[..23]).is_none());
    assert!(TimeIndex::decode(&[bytes.clone(), bytes].concat()).is_none());
}

#[test]
fn an_index_goes_on_where_another_knew_less_of_the_beginning() {
    let index_of = |batches: &[(i64, u32)]| {
        let mut index = TimeIndex::default();
        for (timestamp, offset) in batches {
            index.observe(*timestamp, *offset);
            index.mark();
        }
        index
    };
    let mut less = index_of(&[(10, 0), (20, 2), (30, 3), (60, 4)]);
    less.observe(70, 5);
    assert!(less.passes_over(50, 1) && less.passes_over(80, 5));
    assert!(!less.passes_over(20, 1) && !less.passes_over(50, 3) && !less.passes_over(-1, 0));
    let mut index = index_of(&[(10, 0), (50, 1)]);
    index.go_on_with(&less, 3);
    assert_eq!(index.encode(), index_of(&[(10, 0), (50, 1), (60, 4)]).encode());
    assert_eq!(index.largest(), Some(TimeEntry { timestamp: 70, relative_offset: 5 }));
}
