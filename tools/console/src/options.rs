//! The options that `jackdaw console`, `serve` and `dev` have in common.

use std::path::PathBuf;

/// How a console is served. With only `listen` set, it connects without TLS or credentials.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// `HOST:PORT`.
    pub listen: String,
    pub read_only: bool,
    pub token_file: Option<PathBuf>,
    pub kafka_auth: bool,
    pub allow_host: Vec<String>,
    /// Kafka client properties.
    pub command_config: Option<PathBuf>,
    /// The URLs of a Schema Registry.
    pub schema_registry: Option<String>,
    /// What precedes the names of these options on the command line, for error messages.
    pub flag_prefix: &'static str,
}
