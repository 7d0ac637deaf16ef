use super::*;

#[test]
fn entries_are_found_by_offset_and_by_position_in_memory_and_in_the_file() {
    let index = OffsetIndex::default();
    for i in 0..10_000u32 {
        index.push(IndexEntry { relative_offset: i * 10 + 9, position: i * 4096 });
    }
    let bytes = index.encode();
    assert_eq!(bytes.len(), 80_000);
    for target in [0, 8, 9, 10, 18, 19, 50_000, 99_999, 200_000] {
        let expected = if target < 9 {
            IndexEntry::default()
        } else {
            let i = ((target - 9) / 10).min(9_999);
            IndexEntry { relative_offset: i * 10 + 9, position: i * 4096 }
        };
        assert_eq!(index.floor_by_offset(target), expected, "{target}");
        assert_eq!(floor_by_offset_in(&bytes, target), expected, "{target}");
    }
    assert_eq!(index.floor_by_position(4095).position, 0);
    assert_eq!(floor_by_position_in(&bytes, 8192).position, 8192);
    let half = OffsetIndex::decode(&bytes, 5_000 * 4096);
    assert_eq!(half.len(), 5_000);
    assert_eq!(half.last(), Some(IndexEntry { relative_offset: 49_999, position: 4_999 * 4096 }));
}
