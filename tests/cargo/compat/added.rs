//! The documented public names that were added since the last release. A release moves them to `released.rs`.

listed! {
    jackdaw_broker_core::metadata::mirrors, jackdaw_broker::metadata::mirrors { Mirror(.source_brokers) }
}
