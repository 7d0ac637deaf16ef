//! What a misuse detector reports, and the window that detectors count in.

use std::sync::Arc;

use jackdaw_protocol::misuse::Misuse;

/// One occurrence of a misuse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Observation {
    pub(crate) kind: Misuse,
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) group: Option<Arc<str>>,
    /// A phrase with numbers. It contains no text that a client chose.
    pub(crate) evidence: String,
    /// The numbers in the evidence.
    pub(crate) measures: Vec<(&'static str, u64)>,
}

impl Observation {
    /// `count` events in `elapsed_ms`. The evidence reads "`count` `events` in 1.5 s".
    pub(crate) fn new(kind: Misuse, count: u64, events: &str, elapsed_ms: u64) -> Observation {
        let evidence = format!("{count} {events} in {:.1} s", elapsed_ms.max(100) as f64 / 1_000.0);
        let measures = vec![("count", count), ("window_ms", elapsed_ms)];
        Observation { kind, topic: None, group: None, evidence, measures }
    }

    /// Continues the evidence with `phrase`, in which `{}` stands for the value.
    pub(crate) fn with(mut self, phrase: &str, name: &'static str, value: u64) -> Observation {
        self.evidence.push_str(&phrase.replace("{}", &value.to_string()));
        self.measures.push((name, value));
        self
    }

    pub(crate) fn of_topic(self, topic: Option<Arc<str>>) -> Observation {
        Observation { topic, ..self }
    }

    pub(crate) fn of_group(self, group: Arc<str>) -> Observation {
        Observation { group: Some(group), ..self }
    }
}

/// A number of events within some time.
#[derive(Clone, Copy)]
pub(crate) struct Threshold {
    pub(crate) count: u64,
    pub(crate) within_ms: u64,
}

/// Counts events up to a [`Threshold`]. It needs the time only for the first and the last event.
#[derive(Clone, Copy, Default)]
pub(crate) struct Window {
    count: u64,
    started_ms: u64,
}

/// The state of a [`Window`] after an event.
pub(crate) enum Counted {
    Open,
    /// The count was reached too late. The window begins again.
    Missed,
    /// The count was reached in so many milliseconds. The window begins again.
    Reached(u64),
}

impl Window {
    #[inline]
    pub(crate) fn add(&mut self, threshold: Threshold, now_ms: &impl Fn() -> u64) -> Counted {
        if self.count == 0 {
            self.started_ms = now_ms();
        }
        self.count += 1;
        if self.count < threshold.count {
            return Counted::Open;
        }
        self.count = 0;
        match now_ms().saturating_sub(self.started_ms) {
            elapsed_ms if elapsed_ms <= threshold.within_ms => Counted::Reached(elapsed_ms),
            _ => Counted::Missed,
        }
    }

    #[inline]
    pub(crate) fn reset(&mut self) {
        self.count = 0;
    }
}
