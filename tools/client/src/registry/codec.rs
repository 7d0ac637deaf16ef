//! Keys and values to JSON.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use jackdaw_schemas::framing::{FIRST_MESSAGE, Framed, KEY_HEADER, SchemaId, VALUE_HEADER};
use jackdaw_schemas::{Error, Schema};

use super::{Registry, RegistryError, Resolved, Typed};

/// What a cache entry costs beyond its schema.
const ENTRY_BYTES: usize = 256;
/// An unknown id is requested again after this time, because a mirror may deliver a schema after its records.
const FAILURE_LIFETIME: Duration = Duration::from_secs(5);

/// One line of JSON, or why the data cannot be decoded.
pub type Decoded = Result<String, String>;

/// Turns a payload into a result, given its schema and the path of its message, as [`Schema::decode`] does.
pub type Read<T> = fn(&Schema, &[u32], &[u8]) -> Result<T, Error>;

/// The part of a record that has a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    pub fn name(self) -> &'static str {
        if self == Part::Key { "key" } else { "value" }
    }

    /// The record header that can hold its schema id.
    pub fn header(self) -> &'static str {
        if self == Part::Key { KEY_HEADER } else { VALUE_HEADER }
    }
}

/// Decodes with one schema.
pub struct Codec {
    schema: Schema,
    message: Vec<u32>,
    /// The user has named the message, so the indexes in records, which may be those of another file, do not count.
    is_named: bool,
}

impl Codec {
    /// `message` names a Protobuf message other than the first.
    pub fn new(schema: &Resolved, message: Option<&str>) -> Result<Codec, Error> {
        let (schema, is_named) = (schema.parse()?, message.is_some());
        let message = message.map_or_else(|| Ok(FIRST_MESSAGE.to_vec()), |name| schema.message_path(name))?;
        Ok(Codec { schema, message, is_named })
    }

    /// Decodes a bare payload, or else one with any schema id. The bare form comes first, because Avro can begin with the
    /// same bytes as an id.
    pub fn decode(&self, data: &[u8], header: Option<&[u8]>) -> Decoded {
        self.read(data, header, Schema::decode)
    }

    /// Like [`Codec::decode`], for a filter.
    pub fn decode_typed(&self, data: &[u8], header: Option<&[u8]>) -> Result<Typed, String> {
        self.read(data, header, Schema::decode_typed)
    }

    fn read<T>(&self, data: &[u8], header: Option<&[u8]>, read: Read<T>) -> Result<T, String> {
        let bare = || read(&self.schema, &self.message, data).map_err(|error| error.to_string());
        let named = self.is_named.then_some(&self.message[..]);
        match Framed::parse(data, header) {
            None => bare(),
            Some(framed) if header.is_some() => decode_framed(&self.schema, framed, named, read),
            Some(framed) => bare().or_else(|_| decode_framed(&self.schema, framed, named, read)),
        }
    }
}

/// Decodes with the schemas that the records name.
pub struct Decoder<'a> {
    registry: &'a Registry,
    /// `:.NAME:`, or empty.
    context: String,
    /// A failure has its reason and its time.
    cache: HashMap<SchemaId, Result<Schema, (String, Instant)>>,
    cached_bytes: usize,
    max_cached_bytes: usize,
}

impl<'a> Decoder<'a> {
    pub fn new(registry: &'a Registry, context: Option<&str>, max_cached_bytes: usize) -> Decoder<'a> {
        let context = context_prefix(context);
        Decoder { registry, context, cache: HashMap::new(), cached_bytes: 0, max_cached_bytes }
    }

    /// `header` is the value of the record's last [`Part::header`]. An error is the registry's, and not the record's.
    pub async fn decode(&mut self, data: &[u8], header: Option<&[u8]>) -> Result<Decoded, RegistryError> {
        self.read(data, header, Schema::decode).await
    }

    /// Like [`Decoder::decode`], for a filter.
    pub async fn decode_typed(
        &mut self,
        data: &[u8],
        header: Option<&[u8]>,
    ) -> Result<Result<Typed, String>, RegistryError> {
        self.read(data, header, Schema::decode_typed).await
    }

    /// Like [`Decoder::decode`], with any result.
    pub async fn read<T>(
        &mut self,
        data: &[u8],
        header: Option<&[u8]>,
        read: Read<T>,
    ) -> Result<Result<T, String>, RegistryError> {
        let Some(framed) = Framed::parse(data, header) else { return Ok(Err("it has no schema id".to_owned())) };
        loop {
            let decoded = match self.cache.get(&framed.id) {
                Some(Ok(schema)) => decode_framed(schema, framed, None, read),
                Some(Err((reason, since))) if since.elapsed() < FAILURE_LIFETIME => Err(reason.clone()),
                _ => {
                    Box::pin(self.load(framed.id)).await?;
                    continue;
                }
            };
            return Ok(decoded.map_err(|reason| format!("schema {}: {reason}", framed.id)));
        }
    }

    async fn load(&mut self, id: SchemaId) -> Result<(), RegistryError> {
        let fetch =
            async { self.registry.resolve(&self.context, &self.registry.by_id(id, &self.context).await?).await };
        let schema = match fetch.await {
            Ok(resolved) => resolved.parse().map_err(|error| error.to_string()),
            Err(error) if error.is_not_found() || matches!(error, RegistryError::Schema(_)) => Err(error.to_string()),
            Err(error) => return Err(error),
        };
        let bytes = ENTRY_BYTES + schema.as_ref().map_or_else(String::len, Schema::footprint);
        // Few schemas are in use at one time, so the cache refills quickly.
        if self.cached_bytes + bytes > self.max_cached_bytes {
            self.cache.clear();
            self.cached_bytes = 0;
        }
        self.cached_bytes += bytes;
        self.cache.insert(id, schema.map_err(|reason| (reason, Instant::now())));
        Ok(())
    }
}

/// `:.NAME:`, or nothing for the default context.
pub fn context_prefix(name: Option<&str>) -> String {
    name.map(|name| format!(":.{}:", name.trim_matches(':').trim_start_matches('.'))).unwrap_or_default()
}

fn decode_framed<T>(schema: &Schema, framed: Framed<'_>, named: Option<&[u32]>, read: Read<T>) -> Result<T, String> {
    let decoded =
        framed.payload(schema.format()).and_then(|(message, payload)| read(schema, named.unwrap_or(&message), payload));
    decoded.map_err(|error| error.to_string())
}
