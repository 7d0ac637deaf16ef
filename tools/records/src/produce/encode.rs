//! The schemas with which keys and values in JSON are encoded.

use std::path::PathBuf;

use clap::Args;
use jackdaw_client::registry::{Encoder, Selector};
use jackdaw_terminal::output::CliError;
use jackdaw_terminal::registry::{ClientConfig, RegistryArgs};
use jackdaw_terminal::schema_file::SchemaFile;

/// The schema options of `jackdaw produce`.
#[derive(Debug, Args)]
#[command(next_help_heading = "Schemas")]
pub(super) struct EncodeArgs {
    /// Encode values from JSON with this registered schema, and prefix them with its id
    #[arg(long, value_name = "SUBJECT[:VERSION]", group = "value_source")]
    value_schema: Option<Selector>,
    /// Encode values from JSON with this schema, without a registry and without a schema id
    #[arg(long, value_name = "FILE", group = "value_source")]
    value_schema_file: Option<PathBuf>,
    /// The Protobuf message of values [default: the first]
    #[arg(long, value_name = "NAME", requires = "value_source")]
    value_message: Option<String>,
    /// Like --value-schema, for keys
    #[arg(long, value_name = "SUBJECT[:VERSION]", group = "key_source")]
    key_schema: Option<Selector>,
    /// Like --value-schema-file, for keys
    #[arg(long, value_name = "FILE", group = "key_source")]
    key_schema_file: Option<PathBuf>,
    /// Like --value-message, for keys
    #[arg(long, value_name = "NAME", requires = "key_source")]
    key_message: Option<String>,
    #[command(flatten)]
    registry: RegistryArgs,
}

impl EncodeArgs {
    pub(super) fn has_key_schema(&self) -> bool {
        self.key_schema.is_some() || self.key_schema_file.is_some()
    }

    /// The encoders of the key and the value.
    pub(super) async fn encoders(&self, config: &ClientConfig) -> Result<[Option<Encoder>; 2], CliError> {
        let encoder = async |selector: &Option<Selector>, file: &Option<PathBuf>, message: &Option<String>| {
            Ok::<_, CliError>(match (selector, file) {
                (Some(selector), _) => Some(self.registry.open(config)?.encoder(selector, message.as_deref()).await?),
                (None, Some(path)) => Some(SchemaFile::read(path, None)?.encoder(message.as_deref())?),
                (None, None) => None,
            })
        };
        Ok([
            encoder(&self.key_schema, &self.key_schema_file, &self.key_message).await?,
            encoder(&self.value_schema, &self.value_schema_file, &self.value_message).await?,
        ])
    }
}
