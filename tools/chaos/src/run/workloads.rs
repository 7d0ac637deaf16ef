//! The clients that produce and consume during the faults, and the history that they record.
//!
//! - `load` describes the load, `clients` starts and stops the clients, `client` is their connection, and `history` records them.
//! - Plain clients: `producer`, `consumer`, `group_member`, `observer` and `rdkafka`.
//! - Groups that the broker assigns: `consumer_group` (KIP-848) and `share_group`, which `broker_assigned` prepares
//!   with `group_settings`.
//! - Transactional clients: `transactional_writer` and `copier`, both built on `transactional_producer`.
//! - `side_topics` are checked without the history: `compacted_topic`, `offset_checks` and `table`.
//! - `replayer` rereads the tiered topics, and `diskless` switches `diskless.enable`.

pub(super) mod broker_assigned;
pub(super) mod client;
pub(super) mod clients;
pub(super) mod compacted_topic;
pub(super) mod consumer;
pub(super) mod consumer_group;
pub(super) mod copier;
pub(super) mod diskless;
pub(super) mod group_member;
pub(super) mod group_settings;
pub(super) mod history;
pub(super) mod load;
pub(super) mod observer;
pub(super) mod offset_checks;
pub(super) mod producer;
pub(super) mod rdkafka;
pub(super) mod replayer;
pub(super) mod share_group;
pub(super) mod side_topics;
pub(super) mod table;
pub(super) mod transactional_producer;
pub(super) mod transactional_writer;
