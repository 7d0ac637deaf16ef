//! A walk over the records of a batch that looks at lengths only: to see whether others can read them, and what times
//! they have. Nothing is allocated but one buffer that a thread keeps; compressed records are never there as a whole.

use std::cell::Cell;
use std::ops::ControlFlow;

use super::batch::{BatchError, HEADER_LEN, Header};
use super::compression::{Codec, CompressionError};
use super::decode::DecodeError;
use super::record::{Record, RecordError};
use super::unpack::Unpacking;
use super::varint::{read_i32, read_i64};

/// A buffer that is larger than this is not kept.
const BUFFER_KEPT: usize = 256 << 10;
/// The longest varint.
const VARINT_MAX: usize = 10;

thread_local! {
    static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// What the walk tells of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordMark {
    /// Offset less the batch's base offset.
    pub offset_delta: i32,
    /// In ms since 1970; the batch's if that is of type log-append time; -1 if the record has none.
    pub timestamp: i64,
    /// Whether its key is not null.
    pub has_key: bool,
    /// Its uncompressed size in bytes, without the length that precedes it.
    pub size: usize,
}

/// Shows `visit` the records of a whole batch in their order, until it breaks with a value or the batch ends. Compressed
/// records may unpack to `cap` bytes.
///
/// # Errors
/// The records are not what the header says, or not what every client can read. Known only if the walk comes so far.
pub fn visit_records<B>(
    batch: &[u8],
    cap: usize,
    visit: impl FnMut(RecordMark) -> ControlFlow<B>,
) -> Result<Option<B>, DecodeError> {
    let header = Header::parse(batch)?;
    let body = batch
        .get(HEADER_LEN..header.size_in_bytes())
        .ok_or(BatchError::BadLength { claimed: header.size_in_bytes() as i64, have: batch.len() })?;
    match header.codec()? {
        Codec::None => {
            let mut rest = body;
            walk(&header, || if rest.is_empty() { Ok(None) } else { Ok(Some(Cursor::take(&mut rest)?)) }, visit)
        }
        codec => {
            let mut buffer = BUFFER.take();
            let unpacking = Unpacking::new(codec, body, cap);
            let found = unpacking.map_err(DecodeError::from).and_then(|unpacking| {
                let mut records = Unpacked { unpacking, buffer: &mut buffer, at: 0, end: 0 };
                walk(&header, || records.next(), visit)
            });
            if buffer.len() <= BUFFER_KEPT {
                BUFFER.set(buffer);
            }
            found
        }
    }
}

/// The largest timestamp of a batch's records, -1 if none has one. Fails as [`visit_records`].
pub fn largest_timestamp(batch: &[u8], cap: usize) -> Result<i64, DecodeError> {
    let mut largest = -1;
    visit_records(batch, cap, |record| {
        largest = largest.max(record.timestamp);
        ControlFlow::<()>::Continue(())
    })?;
    Ok(largest)
}

/// A record as it tells of itself: less the offset and the time of its batch.
struct Cursor {
    offset_delta: i32,
    timestamp_delta: i64,
    has_key: bool,
    size: usize,
}

impl Cursor {
    /// Takes one record of any shape off the front.
    fn read(rest: &mut &[u8]) -> Result<Cursor, RecordError> {
        let mut length = *rest;
        let Record { offset_delta, timestamp_delta, key, .. } = Record::read(rest)?;
        let size = read_i32(&mut length).unwrap_or_default().unsigned_abs() as usize;
        Ok(Cursor { offset_delta, timestamp_delta, has_key: key.is_some(), size })
    }

    /// Takes one record off the front.
    #[inline]
    fn take(rest: &mut &[u8]) -> Result<Cursor, RecordError> {
        match Cursor::take_ordinary(rest) {
            Some(place) => Ok(place),
            None => Cursor::read(rest),
        }
    }

    /// The same of a record with short numbers and no headers, in a fraction of the time: nearly all are such. Nothing is taken where
    /// it is not one.
    #[inline]
    fn take_ordinary(rest: &mut &[u8]) -> Option<Cursor> {
        let (bytes, mut at) = (*rest, 0);
        let length = short_number(bytes, &mut at)?;
        let size = usize::try_from(length).ok()?;
        let end = at + size;
        let record = bytes.get(..end)?;
        at += 1; // attributes
        let timestamp_delta = short_number(record, &mut at)?;
        let offset_delta = short_number(record, &mut at)?;
        let key = short_number(record, &mut at)?;
        at += usize::try_from(key + 1).ok()?.saturating_sub(1);
        let value = short_number(record, &mut at)?;
        at += usize::try_from(value + 1).ok()?.saturating_sub(1);
        if record.get(at..)? != [0] {
            return None;
        }
        *rest = &bytes[end..];
        Some(Cursor { offset_delta, timestamp_delta: timestamp_delta.into(), has_key: key >= 0, size })
    }
}

/// A varint of three bytes at most.
#[inline]
pub(super) fn short_number(bytes: &[u8], at: &mut usize) -> Option<i32> {
    let mut raw = 0;
    for shift in [0, 7, 14] {
        let byte = *bytes.get(*at)?;
        *at += 1;
        raw |= u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some((raw >> 1) as i32 ^ -((raw & 1) as i32));
        }
    }
    None
}

/// Why there is no next record.
enum Stop {
    Record(RecordError),
    Unpack(CompressionError),
}

impl From<RecordError> for Stop {
    fn from(error: RecordError) -> Stop {
        Stop::Record(error)
    }
}

