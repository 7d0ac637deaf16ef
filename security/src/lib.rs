//! Who somebody is, and what he may do.
//!
//! [`principal`] is who a connection belongs to. [`acl`] has Kafka's access rules. [`sasl`] is how somebody proves who he is.
//! [`tls`] makes keys and certificates usable. Bytes and values only: no socket, file, task or clock; files and messages come in and go
//! out as bytes. [`client`] reads how a client connects; [`properties`] are Java's files of settings.
//! [`text`] escapes clients' text for operators.

pub mod acl;
pub mod client;
pub mod principal;
pub mod properties;
pub mod sasl;
pub mod text;
pub mod tls;

pub use principal::Principal;
