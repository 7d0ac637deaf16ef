//! Reads and rewrites the records of a compressed batch in the memory of one key, however large the batch or a value is.

use std::io::{self, BufRead, BufWriter, Read, Write};
use std::ops::Range;

use flate2::write::GzEncoder;

use super::batch::{HEADER_LEN, Header};
use super::compression::{Codec, GZIP_LEVEL, XERIAL_BLOCK, XERIAL_HEADER, ZSTD_LEVEL, write_lz4_frame};
use super::decode::DecodeError;
use super::record::RecordError;
use super::unpack::Unpacking;
use super::varint::{len_i64, read_i32, read_i64, write_i32, write_i64};

/// The longest key that is read.
const KEY_MAX: usize = 8 << 20;
/// The longest varint.
const VARINT_MAX: usize = 10;

/// The fields of a record that precede its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordHead<'a> {
    /// The offset, less the batch's base offset.
    pub offset_delta: i32,
    /// The timestamp, less the batch's base timestamp, in ms.
    pub timestamp_delta: i64,
    /// The key, unless it is null.
    pub key: Option<&'a [u8]>,
    /// Whether the value is not null.
    pub has_value: bool,
}

/// The records of a compressed batch, in their order. It must not be used after an error.
pub struct RecordStream<'a> {
    /// Limited to the unread bytes of the current record.
    input: io::Take<Pieces<'a>>,
    /// The bytes of the current record that were read.
    head: Vec<u8>,
    /// The position of its attributes in `head`, and that of its offset delta.
    attributes_at: usize,
    offset_at: usize,
    last_offset_delta: i32,
    previous_offset_delta: i32,
    claimed: usize,
    found: usize,
}

impl<'a> RecordStream<'a> {
    /// Begins to read a whole compressed batch, whose records may decompress to `cap` bytes.
    ///
    /// # Errors
    /// The header of the batch or of its codec is invalid.
    pub fn new(batch: &'a [u8], cap: usize) -> io::Result<RecordStream<'a>> {
        let header = Header::parse(batch).map_err(io::Error::other)?;
        let body = batch.get(HEADER_LEN..header.size_in_bytes()).ok_or(io::ErrorKind::UnexpectedEof)?;
        let codec = header.codec().map_err(io::Error::other)?;
        let unpacking = Unpacking::new(codec, body, cap).map_err(io::Error::other)?;
        Ok(RecordStream {
            input: Pieces { unpacking, buffer: Vec::new(), unread: 0..0 }.take(0),
            head: Vec::new(),
            attributes_at: 0,
            offset_at: 0,
            last_offset_delta: header.last_offset_delta(),
            previous_offset_delta: -1,
            claimed: usize::try_from(header.record_count()).unwrap_or(0),
            found: 0,
        })
    }

    /// Moves to the next record; `None` at the end of the batch.
    ///
    /// # Errors
    /// The records do not decompress, are malformed or do not match the header, or a key exceeds 8 MiB.
    pub fn advance(&mut self) -> io::Result<Option<RecordHead<'_>>> {
        self.copy_rest(&mut io::sink())?;
        self.input.set_limit(VARINT_MAX as u64);
        let (claimed, has_more) = (self.claimed, !self.input.fill_buf()?.is_empty());
        if has_more != (self.found < claimed) {
            return Err(io::Error::other(DecodeError::Count { claimed, found: self.found + usize::from(has_more) }));
        }
        if !has_more {
            self.input.set_limit(0);
            return Ok(None);
        }
        self.found += 1;
        self.head.clear();
        let length = self.length()?.ok_or_else(|| io::Error::other(RecordError::BadLength(-1)))?;
        self.input.set_limit(length as u64);
        self.attributes_at = self.head.len();
        self.read_into_head(1)?;
        let timestamp_delta = self.varint(read_i64)?;
        self.offset_at = self.head.len();
        let (offset_delta, previous) = (self.varint(read_i32)?, self.previous_offset_delta);
        if offset_delta <= previous || offset_delta > self.last_offset_delta {
            return Err(io::Error::other(format!("a record with offset delta {offset_delta} follows {previous}")));
        }
        self.previous_offset_delta = offset_delta;
        let key = self.length()?.map(|len| self.read_into_head(len)).transpose()?;
        let has_value = self.length()?.is_some();
        Ok(Some(RecordHead { offset_delta, timestamp_delta, key: key.map(|key| &self.head[key]), has_value }))
    }

