//! Decodes the keys and values of consumed records to JSON.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use jackdaw_client::registry::{Codec, Decoded, Decoder, Part, Registry, RegistryError, Typed, context_prefix};
use jackdaw_terminal::output::{CliError, Tally};
use jackdaw_terminal::record_data::{integer, is_same_key};
use jackdaw_terminal::registry::{ClientConfig, RegistryArgs};
use jackdaw_terminal::schema_file::SchemaFile;

use super::format::{Content, Message};

const CACHE_BYTES: usize = 64 << 20;

/// The decoding options of `jackdaw consume`.
#[derive(Debug, Args)]
#[command(next_help_heading = "Decoding")]
pub(super) struct DecodeArgs {
    /// Print Avro, Protobuf and JSON Schema data as JSON, with the schemas of the registry. A record that cannot be
    /// decoded is reported and printed as it is, and the exit code is 1
    #[arg(long, value_enum, value_name = "PART", num_args = 0..=1, default_missing_value = "auto")]
    decode: Option<Parts>,
    /// The registry's context that the schema ids belong to
    #[arg(long, value_name = "NAME", requires = "decode")]
    schema_context: Option<String>,
    /// Decode values with this schema, without a registry; they need no schema id
    #[arg(long, value_name = "FILE")]
    value_schema_file: Option<PathBuf>,
    /// The Protobuf message of values [default: the one that a value names, or else the first]
    #[arg(long, value_name = "NAME", requires = "value_schema_file")]
    value_message: Option<String>,
    /// Like --value-schema-file, for keys
    #[arg(long, value_name = "FILE")]
    key_schema_file: Option<PathBuf>,
    /// Like --value-message, for keys
    #[arg(long, value_name = "NAME", requires = "key_schema_file")]
    key_message: Option<String>,
    /// Print values as numbers: big-endian integers of 2, 4 or 8 bytes, such as the counts of Kafka Streams
    #[arg(long, conflicts_with = "value_schema_file")]
    value_integer: bool,
    /// Like --value-integer, for keys
    #[arg(long, conflicts_with = "key_schema_file")]
    key_integer: bool,
    #[command(flatten)]
    registry: RegistryArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Parts {
    Value,
    Key,
    Both,
    /// The value, and the key if it can be decoded; the default without PART
    Auto,
}

impl DecodeArgs {
    /// Whether a part is decoded with the registry. The options for one part override `--decode`.
    fn uses_registry(&self, part: Part) -> bool {
        let (excluding, is_overridden) = match part {
            Part::Key => (Parts::Value, self.key_integer || self.key_schema_file.is_some()),
            Part::Value => (Parts::Key, self.value_integer || self.value_schema_file.is_some()),
        };
        self.decode.is_some_and(|parts| parts != excluding) && !is_overridden
    }

    /// The registry, if it is needed.
    pub(super) fn registry(&self, config: &ClientConfig) -> Result<Option<Registry>, CliError> {
        let is_needed = self.uses_registry(Part::Key) || self.uses_registry(Part::Value);
        is_needed.then(|| self.registry.open(config)).transpose()
    }

    /// Checks that the subjects of a topic are readable, before any record is acquired.
    pub(super) async fn probe(&self, registry: &Registry, topic: &str) -> Result<(), RegistryError> {
        let context = context_prefix(self.schema_context.as_deref());
        for part in [Part::Key, Part::Value].into_iter().filter(|part| self.uses_registry(*part)) {
            registry.probe(&format!("{context}{topic}-{}", part.name())).await?;
        }
        Ok(())
    }

    /// `None` if nothing is decoded. `failures` counts the keys and values that cannot be decoded.
    pub(super) fn decoding<'a>(
        &self,
        registry: Option<&'a Registry>,
        is_share_group: bool,
        failures: &'a mut Tally,
    ) -> Result<Option<Decoding<'a>>, CliError> {
        let source = |part, is_integer: bool, file: &Option<PathBuf>, message: &Option<String>| match file {
            Some(path) => SchemaFile::read(path, None)?.codec(message.as_deref()).map(Source::File).map(Some),
            None if is_integer => Ok(Some(Source::Integer)),
            None => Ok(registry
                .filter(|_| self.uses_registry(part))
                .map(|registry| Source::Registry(Decoder::new(registry, self.schema_context.as_deref(), CACHE_BYTES)))),
        };
        let key = source(Part::Key, self.key_integer, &self.key_schema_file, &self.key_message)?;
        let value = source(Part::Value, self.value_integer, &self.value_schema_file, &self.value_message)?;
        Ok((key.is_some() || value.is_some()).then_some(Decoding {
            key,
            value,
            is_key_optional: self.decode == Some(Parts::Auto) && self.uses_registry(Part::Key),
            failures,
            is_share_group,
            registry_error: None,
        }))
    }
}

enum Source<'a> {
    Integer,
    File(Codec),
    Registry(Decoder<'a>),
}

