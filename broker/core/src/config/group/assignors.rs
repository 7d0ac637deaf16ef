//! The settings that list server-side assignors.
//!
//! Kafka takes short names and Java class names. Jackdaw loads no classes, and earlier releases started with any value, so
//! an unknown entry is skipped with a warning.

use crate::config::values::Values;

/// A setting and its built-in assignors.
pub(super) struct Assignors {
    setting: &'static str,
    /// The short name and the simple name of Kafka's class, in the order of the setting's default.
    built_in: &'static [(&'static str, &'static str)],
}

pub(super) const CONSUMER: Assignors = Assignors {
    setting: "group.consumer.assignors",
    built_in: &[("uniform", "UniformAssignor"), ("range", "RangeAssignor")],
};
const SHARE: Assignors = Assignors { setting: "group.share.assignors", built_in: &[("simple", "SimpleAssignor")] };
pub(super) const STREAMS: Assignors =
    Assignors { setting: "group.streams.assignors", built_in: &[("sticky", "StickyTaskAssignor")] };

impl Assignors {
    fn short_name(&self, entry: &str) -> Option<&'static str> {
        let class = entry.strip_prefix("org.apache.kafka.coordinator.group.").and_then(|path| path.rsplit('.').next());
        self.built_in.iter().find(|(name, built_in)| entry == *name || class == Some(*built_in)).map(|(name, _)| *name)
    }

    /// The short names of the listed assignors, or of all built-in ones if the setting lists none of them.
    pub(super) fn enabled(&self, values: &Values) -> Vec<String> {
        let mut names = Vec::new();
        for name in values.list(self.setting).iter().filter_map(|entry| self.short_name(entry)) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        if names.is_empty() {
            names.extend(self.built_in.iter().map(|(name, _)| *name));
        }
        names.into_iter().map(str::to_owned).collect()
    }
}

/// Adds a warning for each listed assignor that is not built in.
pub(in crate::config) fn warn_of_unknown(values: &Values, warnings: &mut Vec<String>) {
    for assignors in [CONSUMER, SHARE, STREAMS] {
        for entry in values.list(assignors.setting).iter().filter(|entry| assignors.short_name(entry).is_none()) {
            warnings.push(format!(
                "{} lists {entry}, which is ignored: Jackdaw loads no Java classes. The enabled assignors are: {}.",
                assignors.setting,
                assignors.enabled(values).join(", ")
            ));
        }
    }
}
