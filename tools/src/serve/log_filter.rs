//! The log filter of this process: `JACKDAW_LOG` at startup, and then the levels of the broker loggers.

use jackdaw_broker::loggers;
use tracing::Level;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::reload::Handle;

const DEFAULT: &str = "info,openraft=off,zookeeper_client=off,object_store=warn";

/// The directives of `JACKDAW_LOG` in canonical form, or the default if it is unset or invalid.
pub(crate) fn startup_directives() -> String {
    match EnvFilter::try_from_env("JACKDAW_LOG").map(|filter| filter.to_string()) {
        Ok(directives) if directives.is_empty() => "off".to_owned(),
        Ok(directives) => directives,
        Err(_) => DEFAULT.to_owned(),
    }
}

/// Lets the broker loggers change the filter of this handle.
pub(crate) fn install<S: 'static>(startup: String, handle: Handle<EnvFilter, S>) {
    // A directive with a span or a field sets no level for a whole target.
    let plain: Vec<_> = startup.split(',').filter(|directive| !directive.contains(['[', ']'])).collect();
    let targets = plain.join(",").parse().unwrap_or_default();
    loggers::install(Box::new(Reloadable { startup, targets, handle }));
}

struct Reloadable<S> {
    startup: String,
    /// The same directives in a form that can be queried.
    targets: Targets,
    handle: Handle<EnvFilter, S>,
}

impl<S> loggers::Filter for Reloadable<S> {
    fn startup_level(&self, target: &str) -> LevelFilter {
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        levels.into_iter().find(|level| self.targets.would_enable(target, level)).into()
    }

    fn reload(&self, levels: &[(&'static str, LevelFilter)]) {
        // Of two directives for one target, the later one applies.
        let added: Vec<_> = levels.iter().map(|(target, level)| format!("{target}={level}")).collect();
        if let Err(error) = self.handle.reload(EnvFilter::new(format!("{},{}", self.startup, added.join(",")))) {
            tracing::error!(%error, "cannot change the log levels");
        }
    }
}
