use super::*;

#[test]
fn entries_are_big_endian() {
    let entry = index_entry(&[0, 0, 0, 9, 0, 0, 16, 0]);
    assert_eq!(entry, IndexEntry { relative_offset: 9, position: 4096 });
    let entry = time_entry(&[0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 7]);
    assert_eq!(entry, TimeIndexEntry { timestamp: 256, relative_offset: 7 });
    assert_eq!(txn_entry(&[9; TXN_ENTRY_LEN]), None);
}
