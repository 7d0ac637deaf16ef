//! Authentication, authorization and TLS.
//!
//! - [`principal`]: the identity of a connection.
//! - [`acl`]: Kafka's ACLs.
//! - [`sasl`]: the SASL mechanisms.
//! - [`tls`]: keys, certificates and TLS configurations.
//! - [`client`]: a client's security settings.
//! - [`encoding`]: decodes text files.
//! - [`properties`]: Java properties files.
//! - [`providers`]: references to variables and files in the values of settings.
//! - [`text`]: escapes text from clients before it is shown to operators.
//!
//! This crate has no sockets, files, tasks or clock. Files and messages are passed in and out as bytes.

pub mod acl;
pub mod client;
pub mod encoding;
pub mod principal;
pub mod properties;
pub mod providers;
pub mod sasl;
pub mod text;
pub mod tls;

pub use principal::Principal;
