//! Builds rustls configurations from Kafka's `ssl.*` settings and the contents of the files that they name.
//!
//! - [`settings`]: parses the settings and builds the configurations.
//! - [`reload`]: checks whether a new keystore or truststore may replace the one in use.
//! - [`store`]: keystores and truststores, detected by content. `pem`, `pkcs12`, `jks` and `elliptic` decode the formats,
//!   and `key_cost` bounds the work of decrypting a key from a request (`requested_keys`).
//! - `signing`: loads private keys. `selection`: chooses one for a handshake. `expiry`: the first expiry in its chain.
//! - `trust`: verifies the peer's certificate, with `path` (the chain to a CA), `revocation` (CRLs), and `signatures` and `pss`
//!   (the algorithms). `policies` and `client_rules` are Java's further checks of a path. `x509` splits certificates into their fields.
//! - [`names`]: distinguished names in Java's format. `rules` maps them to principals, with the patterns of `java_regex`.
//! - `suites`: the supported cipher suites. `explain`: error messages for failed handshakes.
//!
//! # Invariants
//!
//! - One listener name has one TLS identity for incoming and outgoing connections (`security/src/tls/reload.rs`).
//!   Stored dynamic TLS settings are applied before a listener serves clients or the quorum. A truststore that a
//!   setting has replaced is never a fallback.
//! - Rustls validates certificate paths, on re-encoded stand-ins of the certificates; signatures, revocation and
//!   extended key usage are checked on the originals (`security/src/tls/path.rs`).

mod client_rules;
mod elliptic;
mod expiry;
mod explain;
pub mod fuzzing;
mod java_regex;
mod jks;
pub mod key_cost;
pub mod names;
mod path;
mod pem;
mod pkcs12;
mod policies;
mod pss;
pub mod reload;
pub mod requested_keys;
mod revocation;
pub(crate) mod rules;
mod selection;
pub mod settings;
mod signatures;
mod signing;
pub mod store;
mod suites;
#[cfg(test)]
pub(crate) mod testing;
mod trust;
mod x509;

pub use expiry::Expiry;
pub use explain::explain;
pub use rules::{NoRule, Rules};
pub use settings::{Dialer, Server, Settings, TlsError};
pub use signatures::Unacceptable;
pub use store::{Identity, StoreError};
pub use suites::cryptography;
