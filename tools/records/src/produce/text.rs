//! Input as editors save it: text that begins with the byte-order mark of UTF-16 becomes UTF-8, all else stays as it
//! is.

use std::io::{self, Read};

const READ_STEP: usize = 64 << 10;

/// How two bytes make a unit of UTF-16.
type Order = fn([u8; 2]) -> u16;

#[derive(Clone, Copy)]
enum Form {
    /// Nothing was read yet.
    Unknown,
    AsItIs,
    Utf16(Order),
}

/// A reader that gives UTF-8 for UTF-16.
pub(super) struct Text<R> {
    inner: R,
    form: Form,
    /// Bytes of UTF-16 that are still to be read as characters.
    raw: Vec<u8>,
    /// What is read into before.
    chunk: Vec<u8>,
    /// Characters to hand out.
    ready: io::Cursor<Vec<u8>>,
}

impl<R: Read> Text<R> {
    pub(super) fn new(inner: R) -> Text<R> {
        Text { inner, form: Form::Unknown, raw: Vec::new(), chunk: Vec::new(), ready: io::Cursor::default() }
    }

    pub(super) fn is_utf16(&self) -> bool {
        matches!(self.form, Form::Utf16(_))
    }

    /// The first bytes decide.
    fn begin(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let mut read = self.inner.read(buf)?;
        if read == 1 && matches!(buf[0], 0xfe | 0xff) && buf.len() > 1 {
            read += self.inner.read(&mut buf[1..2])?;
        }
        let order: Order = match buf[..read] {
            [0xff, 0xfe, ..] => u16::from_le_bytes,
            [0xfe, 0xff, ..] => u16::from_be_bytes,
            _ => {
                self.form = Form::AsItIs;
                return Ok(read);
            }
        };
        self.form = Form::Utf16(order);
        self.raw.extend_from_slice(&buf[2..read]);
        self.decode(buf, order)
    }

    fn decode(&mut self, buf: &mut [u8], order: Order) -> io::Result<usize> {
        loop {
            let handed = self.ready.read(buf)?;
            if handed > 0 || buf.is_empty() {
                return Ok(handed);
            }
            let (text, used) = characters(&self.raw, order);
            self.raw.drain(..used);
            if text.is_empty() {
                // A character has four bytes at most.
                let read = if self.raw.len() < 4 { self.fill()? } else { 0 };
                if read == 0 {
                    return if self.raw.is_empty() { Ok(0) } else { Err(half_a_character()) };
                }
            }
            self.ready = io::Cursor::new(text.into_bytes());
        }
    }

    fn fill(&mut self) -> io::Result<usize> {
        self.chunk.resize(READ_STEP, 0);
        let read = self.inner.read(&mut self.chunk)?;
        self.raw.extend_from_slice(&self.chunk[..read]);
        Ok(read)
    }
}

impl<R: Read> Read for Text<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        match self.form {
            Form::Unknown => self.begin(buf),
            Form::AsItIs => self.inner.read(buf),
            Form::Utf16(order) => self.decode(buf, order),
        }
    }
}

/// The characters that these bytes begin with, and how many bytes they take. Fewer than four are left if they are sound.
fn characters(raw: &[u8], order: Order) -> (String, usize) {
    let units = raw.as_chunks::<2>().0.iter().map(|&unit| order(unit));
    let text: String = char::decode_utf16(units).map_while(Result::ok).collect();
    let used = text.chars().map(|letter| 2 * letter.len_utf16()).sum();
    (text, used)
}

fn half_a_character() -> io::Error {
    let reason = "it starts with a UTF-16 byte order mark but contains an incomplete character: save it as UTF-8";
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests;
