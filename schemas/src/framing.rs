//! How a key or value names its schema: in a prefix, or in a header of its record.
//!
//! Both have the byte 0 and an id of 4 bytes, or the byte 1 and a GUID of 16. In Protobuf, the path of the message follows.

use std::borrow::Cow;
use std::fmt;

use uuid::Uuid;

use crate::error::Error;
use crate::schema::Format;

pub const KEY_HEADER: &str = "__key_schema_id";
pub const VALUE_HEADER: &str = "__value_schema_id";
/// The path of a file's first message.
pub const FIRST_MESSAGE: &[u32] = &[0];
/// More than the depth of any message.
const MAX_PATH: u32 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SchemaId {
    Number(i32),
    Guid(Uuid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Number(id) => id.fmt(f),
            SchemaId::Guid(guid) => guid.fmt(f),
        }
    }
}

/// A key or value that names a schema.
#[derive(Clone, Copy, Debug)]
pub struct Framed<'a> {
    pub id: SchemaId,
    after_id: &'a [u8],
    /// The whole key or value, if the id is in a header.
    unprefixed: Option<&'a [u8]>,
}

impl<'a> Framed<'a> {
    /// `header` is the value of the record's last [`KEY_HEADER`] or [`VALUE_HEADER`]. `None` if there is no schema id.
    #[inline]
    pub fn parse(data: &'a [u8], header: Option<&'a [u8]>) -> Option<Framed<'a>> {
        let (id, after_id) = match header.unwrap_or(data).split_first()? {
            (0, rest) => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Number(i32::from_be_bytes(*id)), rest))?
            }
            (1, rest) => rest.split_first_chunk().map(|(id, rest)| (SchemaId::Guid(Uuid::from_bytes(*id)), rest))?,
            _ => return None,
        };
        Some(Framed { id, after_id, unprefixed: header.map(|_| data) })
    }

    /// The path of the message, and the payload.
    #[inline]
    pub fn payload(&self, format: Format) -> Result<(Cow<'static, [u32]>, &'a [u8]), Error> {
        let mut rest = self.after_id;
        let message = match format {
            Format::Protobuf => read_path(&mut rest)
                .ok_or_else(|| Error::invalid("the message indexes after the Protobuf schema's id are malformed"))?,
            _ => Cow::Borrowed(FIRST_MESSAGE),
        };
        Ok((message, self.unprefixed.unwrap_or(rest)))
    }
}

/// The bytes that precede a payload.
pub fn prefix(id: i32, format: Format, message: &[u32]) -> Vec<u8> {
    let mut out = vec![0];
    out.extend(id.to_be_bytes());
    if format == Format::Protobuf {
        let listed = if message == FIRST_MESSAGE { &[] } else { message };
        for index in [listed.len() as u32].iter().chain(listed) {
            prost_reflect::prost::encoding::encode_varint(u64::from(*index) << 1, &mut out);
        }
    }
    out
}

fn read_path(input: &mut &[u8]) -> Option<Cow<'static, [u32]>> {
    match read_index(input)? {
        0 => Some(Cow::Borrowed(FIRST_MESSAGE)),
        count @ ..=MAX_PATH => (0..count).map(|_| read_index(input)).collect(),
        _ => None,
    }
}

/// A zigzag varint that is not negative.
fn read_index(input: &mut &[u8]) -> Option<u32> {
    let zigzag = prost_reflect::prost::encoding::decode_varint(input).ok().filter(|it| it & 1 == 0)?;
    u32::try_from(zigzag >> 1).ok()
}
