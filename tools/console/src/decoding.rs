//! Decodes the records of one page with the Schema Registry. Schemas are not kept for later pages, so a revoked
//! permission applies at once.

use std::collections::HashMap;
use std::time::Duration;

use jackdaw_admin::records::{Field, Record};
use jackdaw_client::filter::{Failure, MAX_IDS, is_likely_id};
use jackdaw_client::registry::{Decoder, Part, Read, Registry};
use jackdaw_schemas::Format;
use jackdaw_schemas::framing::{Framed, SchemaId};

use crate::payload::{self, Encoding, Payload};

const CACHE_BYTES: usize = 8 << 20;
/// How long a page waits for a schema that the user has not explicitly requested.
pub(crate) const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The most lookups in vain for ids that are probably other binary data, in which a search would find ids without end.
const MAX_MISSES: usize = 16;

pub(crate) struct Decoding<'a> {
    decoder: Decoder<'a>,
    view: Encoding,
    /// How much of a field is shown.
    max_bytes: usize,
    /// The ids so far, each with the error if the principal may not read its schema.
    requested: HashMap<SchemaId, Option<String>>,
    /// How many of them are not likely, and have not decoded their first field.
    misses: usize,
    /// The failure of the registry. No request follows it, because each would wait for the timeout.
    outage: Option<String>,
}

impl Decoding<'_> {
    pub(crate) fn new(registry: &Registry, view: Encoding, max_bytes: usize) -> Decoding<'_> {
        Decoding {
            decoder: Decoder::new(registry, None, CACHE_BYTES),
            view,
            max_bytes,
            requested: HashMap::new(),
            misses: 0,
            outage: None,
        }
    }

    /// Whether an apparent id may be the start of other binary data.
    fn is_optional(&self) -> bool {
        self.view != Encoding::Schema
    }

    /// A field as the view shows it. One without a schema id, such as a key in plain text, is shown as usual.
    pub(crate) async fn payload(&mut self, record: &Record, part: Part) -> Payload {
        let Some((field, header)) = field_of(record, part) else { return Payload::new(None, Encoding::Auto) };
        let is_decoded = matches!(self.view, Encoding::Auto | Encoding::Integer | Encoding::Schema)
            && payload::integer(&field.start, self.view).is_none();
        let mut failure = None;
        if let Some(Framed { id, .. }) = Framed::parse(&field.start, header).filter(|_| is_decoded) {
            // Decoding takes CPU time, during which the request's time limit could not expire.
            tokio::task::yield_now().await;
            let with_name: Read<_> = |schema, message, payload| {
                let name = schema.record_name(message).filter(|_| schema.format() == Format::Protobuf);
                Ok((schema.decode(message, payload)?, name))
            };
            let is_expected = !self.is_optional() || is_likely_id(id, field.size, header.is_some());
            failure = if field.start.len() < field.size {
                is_expected.then(|| "it is too large for this page".to_owned())
            } else {
                match self.read(id, &field.start, header, with_name).await {
                    Ok((json, message)) => {
                        return Payload { message, ..Payload::decoded(&json, id, field.size, self.max_bytes) };
                    }
                    Err(Failure::Undecodable(reason)) => (!self.is_optional()).then_some(reason),
                    Err(Failure::Unavailable(reason)) => is_expected.then_some(reason),
                }
            };
        }
        let start = field.start[..field.start.len().min(self.max_bytes)].to_vec();
        let view = if self.view == Encoding::Schema { Encoding::Auto } else { self.view };
        Payload { failure, ..Payload::new(Some(&Field { start, size: field.size }), view) }
    }

    /// Decodes a complete field that has this id, in any view.
    pub(crate) async fn read<T>(
        &mut self,
        id: SchemaId,
        data: &[u8],
        header: Option<&[u8]>,
        read: Read<T>,
    ) -> Result<T, Failure> {
        let is_new = !self.requested.contains_key(&id);
        let is_guess = is_new && !is_likely_id(id, data.len(), header.is_some());
        if is_guess && (self.misses >= MAX_MISSES || self.requested.len() - self.misses >= MAX_IDS) {
            return Err(Failure::Undecodable(format!(
                "its first bytes, which would be schema {id}, are probably other data"
            )));
        }
        if is_new && self.requested.len() - self.misses >= MAX_IDS {
            return Err(Failure::Unavailable(format!("the records have more than {MAX_IDS} schema ids")));
        }
        let timeout = if self.is_optional() { OPTIONAL_TIMEOUT } else { Duration::MAX };
        let denial = self.requested.entry(id).or_default();
        let result = match self.outage.as_ref().or(denial.as_ref()) {
            Some(reason) => Err(Failure::Unavailable(reason.clone())),
            None => match tokio::time::timeout(timeout, self.decoder.read(data, header, read)).await {
                Ok(Ok(decoded)) => decoded.map_err(Failure::Undecodable),
                Ok(Err(error)) if error.is_denied() => {
                    Err(Failure::Unavailable(denial.insert(error.to_string()).clone()))
                }
                Ok(Err(error)) => Err(Failure::Unavailable(self.outage.insert(error.to_string()).clone())),
                Err(_) => Err(Failure::Unavailable(self.outage.insert(no_response()).clone())),
            },
        };
        self.misses += usize::from(is_guess && result.is_err());
        result
    }
}

/// A key or value that is not null, and the header that can hold its schema id.
pub(crate) fn field_of(record: &Record, part: Part) -> Option<(&Field, Option<&[u8]>)> {
    let field = (if part == Part::Key { &record.key } else { &record.value }).as_ref()?;
    let header = record.headers.iter().rfind(|(name, _)| name.start == part.header().as_bytes());
    Some((field, header.and_then(|(_, value)| Some(&value.as_ref()?.start[..]))))
}

/// The reason after [`OPTIONAL_TIMEOUT`].
pub(crate) fn no_response() -> String {
    format!("the Schema Registry did not respond within {} s", OPTIONAL_TIMEOUT.as_secs())
}