impl From<CompressionError> for Stop {
    fn from(error: CompressionError) -> Stop {
        Stop::Unpack(error)
    }
}

#[inline]
fn walk<B>(
    header: &Header<'_>,
    mut next: impl FnMut() -> Result<Option<Cursor>, Stop>,
    mut visit: impl FnMut(RecordMark) -> ControlFlow<B>,
) -> Result<Option<B>, DecodeError> {
    let claimed = usize::try_from(header.record_count()).unwrap_or(0);
    let (base, append_time) = (header.base_timestamp(), header.is_log_append_time().then(|| header.max_timestamp()));
    let mut found = 0;
    loop {
        match next() {
            Ok(Some(Cursor { offset_delta, timestamp_delta, has_key, size })) if found < claimed => {
                let timestamp = append_time.unwrap_or(base.wrapping_add(timestamp_delta));
                if let ControlFlow::Break(value) = visit(RecordMark { offset_delta, timestamp, has_key, size }) {
                    return Ok(Some(value));
                }
                found += 1;
            }
            Ok(None) if found == claimed => return Ok(None),
            Ok(more) => return Err(DecodeError::Count { claimed, found: found + usize::from(more.is_some()) }),
            Err(Stop::Record(error)) => return Err(DecodeError::Record { index: found, error }),
            Err(Stop::Unpack(error)) => return Err(error.into()),
        }
    }
}

/// Records that come piece by piece.
struct Unpacked<'a, 'b> {
    unpacking: Unpacking<'a>,
    buffer: &'b mut Vec<u8>,
    /// What is not looked at yet of the piece in the buffer.
    at: usize,
    end: usize,
}

impl Unpacked<'_, '_> {
    #[inline]
    fn next(&mut self) -> Result<Option<Cursor>, Stop> {
        if self.at == self.end && !self.fill()? {
            return Ok(None);
        }
        let piece = &self.buffer[self.at..self.end];
        let mut rest = piece;
        if let Some(place) = Cursor::take_ordinary(&mut rest) {
            self.at = self.end - rest.len();
            return Ok(Some(place));
        }
        let is_whole = read_i32(&mut rest).is_some_and(|len| usize::try_from(len).is_ok_and(|len| len <= rest.len()));
        if !is_whole {
            return self.next_in_parts().map(Some);
        }
        let mut rest = piece;
        let cursor = Cursor::read(&mut rest)?;
        self.at = self.end - rest.len();
        Ok(Some(cursor))
    }

    /// The next piece; `false` if there is none.
    fn fill(&mut self) -> Result<bool, Stop> {
        (self.at, self.end) = (0, 0);
        self.end = self.unpacking.next(self.buffer)?;
        Ok(self.end > 0)
    }

    /// A record that does not end in this piece, or says so.
    #[cold]
    fn next_in_parts(&mut self) -> Result<Cursor, Stop> {
        let mut left = usize::MAX;
        let length = self.number(&mut left)?;
        left = usize::try_from(length).map_err(|_| RecordError::BadLength(length))?;
        let size = left;
        self.skip(1, &mut left)?; // attributes
        let timestamp_delta = self.varint(&mut left, read_i64)?;
        let offset_delta = self.number(&mut left)?;
        let has_key = self.skip_sized(&mut left)?;
        self.skip_sized(&mut left)?;
        let headers = self.number(&mut left)?;
        if headers < 0 || headers as usize > left / 2 {
            return Err(RecordError::BadHeaderCount { claimed: headers, left }.into());
        }
        for _ in 0..headers {
            if !self.skip_sized(&mut left)? {
                return Err(RecordError::BadLength(-1).into());
            }
            self.skip_sized(&mut left)?;
        }
        if left > 0 {
            return Err(RecordError::TrailingBytes(left).into());
        }
        Ok(Cursor { offset_delta, timestamp_delta, has_key, size })
    }

    fn number(&mut self, left: &mut usize) -> Result<i32, Stop> {
        self.varint(left, read_i32)
    }

    fn varint<T>(&mut self, left: &mut usize, read: impl Fn(&mut &[u8]) -> Option<T>) -> Result<T, Stop> {
        let (mut bytes, mut len) = ([0; VARINT_MAX], 0);
        while len < VARINT_MAX {
            if *left == 0 || (self.at == self.end && !self.fill()?) {
                break;
            }
            bytes[len] = self.buffer[self.at];
            (self.at, *left, len) = (self.at + 1, *left - 1, len + 1);
            if bytes[len - 1] < 0x80 {
                break;
            }
        }
        read(&mut &bytes[..len]).ok_or(Stop::Record(RecordError::BadVarint))
    }

    /// A length, and so many bytes; `false` for null.
    fn skip_sized(&mut self, left: &mut usize) -> Result<bool, Stop> {
        match self.number(left)? {
            -1 => Ok(false),
            length => self.skip(length, left).map(|()| true),
        }
    }

    fn skip(&mut self, length: i32, left: &mut usize) -> Result<(), Stop> {
        let mut bytes = usize::try_from(length).map_err(|_| RecordError::BadLength(length))?;
        let overrun = RecordError::Overrun { claimed: length, left: *left };
        *left = left.checked_sub(bytes).ok_or(overrun)?;
        while bytes > self.end - self.at {
            bytes -= self.end - self.at;
            if !self.fill()? {
                return Err(overrun.into());
            }
        }
        self.at += bytes;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