    /// Writes the current record, once, with another timestamp delta.
    ///
    /// # Errors
    /// The record is truncated or does not decompress, or `out` fails.
    pub fn copy_to(&mut self, timestamp_delta: i64, out: &mut dyn Write) -> io::Result<()> {
        let fields = &self.head[self.offset_at..];
        let length = (1 + len_i64(timestamp_delta) + fields.len()) as u64 + self.input.limit();
        let mut start = Vec::with_capacity(2 * VARINT_MAX);
        write_i32(&mut start, i32::try_from(length).map_err(io::Error::other)?);
        start.extend(self.head.get(self.attributes_at));
        write_i64(&mut start, timestamp_delta);
        out.write_all(&start)?;
        out.write_all(fields)?;
        self.copy_rest(out)
    }

    fn copy_rest(&mut self, out: &mut dyn Write) -> io::Result<()> {
        while self.input.limit() > 0 {
            let piece = self.input.fill_buf()?;
            let len = piece.len();
            if len == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            out.write_all(piece)?;
            self.input.consume(len);
        }
        Ok(())
    }

    /// Appends `len` bytes to `head`, which grows only as they arrive, and returns their place.
    fn read_into_head(&mut self, len: usize) -> io::Result<Range<usize>> {
        if len > KEY_MAX {
            return Err(io::Error::other(format!("a key of {len} bytes exceeds the limit of {KEY_MAX}")));
        }
        let place = self.head.len()..self.head.len() + len;
        while self.head.len() < place.end {
            let piece = self.input.fill_buf()?;
            let taken = piece.len().min(place.end - self.head.len());
            if taken == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.head.extend_from_slice(&piece[..taken]);
            self.input.consume(taken);
        }
        Ok(place)
    }

    fn varint<T>(&mut self, read: fn(&mut &[u8]) -> Option<T>) -> io::Result<T> {
        let start = self.head.len();
        for _ in 0..VARINT_MAX {
            let at = self.read_into_head(1)?.start;
            if self.head[at] < 0x80 {
                break;
            }
        }
        read(&mut &self.head[start..]).ok_or_else(|| io::Error::other(RecordError::BadVarint))
    }

    /// A length; `None` for null.
    fn length(&mut self) -> io::Result<Option<usize>> {
        match self.varint(read_i32)? {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| io::Error::other(RecordError::BadLength(length))),
        }
    }
}

/// The decompressed bytes.
struct Pieces<'a> {
    unpacking: Unpacking<'a>,
    buffer: Vec<u8>,
    unread: Range<usize>,
}

impl BufRead for Pieces<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.unread.is_empty() {
            self.unread = 0..self.unpacking.next(&mut self.buffer).map_err(io::Error::other)?;
        }
        Ok(&self.buffer[self.unread.clone()])
    }

    fn consume(&mut self, len: usize) {
        self.unread.start += len;
    }
}

impl Read for Pieces<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let len = self.fill_buf()?.read(out)?;
        self.consume(len);
        Ok(len)
    }
}

impl Codec {
    /// Appends what `fill` writes to `out`, compressed at the default level. It never holds all of the uncompressed bytes.
    ///
    /// # Errors
    /// `fill` or the codec fails.
    pub fn compress_from(
        self,
        out: &mut Vec<u8>,
        fill: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut in_blocks = |encoder: &mut dyn Write| {
            let mut buffered = BufWriter::with_capacity(XERIAL_BLOCK, encoder);
            fill(&mut buffered)?;
            buffered.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
        };
        match self {
            Codec::None => in_blocks(out),
            Codec::Gzip => {
                let mut encoder = GzEncoder::new(out, flate2::Compression::new(GZIP_LEVEL));
                in_blocks(&mut encoder)?;
                encoder.finish().map(drop)
            }
            Codec::Snappy => {
                out.extend_from_slice(&XERIAL_HEADER);
                in_blocks(&mut SnappyWriter { encoder: snap::raw::Encoder::new(), out })
            }
            Codec::Lz4 => write_lz4_frame(out, in_blocks),
            Codec::Zstd => {
                let mut encoder = zstd::stream::write::Encoder::new(out, ZSTD_LEVEL)?;
                in_blocks(&mut encoder)?;
                encoder.finish().map(drop)
            }
        }
    }
}

/// Turns each write into one block of the xerial framing.
struct SnappyWriter<'a> {
    encoder: snap::raw::Encoder,
    out: &'a mut Vec<u8>,
}

impl Write for SnappyWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let block = &bytes[..bytes.len().min(XERIAL_BLOCK)];
        let packed = self.encoder.compress_vec(block)?;
        self.out.extend_from_slice(&(packed.len() as u32).to_be_bytes());
        self.out.extend_from_slice(&packed);
        Ok(block.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
