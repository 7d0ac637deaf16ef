//! `.txnindex`: the aborted transactions whose marker lies in a segment. An entry is 34 bytes, big-endian: i16 version
//! 0, i64 producer id, i64 first offset, i64 last offset (the marker's), i64 last stable offset after it.

/// A transaction that was aborted, as Fetch reports it to a reader of committed records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTxn {
    /// Its producer.
    pub producer_id: i64,
    /// Offset of its first record.
    pub first_offset: i64,
    /// Offset of its abort marker.
    pub last_offset: i64,
    /// The last stable offset once it had ended.
    pub last_stable_offset: i64,
}

/// The size of an entry in the file.
pub(crate) const TXN_LEN: usize = 34;

pub(crate) fn encode_txns(txns: &[AbortedTxn]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(txns.len() * TXN_LEN);
    for txn in txns {
        bytes.extend_from_slice(&0i16.to_be_bytes());
        for field in [txn.producer_id, txn.first_offset, txn.last_offset, txn.last_stable_offset] {
            bytes.extend_from_slice(&field.to_be_bytes());
        }
    }
    bytes
}

/// `None` where the file is not of whole entries of version 0.
pub(crate) fn decode_txns(bytes: &[u8]) -> Option<Vec<AbortedTxn>> {
    let (raw, rest) = bytes.as_chunks::<TXN_LEN>();
    if !rest.is_empty() {
        return None;
    }
    raw.iter()
        .map(|entry| {
            let (version, fields) = entry.split_first_chunk::<2>()?;
            let (fields, _) = fields.as_chunks::<8>();
            let field = |i: usize| fields.get(i).map(|f| i64::from_be_bytes(*f));
            (i16::from_be_bytes(*version) == 0).then_some(())?;
            Some(AbortedTxn {
                producer_id: field(0)?,
                first_offset: field(1)?,
                last_offset: field(2)?,
                last_stable_offset: field(3)?,
            })
        })
        .collect()
}

/// What the file of a segment of these offsets tells; `None` if it cannot be that. There is no file where it would be empty.
pub(crate) fn txns_between(bytes: &[u8], base: i64, end: i64) -> Option<Vec<AbortedTxn>> {
    let txns = decode_txns(bytes)?;
    let markers = txns.iter().map(|txn| txn.last_offset);
    let is_possible = !txns.is_empty()
        && markers.clone().is_sorted_by(|a, b| a < b)
        && markers.zip(&txns).all(|(marker, txn)| (base..end).contains(&marker) && txn.first_offset < marker);
    is_possible.then_some(txns)
}

/// Adds to `found` the transactions that overlap `from..to`; `txns` are in the order of their markers. Returns whether all
/// transactions that began below `to` have ended within `txns`, so that later entries cannot overlap.
pub(crate) fn collect_txns(txns: &[AbortedTxn], from: i64, to: i64, found: &mut Vec<AbortedTxn>) -> bool {
    for txn in &txns[txns.partition_point(|txn| txn.last_offset < from)..] {
        if txn.first_offset < to {
            found.push(*txn);
        }
        if txn.last_stable_offset >= to {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests;
