//! Configuration: every setting of Apache Kafka 4.4.0 under its Kafka name, parsed once, typed and documented.
//!
//! - [`table`]: the settings as data, by area. [`definition`]: the definition of one setting.
//! - [`load`]: the sources of values and their precedence. [`broker`]: the typed result, [`Config`].
//! - `providers`: `${...}` references in values. `images`: the variables of other projects' container images.
//! - `listener`: the listeners. `advertised`: their addresses where none is given.
//! - [`topic`]: topic settings, which override the broker's. [`size_rule`]: ensures that followers can fetch the largest batch.
//! - [`remote`]: tiered storage. `diskless`: diskless topics. `schemas`: the Schema Registry. `protection`: deletion protection.
//! - [`balancer`]: the balancer. [`internal_topics`]: the configs that the coordinators' topics must keep.
//! - [`default_min_isr`]: how the default `min.insync.replicas` of a replicated topic is stored.
//! - [`describe`]: the output of DescribeConfigs. [`dynamic`]: the settings that can change while the broker runs.
//! - `timer_caps`: the internal settings with which tests shorten fixed timers.

mod advertised;
pub mod alter;
pub mod authorization;
pub mod balancer;
pub mod broker;
mod checks;
pub mod client_metrics;
pub mod default_min_isr;
pub mod definition;
pub mod describe;
mod diskless;
pub mod dynamic;
mod error;
pub mod group;
mod hints;
mod images;
pub mod internal_topics;
mod invalid_value;
mod listener;
pub mod load;
mod memory;
pub mod protection;
mod providers;
pub mod quorum;
pub mod remote;
mod roles;
pub mod sasl;
pub mod saved;
pub mod schemas;
pub mod size_rule;
mod sources;
pub mod table;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod throttled;
mod timer_caps;
mod tls;
pub mod topic;
mod transactions;
mod values;

pub use jackdaw_storage::TimestampType;

pub use broker::Config;
pub use error::{ConfigError, ConfigErrors};
pub use listener::{Listener, SecurityProtocol};
pub use load::Loaded;
pub use memory::MIN_NODE_MEMORY;
pub use memory::MemoryLimits;
pub use quorum::Voter;
pub use roles::Roles;
pub use sources::{ConfigSources, read_file, read_named_file};
pub use sources::{PLACEHOLDER_HEADER, is_placeholder, mounts::is_in_image, volumes::unused_volumes};
pub use timer_caps::TimerCaps;
pub use topic::{CompressionType, MirrorMode, TopicConfig};
pub use transactions::TransactionSettings;
pub use values::Values;
