//! Keys and values from JSON.

use jackdaw_schemas::framing::{self, FIRST_MESSAGE, Framed};
use jackdaw_schemas::{Error, Format, Schema};

use super::{Registry, RegistryError, Resolved, Selector};

/// Encodes with one schema and, in Protobuf, one message type.
pub struct Encoder {
    schema: Schema,
    message: Vec<u32>,
    prefix: Vec<u8>,
}

impl Encoder {
    /// Without an id, it writes bare payloads. `message` names a Protobuf message other than the first.
    pub fn new(schema: &Resolved, id: Option<i32>, message: Option<&str>) -> Result<Encoder, Error> {
        let schema = schema.parse()?;
        let message = message.map_or_else(|| Ok(FIRST_MESSAGE.to_vec()), |name| schema.message_path(name))?;
        let prefix = id.map(|id| framing::prefix(id, schema.format(), &message)).unwrap_or_default();
        Ok(Encoder { schema, message, prefix })
    }

    /// The JSON of `data`, and the encoder that writes other JSON with the same schema id and message type. If the id is
    /// in a header, it writes bare payloads, so the record must keep that header. `framed` is parsed from `data`.
    pub fn reopen(schema: &Resolved, framed: Framed<'_>, data: &[u8]) -> Result<(String, Encoder), Error> {
        let schema = schema.parse()?;
        let (message, payload) = framed.payload(schema.format())?;
        let json = schema.decode(&message, payload)?;
        let prefix = data.strip_suffix(payload).unwrap_or_default().to_vec();
        Ok((json, Encoder { schema, message: message.into_owned(), prefix }))
    }

    /// The full name of its Protobuf message.
    pub fn message_name(&self) -> Option<String> {
        self.schema.record_name(&self.message).filter(|_| self.schema.format() == Format::Protobuf)
    }

    /// The complete key or value, or why the JSON does not fit the schema.
    pub fn encode(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        let json = str::from_utf8(json).map_err(|error| format!("JSON must be UTF-8: {error}"))?;
        let payload = self.schema.encode(&self.message, json).map_err(|error| error.to_string())?;
        Ok([&self.prefix[..], &payload].concat())
    }
}

impl Registry {
    /// The encoder that writes records with the id of the selected version.
    pub async fn encoder(&self, selector: &Selector, message: Option<&str>) -> Result<Encoder, RegistryError> {
        let found = self.selected(selector).await?;
        let resolved = self.resolve(&selector.subject, &found.definition).await?;
        Encoder::new(&resolved, Some(found.id), message)
            .map_err(|error| RegistryError::Schema(format!("{selector}: {error}")))
    }
}