/// Where the schemas of keys and values come from.
pub(super) struct Decoding<'a> {
    key: Option<Source<'a>>,
    value: Option<Source<'a>>,
    /// Whether a key that cannot be decoded is no failure: many topics with schemas have plain keys.
    is_key_optional: bool,
    failures: &'a mut Tally,
    /// A share group drops a record that is released too often. So after a failure of the registry, the acquired records are
    /// printed undecoded.
    is_share_group: bool,
    pub(super) registry_error: Option<RegistryError>,
}

/// The key and the value of a record; `None` if one is null or not to be decoded.
#[derive(Default)]
pub(super) struct DecodedRecord {
    pub(super) key: Option<Decoded>,
    pub(super) value: Option<Decoded>,
}

impl<'a> Decoding<'a> {
    /// Decodes a part for the output, and reports a failure. It fails if the registry does, because a later run could decode the
    /// record.
    pub(super) async fn printed(&mut self, message: &Message<'_>, part: Part) -> Result<Option<Decoded>, CliError> {
        let (has_failed, is_share_group) = (self.registry_error.is_some(), self.is_share_group);
        let (Some(source), Some(data)) = (self.source(part), message.data(part)) else { return Ok(None) };
        let header = message.schema_header(part);
        let decoded = match source {
            Source::Integer => integer(data).map(|number| number.to_string()),
            Source::File(codec) => codec.decode(data, header),
            Source::Registry(_) if has_failed => Err("the Schema Registry has failed".to_owned()),
            Source::Registry(decoder) => match decoder.decode(data, header).await {
                Ok(decoded) => decoded,
                Err(error) if is_share_group => Err(self.registry_error.insert(error).to_string()),
                Err(error) => return Err(stopped(message, &error)),
            },
        };
        if let Err(reason) = &decoded {
            if !self.is_required(part) {
                return Ok(None);
            }
            self.report(message, part, reason);
        }
        Ok(Some(decoded))
    }

    /// Decodes a part for a filter, which no share group has. It reports nothing.
    pub(super) async fn typed(
        &mut self,
        message: &Message<'_>,
        part: Part,
    ) -> Result<Option<Result<Typed, String>>, CliError> {
        let (Some(source), Some(data)) = (self.source(part), message.data(part)) else { return Ok(None) };
        let header = message.schema_header(part);
        Ok(Some(match source {
            Source::Integer => integer(data).map(|number| number.to_string().into()),
            Source::File(codec) => codec.decode_typed(data, header),
            Source::Registry(decoder) => {
                decoder.decode_typed(data, header).await.map_err(|error| stopped(message, &error))?
            }
        }))
    }

    /// Whether it is a failure if the part cannot be decoded.
    pub(super) fn is_required(&self, part: Part) -> bool {
        part == Part::Value || !self.is_key_optional || self.registry_error.is_some()
    }

    pub(super) fn report(&mut self, message: &Message<'_>, part: Part, reason: &str) {
        self.failures.failed(&format_args!("cannot decode the {} in {}: {reason}", part.name(), message.place()));
    }

    fn source(&mut self, part: Part) -> Option<&mut Source<'a>> {
        if part == Part::Key { self.key.as_mut() } else { self.value.as_mut() }
    }
}

fn stopped(message: &Message<'_>, error: &RegistryError) -> CliError {
    CliError::Failed(format!("stopped in {}: {error}", message.place()))
}

impl<'a> Message<'a> {
    pub(super) fn data(&self, part: Part) -> Option<&'a [u8]> {
        if part == Part::Key { self.key } else { self.value }
    }

    pub(super) fn schema_header(&self, part: Part) -> Option<&'a [u8]> {
        self.headers.iter().rfind(|(name, _)| *name == part.header().as_bytes())?.1
    }

    pub(super) fn place(&self) -> String {
        format!("{}[{}] at offset {}", self.topic, self.partition, self.offset)
    }
}

impl DecodedRecord {
    /// Whether the record has one of the `keys`, or any key is wanted.
    pub(super) fn has_one_of(&self, keys: &[String], message: &Message<'_>) -> bool {
        let matches = |wanted: &String| match &self.key {
            Some(Ok(json)) => is_same_key(json, wanted),
            _ => message.key == Some(wanted.as_bytes()),
        };
        keys.is_empty() || keys.iter().any(matches)
    }

    /// The message with JSON in place of what was decoded.
    pub(super) fn apply<'a>(&'a self, mut message: Message<'a>) -> Message<'a> {
        let fields = [&mut message.key, &mut message.value].into_iter().zip(&mut message.contents);
        for ((data, content), decoded) in fields.zip([&self.key, &self.value]) {
            match decoded {
                Some(Ok(json)) => (*data, *content) = (Some(json.as_bytes()), Content::Decoded),
                Some(Err(_)) => *content = Content::Undecodable,
                None => {}
            }
        }
        message
    }
}
