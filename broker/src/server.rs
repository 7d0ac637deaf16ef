//! The Kafka protocol server: listeners, and the task of each client connection.

pub(crate) mod connection;
pub(crate) mod listener;
pub(crate) mod pre_auth;
pub(crate) mod response_queue;
pub(crate) mod startup_listener;
