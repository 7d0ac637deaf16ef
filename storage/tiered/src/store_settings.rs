//! The broker settings that select an object store, for the commands that start brokers on a mock store.

use crate::StoreConfig;

/// `KEY=VALUE` for the URL, the endpoint, the region and the keys.
pub fn lines(config: &StoreConfig) -> Vec<String> {
    let values = [
        ("url", Some(&config.url)),
        ("endpoint", config.endpoint.as_ref()),
        ("region", config.region.as_ref()),
        ("access.key.id", config.access_key.as_ref()),
        ("secret.access.key", config.secret_key.as_ref()),
    ];
    values.into_iter().filter_map(|(key, value)| Some(format!("remote.log.storage.{key}={}", value?))).collect()
}
