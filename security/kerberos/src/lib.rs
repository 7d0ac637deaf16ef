//! SASL GSSAPI (RFC 4752) with the system's MIT Kerberos library.
//!
//! - `library`: loads the library at its first use, and wraps its calls. It has all of this crate's unsafe code.
//! - `server`: verifies tickets with a keytab.
//! - `client`: obtains and caches tickets.
//!
//! `jackdaw_security::sasl::kerberos` has the settings and the rules for principals. The library does all cryptography, and checks
//! clocks, lifetimes and replays.
//!
//! # Invariants
//!
//! - Only the first step of an exchange uses files or the KDC. It is `async`, and runs on a bounded number of blocking threads.
//! - The principal comes from the ticket alone. As in Kafka, the client's authorization id is ignored.

pub mod client;
mod library;
pub mod server;

/// The bit for "no security layer". Kafka wraps no requests, and leaves their protection to TLS.
const NO_LAYER: u8 = 1;
/// The server's offer and the client's choice: the layers, and the largest wrapped message, which is 0 without a layer.
const LAYER_MESSAGE: [u8; 4] = [NO_LAYER, 0, 0, 0];
