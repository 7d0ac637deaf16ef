//! Builds rustls configurations from Kafka's `ssl.*` settings and the contents of the files that they name.
//!
//! - [`settings`]: parses the settings and builds the configurations.
//! - [`reload`]: checks whether a new keystore or truststore may replace the one in use.
//! - [`store`]: keystores and truststores in PEM, PKCS12 ([`p12_keystore`]) and JKS, detected by content. `pem`, `jks` and
//!   `elliptic` decode the formats.
//! - [`trust`]: verifies the peer's certificate. `x509_v1` does so for version 1 certificates.
//! - [`names`]: distinguished names in Java's format, and the rules that map them to principals.
//! - `suites`: the supported cipher suites. `explain`: error messages for failed handshakes.

mod elliptic;
mod explain;
mod jks;
pub mod names;
mod pem;
pub mod reload;
pub mod settings;
pub mod store;
mod suites;
mod trust;
mod x509_v1;

pub use explain::explain;
pub use names::{NoRule, Rules};
pub use settings::{Dialer, Server, Settings, TlsError};
pub use store::{Identity, StoreError};
pub use suites::cryptography;
