//! TLS as Kafka's `ssl.*` settings describe it: their values and the bytes of their files in, configurations of rustls out.
//!
//! - [`settings`]: what the settings say, and what is made of it.
//! - [`reload`]: which new keys and truststores may replace those in use.
//! - [`store`]: keystores and truststores: PEM, PKCS12 ([`p12_keystore`]) and JKS, told apart by their bytes.
//! - [`trust`]: whom the other side must be vouched for by.
//! - [`names`]: certificates' names as Java writes them, and the principals that rules make of them.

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
