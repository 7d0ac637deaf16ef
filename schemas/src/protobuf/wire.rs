//! The wire format, without a schema. Reading neither allocates nor recurses.

pub(super) use prost_reflect::prost::encoding::WireType;
use prost_reflect::prost::encoding::{decode_key, decode_varint, encode_key, encode_varint};

use super::fault::Fault;

/// One value: `bits` if it is a number, and otherwise `bytes`.
#[derive(Clone, Copy, Default)]
pub(super) struct Raw<'a> {
    pub(super) bits: u64,
    pub(super) bytes: &'a [u8],
}

impl<'a> Raw<'a> {
    pub(super) fn text(self) -> Result<&'a str, Fault> {
        str::from_utf8(self.bytes).map_err(|_| Fault::new("the string is not valid UTF-8"))
    }
}

#[inline]
pub(super) fn read_tag(input: &mut &[u8]) -> Result<(u32, WireType), Fault> {
    decode_key(input).map_err(|_| Fault::new("the tag of a field is malformed or truncated"))
}

#[inline]
pub(super) fn read_value<'a>(input: &mut &'a [u8], number: u32, wire: WireType) -> Result<Raw<'a>, Fault> {
    let little_endian = |bytes: &[u8]| bytes.iter().rfold(0, |bits, byte| bits << 8 | u64::from(*byte));
    let mut raw = Raw::default();
    match wire {
        WireType::Varint => raw.bits = read_varint(input)?,
        WireType::ThirtyTwoBit => raw.bits = little_endian(take(input, 4)?),
        WireType::SixtyFourBit => raw.bits = little_endian(take(input, 8)?),
        WireType::LengthDelimited => raw.bytes = read_varint(input).and_then(|length| take(input, length))?,
        WireType::StartGroup => raw.bytes = read_group(input, number)?,
        WireType::EndGroup => return Err(Fault::new(format!("the group {number} ends without a start"))),
    }
    Ok(raw)
}

#[inline]
fn read_varint(input: &mut &[u8]) -> Result<u64, Fault> {
    decode_varint(input).map_err(|_| Fault::new("a varint is malformed or truncated"))
}

#[inline]
fn take<'a>(input: &mut &'a [u8], length: u64) -> Result<&'a [u8], Fault> {
    let taken = usize::try_from(length).ok().and_then(|length| input.split_off(..length));
    taken.ok_or_else(|| Fault::new(format!("the value needs {length} bytes, and only {} remain", input.len())))
}

/// The end tags of inner groups are matched when those are read.
fn read_group<'a>(input: &mut &'a [u8], group: u32) -> Result<&'a [u8], Fault> {
    let (start, mut open) = (*input, 0_usize);
    loop {
        let content = &start[..start.len() - input.len()];
        match read_tag(input)? {
            (_, WireType::StartGroup) => open += 1,
            (_, WireType::EndGroup) if open > 0 => open -= 1,
            (number, WireType::EndGroup) if number == group => return Ok(content),
            (number, wire) => _ = read_value(input, number, wire)?,
        }
    }
}

/// The fields of a message, up to the first malformed one.
pub(super) fn fields(mut input: &[u8]) -> impl Iterator<Item = (u32, WireType, Raw<'_>)> {
    std::iter::from_fn(move || {
        let (number, wire) = (!input.is_empty()).then(|| read_tag(&mut input))?.ok()?;
        Some((number, wire, read_value(&mut input, number, wire).ok()?))
    })
}

pub(super) fn write_field(number: u32, wire: WireType, raw: Raw<'_>, out: &mut Vec<u8>) {
    encode_key(number, wire, out);
    write_value(number, wire, raw, out);
}

pub(super) fn write_value(number: u32, wire: WireType, raw: Raw<'_>, out: &mut Vec<u8>) {
    match wire {
        WireType::Varint => encode_varint(raw.bits, out),
        WireType::ThirtyTwoBit => out.extend((raw.bits as u32).to_le_bytes()),
        WireType::SixtyFourBit => out.extend(raw.bits.to_le_bytes()),
        WireType::LengthDelimited => {
            encode_varint(raw.bytes.len() as u64, out);
            out.extend(raw.bytes);
        }
        WireType::StartGroup | WireType::EndGroup => {
            out.extend(raw.bytes);
            encode_key(number, WireType::EndGroup, out);
        }
    }
}
