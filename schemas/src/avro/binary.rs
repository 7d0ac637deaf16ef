//! The elements of Avro's binary encoding. Nothing is allocated for a length or a count that a payload claims.

use super::fault::{Result, fault};

/// How far the items of a block may outnumber the remaining bytes. Only nulls and empty records or fixeds have no bytes.
const MAX_EMPTY_ITEMS: u64 = 1 << 16;

/// The unread part of a payload.
pub(super) struct Input<'a>(pub(super) &'a [u8]);

impl<'a> Input<'a> {
    #[inline(always)]
    pub(super) fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        let remaining = self.0.len();
        let (taken, rest) = self
            .0
            .split_at_checked(length)
            .ok_or_else(move || fault!("the payload ends after {remaining} of the value's {length} bytes"))?;
        self.0 = rest;
        Ok(taken)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("N bytes were taken"))
    }

    #[inline]
    pub(super) fn boolean(&mut self) -> Result<bool> {
        match self.take(1)?[0] {
            byte @ 2.. => Err(fault!("a boolean is 0 or 1, not {byte}")),
            byte => Ok(byte == 1),
        }
    }

    /// A zigzag varint of a type with that many bits.
    #[inline(always)]
    pub(super) fn integer(&mut self, bits: u32) -> Result<i64> {
        let (mut zigzag, mut shift) = (0, 0);
        while let [byte, rest @ ..] = self.0 {
            self.0 = rest;
            if shift + 7 > bits && byte >> (bits - shift) != 0 {
                return Err(fault!("the integer has more than {bits} bits"));
            }
            zigzag |= u64::from(byte & 0x7f) << shift;
            if *byte < 0x80 {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
            shift += 7;
        }
        Err(fault!("the payload ends before the value is complete"))
    }

    #[inline]
    pub(super) fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.integer(i64::BITS)?;
        self.take(usize::try_from(length).map_err(|_| fault!("the length {length} is negative"))?)
    }

    #[inline]
    pub(super) fn string(&mut self) -> Result<&'a str> {
        str::from_utf8(self.bytes()?).map_err(|it| fault!("the string is not UTF-8 at byte {}", it.valid_up_to()))
    }

    /// The index of one of `count` symbols or branches.
    #[inline]
    pub(super) fn index(&mut self, count: usize, what: &str) -> Result<usize> {
        let index = self.integer(i32::BITS)?;
        let valid = usize::try_from(index).ok().filter(|it| *it < count);
        valid.ok_or_else(|| fault!("the index {index} is out of range for {count} {what}"))
    }

    pub(super) fn finish(&self) -> Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(fault!("the payload has {} bytes after the value", self.0.len())) }
    }
}

/// A position in the blocks of an array or a map.
#[derive(Default)]
pub(super) struct Items {
    index: usize,
    left_in_block: u64,
    /// The bytes of input that must remain after a block that states its size. Readers rely on it to skip the block.
    after_block: Option<usize>,
}

impl Items {
    /// The index of the item that `input` continues with.
    #[inline]
    pub(super) fn next(&mut self, input: &mut Input<'_>) -> Result<Option<usize>> {
        if self.left_in_block == 0 && !self.next_block(input)? {
            return Ok(None);
        }
        self.left_in_block -= 1;
        self.index += 1;
        Ok(Some(self.index - 1))
    }

    fn next_block(&mut self, input: &mut Input<'_>) -> Result<bool> {
        if self.after_block.take().is_some_and(|it| it != input.0.len()) {
            return Err(fault!("the items of a block do not have the size that it states"));
        }
        let count = input.integer(i64::BITS)?;
        if count < 0 {
            let size = input.integer(i64::BITS)?;
            let after = usize::try_from(size).ok().and_then(|it| input.0.len().checked_sub(it));
            self.after_block =
                Some(after.ok_or_else(|| fault!("a block claims {size} bytes, and {} remain", input.0.len()))?);
        }
        self.left_in_block = count.unsigned_abs();
        if self.left_in_block > input.0.len() as u64 + MAX_EMPTY_ITEMS {
            return Err(fault!("a block claims {} items, and {} bytes remain", self.left_in_block, input.0.len()));
        }
        Ok(count != 0)
    }
}

pub(super) fn write_integer(out: &mut Vec<u8>, value: i64) {
    prost_reflect::prost::encoding::encode_varint(((value << 1) ^ (value >> 63)) as u64, out);
}

pub(super) fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_integer(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}
