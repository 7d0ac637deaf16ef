//! Counts the records that a search could not decode, but not binary data that only begins like a schema id.
//!
//! One field does not show which of the two it is: one in 256 random keys begins with the byte 0. The fields of a scan together
//! do. A field is *evidence* of schemas if it decodes, or if its id [is likely](is_likely_id), which holds for one in 65,536 random
//! ones. The keys, or the values, have schemas if at least one in [`MAX_FIELDS_PER_EVIDENCE`] of the binary ones is evidence. Each
//! of them that has any id and does not decode is then counted.

use std::collections::HashSet;
use std::fmt;

use jackdaw_schemas::framing::{Framed, SchemaId};

use crate::binary;
use crate::registry::{Part, Typed};

/// Registries number their schemas from 1, or from 100,001.
const LIKELY_IDS: std::ops::Range<i32> = 1..1 << 24;
const MAX_FIELDS_PER_EVIDENCE: u64 = 16;
/// With more ids than this, of which none decodes, the bytes are a counter or a length instead.
pub const MAX_IDS: usize = 128;
/// How much of a field is checked for whether it is text.
const SAMPLE_BYTES: usize = 32;

/// How a search reads a key or a value.
#[derive(Debug, Default)]
pub enum Reading {
    /// As its bytes, because it has no schema id or is not needed.
    #[default]
    Raw,
    Decoded(Typed),
    /// As its bytes, although it may have a schema.
    Undecoded(Doubt),
}

/// Why a record may have been judged wrongly.
#[derive(Debug, Clone)]
pub struct Doubt {
    /// The part that must have schemas for the record to count.
    if_schemas_in: Option<Part>,
    reason: String,
}

/// Why a key or value was not decoded.
#[derive(Debug)]
pub enum Failure {
    /// Its id is unknown, it does not fit its schema, or there is no registry.
    Undecodable(String),
    /// The registry has failed or denied the request.
    Unavailable(String),
}

/// The records that a search could not decode, and that its other conditions do not reject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undecoded {
    pub count: u64,
    /// That of the first one.
    pub reason: String,
}

/// What one scan has seen.
#[derive(Debug, Default)]
pub struct Census {
    /// By [`Part`].
    parts: [Evidence; 2],
    /// The records that count in any case.
    certain: Option<Undecoded>,
}

#[derive(Debug, Default)]
struct Evidence {
    decoded: u64,
    /// The fields with a likely id that do not decode, and those ids, up to one more than [`MAX_IDS`].
    likely: u64,
    ids: HashSet<SchemaId>,
    other_binary: u64,
    /// The records that count if this part has schemas.
    doubted: Option<Undecoded>,
}

/// Whether other binary data rarely begins with this id. Eight bytes are usually a long, such as a time in milliseconds.
pub fn is_likely_id(id: SchemaId, size: usize, is_in_header: bool) -> bool {
    is_in_header || is_small(id) && size != size_of::<i64>()
}

fn is_small(id: SchemaId) -> bool {
    matches!(id, SchemaId::Number(number) if LIKELY_IDS.contains(&number))
}

impl Reading {
    /// The reason for doubt, if it is undecoded.
    pub fn doubt(&self) -> Option<&Doubt> {
        if let Reading::Undecoded(doubt) = self { Some(doubt) } else { None }
    }
}

impl Doubt {
    /// For a record that counts whatever the other records are.
    pub fn certain(reason: String) -> Doubt {
        Doubt { if_schemas_in: None, reason }
    }
}

impl Census {
    /// Notes a field that was decoded.
    pub fn decoded(&mut self, part: Part, typed: Typed) -> Reading {
        self.parts[part as usize].decoded += 1;
        Reading::Decoded(typed)
    }

    /// Notes any other field. `header` is the value of the record's last [`Part::header`]. `failure` is called if there is an id.
    pub fn not_decoded(
        &mut self,
        part: Part,
        data: &[u8],
        header: Option<&[u8]>,
        failure: impl FnOnce(SchemaId) -> Failure,
    ) -> Reading {
        let evidence = &mut self.parts[part as usize];
        let Some(Framed { id, .. }) = Framed::parse(data, header) else {
            let sample = &data[..data.len().min(SAMPLE_BYTES)];
            evidence.other_binary += u64::from(!binary::is_text(sample, sample.len() < data.len()));
            return Reading::Raw;
        };
        let (reason, is_likely) = match failure(id) {
            Failure::Undecodable(reason) => (reason, is_likely_id(id, data.len(), header.is_some())),
            // Only the registry could show that eight bytes have no schema.
            Failure::Unavailable(reason) => (reason, is_small(id)),
        };
        if header.is_some() {
            return Reading::Undecoded(Doubt::certain(reason));
        }
        *(if is_likely { &mut evidence.likely } else { &mut evidence.other_binary }) += 1;
        if is_likely && evidence.ids.len() <= MAX_IDS {
            evidence.ids.insert(id);
        }
        Reading::Undecoded(Doubt { if_schemas_in: Some(part), reason })
    }

    /// Counts a record.
    pub fn count(&mut self, doubt: &Doubt) {
        let tally = doubt.if_schemas_in.map_or(&mut self.certain, |part| &mut self.parts[part as usize].doubted);
        tally.get_or_insert_with(|| Undecoded { count: 0, reason: doubt.reason.clone() }).count += 1;
    }

    /// The counted records so far, if there are any.
    pub fn undecoded(&self) -> Option<Undecoded> {
        let of_parts = self.parts.iter().filter(|part| part.has_schemas()).map(|part| &part.doubted);
        let tallies = of_parts.chain([&self.certain]).flatten().cloned();
        tallies.reduce(|first, other| Undecoded { count: first.count + other.count, ..first })
    }
}

impl Evidence {
    fn has_schemas(&self) -> bool {
        let evidence = self.decoded + self.likely;
        evidence * MAX_FIELDS_PER_EVIDENCE >= evidence + self.other_binary
            && (self.decoded > 0 || self.ids.len() <= MAX_IDS)
    }
}

impl fmt::Display for Undecoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Undecoded { count: 1, reason } => {
                write!(f, "1 record could not be decoded or compared, so a match may be missing: {reason}")
            }
            Undecoded { count, reason } => {
                write!(
                    f,
                    "{count} records could not be decoded or compared, so matches may be missing. The first one: {reason}"
                )
            }
        }
    }
}
