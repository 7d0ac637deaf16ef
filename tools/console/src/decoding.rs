//! Decodes the records of one page with the Schema Registry. Schemas are not kept for later pages, so a revoked
//! permission applies at once.

use std::collections::HashMap;
use std::time::Duration;

use jackdaw_admin::records::{Field, Record};
use jackdaw_client::registry::{Decoded, Decoder, Part, Registry};
use jackdaw_schemas::framing::{Framed, SchemaId};

use crate::payload::{self, Encoding, Payload};

const CACHE_BYTES: usize = 8 << 20;
/// How long a page waits for a schema that the user has not explicitly requested.
pub(crate) const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(3);
/// Enough for the keys and values of a page. In other binary data, a search could find ids without end.
const MAX_IDS: usize = 128;

pub(crate) struct Decoding<'a> {
    decoder: Decoder<'a>,
    view: Encoding,
    /// How much of a field is shown.
    max_bytes: usize,
    /// The ids so far, each with the error if the principal may not read its schema.
    requested: HashMap<SchemaId, Option<String>>,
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
            outage: None,
        }
    }

    /// Whether an apparent id may be the start of other binary data.
    fn is_optional(&self) -> bool {
        self.view != Encoding::Schema
    }

    /// A field without a schema id, such as a key in plain text, is shown as usual.
    pub(crate) async fn payload(&mut self, record: &Record, part: Part) -> Payload {
        let Some(field) = (if part == Part::Key { &record.key } else { &record.value }) else {
            return Payload::new(None, Encoding::Auto);
        };
        if payload::integer(&field.start, self.view).is_some() {
            return Payload::new(Some(field), self.view);
        }
        let header = record.headers.iter().rfind(|(name, _)| name.start == part.header().as_bytes());
        let header = header.and_then(|(_, value)| Some(&value.as_ref()?.start[..]));
        let failure = match Framed::parse(&field.start, header) {
            None => None,
            Some(_) if field.start.len() < field.size => Some("it is too large for this page".to_owned()),
            Some(Framed { id, .. }) => {
                // Decoding takes CPU time, during which the request's time limit could not expire.
                tokio::task::yield_now().await;
                match self.decode(id, &field.start, header).await {
                    Ok(Ok(json)) => return Payload::decoded(&json, id, field.size, self.max_bytes),
                    Ok(Err(_)) if self.is_optional() => None,
                    Ok(Err(reason)) | Err(reason) => Some(reason),
                }
            }
        };
        let start = field.start[..field.start.len().min(self.max_bytes)].to_vec();
        Payload { failure, ..Payload::new(Some(&Field { start, size: field.size }), Encoding::Auto) }
    }

    /// Decodes a complete field that has this id. The outer error is the reason why the id could not be looked up.
    pub(crate) async fn decode(&mut self, id: SchemaId, data: &[u8], header: Option<&[u8]>) -> Result<Decoded, String> {
        if self.requested.len() >= MAX_IDS && !self.requested.contains_key(&id) {
            return Err(format!("the records have more than {MAX_IDS} schema ids"));
        }
        let timeout = if self.is_optional() { OPTIONAL_TIMEOUT } else { Duration::MAX };
        let denial = self.requested.entry(id).or_default();
        if let Some(reason) = self.outage.as_ref().or(denial.as_ref()) {
            return Err(reason.clone());
        }
        let reason = match tokio::time::timeout(timeout, self.decoder.decode(data, header)).await {
            Ok(Ok(decoded)) => return Ok(decoded),
            Ok(Err(error)) if error.is_denied() => denial.insert(error.to_string()),
            Ok(Err(error)) => self.outage.insert(error.to_string()),
            Err(_) => self.outage.insert(no_response()),
        };
        Err(reason.clone())
    }
}

/// The reason after [`OPTIONAL_TIMEOUT`].
pub(crate) fn no_response() -> String {
    format!("the Schema Registry did not respond within {} s", OPTIONAL_TIMEOUT.as_secs())
}
