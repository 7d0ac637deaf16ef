use super::*;

#[test]
fn entries_survive_the_round_trip() {
    let txn = AbortedTxn { producer_id: 7, first_offset: 1, last_offset: 9, last_stable_offset: 5 };
    let bytes = encode_txns(&[txn, txn]);
    assert_eq!(bytes.len(), 68);
    assert_eq!(decode_txns(&bytes), Some(vec![txn, txn]));
    assert_eq!(decode_txns(&bytes[1..]), None);
}
