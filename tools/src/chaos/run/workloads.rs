//! The clients that produce and consume during the faults, and the history that they record.

pub(super) mod client;
pub(super) mod clients;
pub(super) mod compacted_topic;
pub(super) mod consumer;
pub(super) mod copier;
pub(super) mod group_member;
pub(super) mod history;
pub(super) mod load;
pub(super) mod observer;
pub(super) mod offset_checks;
pub(super) mod producer;
pub(super) mod rdkafka;
pub(super) mod side_topics;
pub(super) mod transactional_producer;
pub(super) mod transactional_writer;
