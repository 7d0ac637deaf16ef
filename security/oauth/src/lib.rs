//! Requests to an OAuth server, for the broker and the commands.
//!
//! - `connection`: the HTTP client, which the Schema Registry's client uses too.
//! - `http`: one request for each connection; [`fetch`] downloads signing keys.
//! - `tokens`: [`token`] obtains, caches and refreshes access tokens.
//! - `sasl`: authenticates a connection to a broker, with such a token or with other credentials.
//!
//! `jackdaw_security::sasl::client_credentials` has the settings and the message formats.

pub mod connection;
mod http;
pub mod sasl;
mod tokens;

pub use http::fetch;
pub use tokens::token;
