//! Broker loggers (KIP-412): log levels that change at run time, under Kafka's logger names.
//!
//! - **Levels belong to the process.** As in Kafka, they are not metadata: they change without a quorum, and a restart resets them.
//! - **A disabled level adds no work to a request.** The filter is evaluated once for each log statement after a change.
//! - **No logger covers a library.** Their debug output is not checked for secrets, so
//!   only `JACKDAW_LOG` sets their levels.

mod levels;
mod table;

use jackdaw_broker_core::config::alter::{AlterError, Change};
use jackdaw_broker_core::config::describe::Entry;
use parking_lot::Mutex;
use tracing::level_filters::LevelFilter;

use levels::Levels;
pub(crate) use table::{LEVEL_CHANGES, REQUESTS, THROTTLING};

/// The log filter of the process.
pub trait Filter: Send {
    /// The level that a `tracing` target had at startup.
    fn startup_level(&self, target: &str) -> LevelFilter;

    /// Replaces the filter by that of startup, with these levels of target prefixes.
    fn reload(&self, levels: &[(&'static str, LevelFilter)]);
}

static INSTALLED: Mutex<Option<(Box<dyn Filter>, Levels)>> = Mutex::new(None);

/// Lets requests change this filter. A program that embeds the broker and installs none has no loggers.
pub fn install(filter: Box<dyn Filter>) {
    *INSTALLED.lock() = Some((filter, Levels::default()));
}

/// Every logger with its effective level.
pub(crate) fn describe() -> Vec<Entry> {
    let installed = INSTALLED.lock();
    let Some((filter, levels)) = &*installed else { return Vec::new() };
    levels.describe(|target| filter.startup_level(target))
}

/// Applies all changes, or none. `on_applied` runs when they are in effect, before any later change.
pub(crate) fn alter(changes: &[Change], validate_only: bool, on_applied: impl FnOnce()) -> Result<(), AlterError> {
    let mut installed = INSTALLED.lock();
    let Some((filter, levels)) = &mut *installed else {
        return Err(AlterError::Request("The program that embeds this broker sets its log levels.".to_owned()));
    };
    let changed = levels.with(changes)?;
    if !validate_only && changed != *levels {
        filter.reload(&changed.of_targets(|target| filter.startup_level(target)));
        *levels = changed;
        on_applied();
    }
    Ok(())
}

/// Whether `kafka.request.logger` logs each request.
pub(crate) fn logs_requests() -> bool {
    tracing::enabled!(target: REQUESTS, tracing::Level::DEBUG)
}
