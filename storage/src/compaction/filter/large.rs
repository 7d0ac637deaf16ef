//! Filters a compressed batch that is too large to decompress as a whole. One read checks it and decides, and a second one acts,
//! so the memory does not depend on the size or the number of its records.

use std::io::{self, Write};

use jackdaw_protocol::records::{HEADER_LEN, Header, RecordHead, RecordStream, Remains};

use super::{BatchRetention, Fate, Rules, Tally, put_header, timestamp_of};
use crate::compaction::map::KeyMap;
use crate::times::UNPACKED_MAX;

/// [`Filter::learn`](super::Filter::learn) for a large batch.
pub(super) fn learn(bytes: &[u8], base_offset: i64, from: i64, map: &mut KeyMap) -> io::Result<Option<i64>> {
    // No record of an unreadable batch may supersede another.
    let mut stream = RecordStream::new(bytes, UNPACKED_MAX)?;
    while stream.advance()?.is_some() {}
    drop(stream);
    let mut stream = RecordStream::new(bytes, UNPACKED_MAX)?;
    while let Some(record) = stream.advance()? {
        let offset = base_offset + i64::from(record.offset_delta);
        if let Some(hash) = record.key.filter(|_| offset >= from).map(|key| map.hash(key))
            && map.put_all(&[(hash, offset)]) == 0
        {
            return Ok(Some(offset));
        }
    }
    Ok(None)
}

/// A large batch, and what decides the fate of its records.
pub(super) struct LargeBatch<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) header: &'a Header<'a>,
    pub(super) rules: Rules,
    pub(super) map: &'a KeyMap,
    pub(super) is_past_horizon: bool,
}

impl LargeBatch<'_> {
    fn fate(&self, record: &RecordHead<'_>) -> Fate {
        let offset = self.header.base_offset() + i64::from(record.offset_delta);
        let is_superseded = record.key.map(|key| offset < self.map.get(self.map.hash(key)));
        self.rules.fate(offset, is_superseded, !record.has_value && self.is_past_horizon)
    }

    /// Decides the fate of each record, and reports the keys that stay.
    pub(super) fn choose(&self, on_key: &mut dyn FnMut(Option<&[u8]>)) -> io::Result<Tally> {
        let (mut stream, mut tally) = (RecordStream::new(self.bytes, UNPACKED_MAX)?, Tally::default());
        while let Some(record) = stream.advance()? {
            let fate = self.fate(&record);
            tally.add(fate, record.has_value);
            if fate == Fate::Kept {
                on_key(record.key);
            }
        }
        Ok(tally)
    }

    /// Appends the batch with the records that stay. Timestamps count from the horizon, or from the first record that stays.
    pub(super) fn replace(&self, horizon: Option<i64>, out: &mut Vec<u8>) -> Result<BatchRetention, String> {
        let codec = self.header.codec().map_err(|e| e.to_string())?;
        let (mut base_timestamp, mut max_timestamp, mut count) = (horizon, None, 0);
        let mut copy_kept = |body: &mut dyn Write| {
            let mut stream = RecordStream::new(self.bytes, UNPACKED_MAX)?;
            while let Some(record) = stream.advance()? {
                if self.fate(&record) == Fate::Kept {
                    let timestamp = timestamp_of(self.header, record.timestamp_delta);
                    stream.copy_to(timestamp.wrapping_sub(*base_timestamp.get_or_insert(timestamp)), body)?;
                    (max_timestamp, count) = (max_timestamp.max(Some(timestamp)), count + 1);
                }
            }
            Ok(())
        };
        let start = out.len();
        out.extend_from_slice(&[0; HEADER_LEN]);
        codec.compress_from(out, &mut copy_kept).map_err(|e| e.to_string())?;
        let (base_timestamp, max_timestamp) = (base_timestamp.unwrap_or(-1), max_timestamp.unwrap_or(-1));
        let remains = Remains { codec, base_timestamp, max_timestamp, has_delete_horizon: horizon.is_some(), count };
        put_header(self.header, &remains, &mut out[start..])
    }
}
