//! `jackdaw schema`: the subjects of a Schema Registry. `read` lists and shows, `compare` has `diff` and `check`, and
//! `change` registers, deletes and configures.

mod change;
mod compare;
mod read;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use jackdaw_client::registry::{Definition, Reference, Registry};
use jackdaw_schemas::Format;
use jackdaw_terminal::output::{CliError, OutputArgs};
use jackdaw_terminal::registry::{ClientConfig, RegistryArgs};
use jackdaw_terminal::runtime;
use jackdaw_terminal::schema_file::SchemaFile;

/// List, register, compare and delete the schemas of a Schema Registry
///
/// Works with the built-in registry, and with any other that has Confluent's API.
#[derive(Debug, Args)]
pub struct SchemaArgs {
    #[command(flatten)]
    common: Common,
    #[command(subcommand)]
    command: SchemaCommand,
}

#[derive(Debug, Args)]
struct Common {
    #[command(flatten)]
    registry: RegistryArgs,
    /// Client properties: schema.registry.url, schema.registry.ssl.*, basic.auth.* and bearer.auth.*
    #[arg(long, value_name = "FILE", env = "JACKDAW_COMMAND_CONFIG", global = true)]
    command_config: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Common {
    fn registry(&self) -> Result<Registry, CliError> {
        self.registry.open(&ClientConfig::read(self.command_config.as_deref())?)
    }
}

#[derive(Debug, Subcommand)]
enum SchemaCommand {
    List(read::ListArgs),
    Show(read::ShowArgs),
    Register(change::RegisterArgs),
    Diff(compare::DiffArgs),
    Check(compare::CheckArgs),
    Delete(change::DeleteArgs),
    Config(change::ConfigArgs),
}

/// A schema to register or to check.
#[derive(Debug, Args)]
struct NewSchema {
    /// The file with the schema; - is standard input
    file: PathBuf,
    /// Schema type: avro, protobuf or json [default: by the file's extension or content]
    #[arg(long = "type", value_name = "TYPE")]
    schema_type: Option<Format>,
    /// A registered schema that this one uses; NAME is the Avro type, the import or the $ref; may be repeated
    #[arg(long = "reference", value_name = "NAME=SUBJECT:VERSION")]
    references: Vec<Reference>,
    /// Let the registry normalize the schema
    #[arg(long)]
    normalize: bool,
}

impl NewSchema {
    fn read(&self) -> Result<Definition, CliError> {
        let SchemaFile { format, text, .. } = SchemaFile::read(&self.file, self.schema_type)?;
        Ok(Definition { format, schema: text, references: self.references.clone(), ..Definition::default() })
    }
}

/// Runs a `schema` command.
pub fn run(SchemaArgs { common, command }: SchemaArgs) -> ExitCode {
    runtime::run(async {
        match command {
            SchemaCommand::List(args) => read::list(&common, args).await,
            SchemaCommand::Show(args) => read::show(&common, args).await,
            SchemaCommand::Register(args) => change::register(&common, args).await,
            SchemaCommand::Diff(args) => compare::diff(&common, args).await,
            SchemaCommand::Check(args) => compare::check(&common, args).await,
            SchemaCommand::Delete(args) => change::delete(&common, args).await,
            SchemaCommand::Config(args) => change::config(&common, args).await,
        }
    })
}
