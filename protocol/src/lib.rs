//! Kafka's wire protocol: encoding and decoding.
//!
//! This crate has no sockets, files, async code or clock. Bytes from a peer are never trusted: every length is checked
//! against the available bytes before it is used to allocate or index.
//!
//! Reading order:
//!
//! 1. [`frame`]: splits a byte stream into frames and reads request headers.
//! 2. [`guard`]: validates a body before it is decoded, so that no claimed count can exhaust memory.
//! 3. [`messages`]: Kafka's messages, from the `kafka-protocol` crate. Decode guarded [`bytes::Bytes`] only.
//! 4. [`produce`], [`fetch`]: the only messages that are decoded and encoded by hand.
//! 5. [`splice`]: encodes a response around record bytes without copying them.
//! 6. [`records`]: record batches: a validated view, patching, iteration, compression, building.
//! 7. [`wire`]: the primitive types of headers and of the records of internal topics.
//! 8. [`extensions`]: Jackdaw's additions to Kafka's protocol, used between its nodes and tools.
//! 9. [`login`]: the client side of SASL authentication, independent of the transport.
//! 10. [`crc`]: the batch checksum. [`log_facts`]: the log statistics that Jackdaw's tools can request.
//!
//! Request handling is in `jackdaw-broker`, and record storage in `jackdaw-storage`.

#![deny(missing_docs)]

mod compat;
pub mod crc;
pub mod extensions;
pub mod fetch;
pub mod frame;
pub mod guard;
pub mod log_facts;
pub mod login;
pub mod messages;
pub mod produce;
pub mod records;
pub mod splice;
pub mod wire;
