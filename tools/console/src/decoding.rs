//! Decodes the records of one page with the Schema Registry. Schemas are not kept for later pages, so a revoked
//! permission applies at once.

use jackdaw_admin::records::{Field, Record};
use jackdaw_client::registry::{Decoded, Decoder, Part, Registry};
use jackdaw_schemas::framing::Framed;

use crate::payload::{Encoding, Payload};

const CACHE_BYTES: usize = 8 << 20;

pub(crate) struct Decoding<'a> {
    decoder: Decoder<'a>,
    /// How much of a field is shown.
    max_bytes: usize,
    /// The failure of the registry. No request follows it, because each would wait for the timeout.
    outage: Option<String>,
}

impl Decoding<'_> {
    pub(crate) fn new(registry: &Registry, max_bytes: usize) -> Decoding<'_> {
        Decoding { decoder: Decoder::new(registry, None, CACHE_BYTES), max_bytes, outage: None }
    }

    /// A field without a schema id, such as a key in plain text, is shown as usual.
    pub(crate) async fn payload(&mut self, record: &Record, part: Part) -> Payload {
        let Some(field) = (if part == Part::Key { &record.key } else { &record.value }) else {
            return Payload::new(None, Encoding::Auto);
        };
        let header = record.headers.iter().rfind(|(name, _)| name.start == part.header().as_bytes());
        let header = header.and_then(|(_, value)| Some(&value.as_ref()?.start[..]));
        let mut failure = None;
        if let Some(Framed { id, .. }) = Framed::parse(&field.start, header) {
            match self.decode(field, header).await {
                Ok(json) => return Payload::decoded(&json, id, field.size, self.max_bytes),
                Err(reason) => failure = Some(reason),
            }
        }
        let start = field.start[..field.start.len().min(self.max_bytes)].to_vec();
        Payload { failure, ..Payload::new(Some(&Field { start, size: field.size }), Encoding::Auto) }
    }

    async fn decode(&mut self, field: &Field, header: Option<&[u8]>) -> Decoded {
        if let Some(outage) = &self.outage {
            return Err(outage.clone());
        }
        if field.start.len() < field.size {
            return Err("it is too large for this page".to_owned());
        }
        // Decoding takes CPU time, during which the request's time limit could not expire.
        tokio::task::yield_now().await;
        self.decoder.decode(&field.start, header).await.unwrap_or_else(|error| {
            self.outage = (!error.is_denied()).then(|| error.to_string());
            Err(error.to_string())
        })
    }
}
