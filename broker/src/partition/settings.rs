//! The topic settings that every batch needs, readable without a load of the whole configuration.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use jackdaw_broker_core::config::TopicConfig;

#[derive(Default)]
pub(super) struct BatchSettings {
    flushes: AtomicBool,
    write_caching: AtomicBool,
    min_isr: AtomicUsize,
}

impl BatchSettings {
    pub(super) fn of(config: &TopicConfig) -> BatchSettings {
        let settings = BatchSettings::default();
        settings.update(config);
        settings
    }

    pub(super) fn update(&self, config: &TopicConfig) {
        self.flushes.store(config.flush_messages < i64::MAX || config.flush_ms < i64::MAX, Ordering::Release);
        self.write_caching.store(config.write_caching, Ordering::Release);
        self.min_isr.store(usize::try_from(config.min_insync_replicas).unwrap_or(1), Ordering::Release);
    }

    /// Whether `flush.messages` or `flush.ms` is set.
    pub(super) fn flushes(&self) -> bool {
        self.flushes.load(Ordering::Acquire)
    }

    pub(super) fn write_caching(&self) -> bool {
        self.write_caching.load(Ordering::Acquire)
    }

    pub(super) fn min_isr(&self) -> usize {
        self.min_isr.load(Ordering::Acquire)
    }
}
