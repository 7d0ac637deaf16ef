//! The response to one scrape. Each part of the broker adds its own metrics to a [`Scrape`].
//!
//! A part has a method `collect(&self, scrape: &mut Scrape)`, which `http::metrics::render` calls:
//!
//! ```text
//! scrape.gauge("jackdaw_connections", "Open client connections", self.count());
//! let mut bytes = scrape.counters("kafka_server_brokertopicmetrics_bytesin_total", "Bytes produced, by topic");
//! for topic in topics {
//!     bytes.add(&Labels::new(&[("topic", &topic.name)]), topic.bytes_in.load(Relaxed));
//! }
//! ```
//!
//! `collect` runs on the metrics thread. It must not wait for a disk, or for a lock that is held during disk IO. Each
//! metric is added once, also when it has no series, and has a row in `docs/reference/metrics.md`.
//!
//! Values that are read at scrape time are written straight into the response: copying the series of 10,000 partitions
//! into a `prometheus_client` registry would take several times as long. Metrics of that library go into
//! [`Scrape::registry`].

use std::collections::BTreeSet;
use std::fmt::{self, Display, Write};
use std::hash::{DefaultHasher, Hasher};

use jackdaw_broker_core::latency::{BOUNDS_MICROS, Latencies};
use jackdaw_security::text::needs_escape;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::registry::Registry;

/// The most series of one metric in a scrape.
pub(crate) const MAX_SERIES: usize = 20_000;
/// The longest label value, before escaping. A hash replaces the rest, so that different values stay different series.
const MAX_LABEL_BYTES: usize = 512;

/// The exposition format of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// OpenMetrics 1.0.
    OpenMetrics,
    /// Prometheus' text format, version 0.0.4.
    Text,
}

/// The labels of a series, rendered once so that several metrics can share them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Labels(String);

impl Labels {
    /// No labels.
    pub(crate) const NONE: &Labels = &Labels(String::new());

    /// Renders names and values. Names must be valid label names. Values may be any text that a client chose.
    pub(crate) fn new(pairs: &[(&str, &dyn Display)]) -> Labels {
        let mut labels = Labels(String::with_capacity(64));
        for (name, value) in pairs {
            labels.push(name, *value);
        }
        labels
    }

    /// These labels and one more.
    pub(crate) fn with(&self, name: &str, value: &dyn Display) -> Labels {
        let mut labels = Labels(String::with_capacity(self.0.len() + name.len() + 16));
        labels.0.push_str(&self.0);
        labels.push(name, value);
        labels
    }

    fn push(&mut self, name: &str, value: &dyn Display) {
        let separator = if self.0.is_empty() { "" } else { "," };
        self.0.extend([separator, name, "=\""]);
        let mut written = LabelValue { text: &mut self.0, bytes: 0, rest: None };
        // Writing to a string does not fail.
        let _ = write!(written, "{value}");
        if let Some(rest) = written.rest {
            self.0 += &format!("...{:016x}", rest.finish());
        }
        self.0.push('"');
    }
}

/// Escapes a label value. The formats escape no control character except the newline, so those are first written as
/// in Rust source, as in the log.
struct LabelValue<'a> {
    text: &'a mut String,
    /// The length of the value so far.
    bytes: usize,
    /// The hash of what exceeds [`MAX_LABEL_BYTES`].
    rest: Option<DefaultHasher>,
}

impl LabelValue<'_> {
    fn push(&mut self, character: char) {
        if matches!(character, '\\' | '"') {
            self.text.push('\\');
        }
        self.text.push(character);
    }
}

impl Write for LabelValue<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for (at, character) in text.char_indices() {
            self.bytes += character.len_utf8();
            if self.bytes > MAX_LABEL_BYTES {
                self.rest.get_or_insert_default().write(&text.as_bytes()[at..]);
                break;
            }
            if needs_escape(character) {
                character.escape_default().for_each(|part| self.push(part));
            } else {
                self.push(character);
            }
        }
        Ok(())
    }
}

/// The value of a sample.
pub(crate) trait Value: Copy {
    /// Appends the value to `text`.
    fn write(self, text: &mut String);

    /// An unknown value has no series.
    fn is_known(self) -> bool {
        true
    }
}

impl<V: Value> Value for Option<V> {
    fn write(self, text: &mut String) {
        if let Some(value) = self {
            value.write(text);
        }
    }

    fn is_known(self) -> bool {
        self.is_some_and(V::is_known)
    }
}

macro_rules! integer_values {
    ($($integer:ty),*) => {$(
        impl Value for $integer {
            fn write(self, text: &mut String) {
                let _ = write!(text, "{self}");
            }
        }
    )*};
}

integer_values!(i32, i64, u32, u64, usize);

impl Value for bool {
    fn write(self, text: &mut String) {
        text.push(if self { '1' } else { '0' });
    }
}

impl Value for f64 {
    fn write(self, text: &mut String) {
        if self.is_infinite() {
            text.push_str(if self > 0.0 { "+Inf" } else { "-Inf" });
        } else {
            let _ = write!(text, "{self:?}");
        }
    }
}

/// A response in the making.
pub(crate) struct Scrape {
    format: Format,
    text: String,
    registry: Registry,
    /// The metrics that exceeded a limit, each with the number of series that it omits.
    omitted: Vec<(String, usize)>,
}

impl Scrape {
    pub(crate) fn new(format: Format) -> Scrape {
        Scrape { format, text: String::new(), registry: Registry::with_prefix("jackdaw"), omitted: Vec::new() }
    }

    /// The registry for metrics of `prometheus_client`. It adds the prefix `jackdaw_` to their names.
    pub(crate) fn registry(&mut self) -> &mut Registry {
        &mut self.registry
    }

    /// Adds a gauge without labels.
    pub(crate) fn gauge(&mut self, name: &str, help: &str, value: impl Value) {
        self.gauges(name, help).add(Labels::NONE, value);
    }

    /// Adds a counter without labels. `name` ends in `_total`.
    pub(crate) fn counter(&mut self, name: &str, help: &str, value: impl Value) {
        self.counters(name, help).add(Labels::NONE, value);
    }

    /// Adds a gauge with a series for each row.
    pub(crate) fn gauge_rows<R, V: Value>(
        &mut self,
        name: &str,
        help: &str,
        rows: &[(Labels, R)],
        value: impl Fn(&R) -> V,
    ) {
        let mut series = self.gauges(name, help);
        for (labels, row) in rows {
            series.add(labels, value(row));
        }
    }

    /// Begins a gauge with labels.
    pub(crate) fn gauges<'a>(&'a mut self, name: &'a str, help: &str) -> Series<'a> {
        self.begin(name, name, "gauge", help)
    }

    /// Begins a counter with labels. `name` ends in `_total`.
    pub(crate) fn counters<'a>(&'a mut self, name: &'a str, help: &str) -> Series<'a> {
        let family = match self.format {
            Format::OpenMetrics => name.strip_suffix("_total").unwrap_or(name),
            Format::Text => name,
        };
        self.begin(name, family, "counter", help)
    }

    /// Begins a histogram, whose series are added with [`Series::add_histogram`].
    pub(crate) fn histograms<'a>(&'a mut self, name: &'a str, help: &str) -> Series<'a> {
        self.begin(name, name, "histogram", help)
    }

    fn begin<'a>(&'a mut self, name: &'a str, family: &str, kind: &str, help: &str) -> Series<'a> {
        self.text.extend(["# HELP ", family, " ", help, "\n# TYPE ", family, " ", kind, "\n"]);
        Series { scrape: self, name, count: 0 }
    }

    /// Reports in `jackdaw_metrics_omitted_series` that a limit of the caller left out `series` series of the metric
    /// `name`.
    pub(crate) fn omit(&mut self, name: &str, series: usize) {
        match self.omitted.iter_mut().find(|(known, _)| known == name) {
            Some((_, count)) => *count += series,
            None if series > 0 => self.omitted.push((name.to_owned(), series)),
            None => {}
        }
    }

    /// The body of the response.
    ///
    /// # Errors
    /// A metric in the registry cannot be encoded.
    pub(crate) fn finish(mut self) -> Result<String, fmt::Error> {
        let omitted = std::mem::take(&mut self.omitted);
        let help = "Series that this scrape omits because the metric exceeds its limit";
        let mut series = self.gauges("jackdaw_metrics_omitted_series", help);
        for (name, count) in &omitted {
            series.add(&Labels::new(&[("metric", name)]), *count);
        }
        let mut registered = String::new();
        encode_registry(&mut registered, &self.registry)?;
        match self.format {
            Format::OpenMetrics => self.text.extend([registered.as_str(), "# EOF\n"]),
            Format::Text => self.text.push_str(&older_text(&registered)),
        }
        Ok(self.text)
    }
}

/// The series of one metric. Those past [`MAX_SERIES`] are omitted and counted.
pub(crate) struct Series<'a> {
    scrape: &'a mut Scrape,
    name: &'a str,
    count: usize,
}

impl Series<'_> {
    /// Adds a series of a gauge or counter. No two series of a metric may have the same labels.
    pub(crate) fn add(&mut self, labels: &Labels, value: impl Value) {
        if value.is_known() && self.admit() {
            self.sample("", labels, value);
        }
    }

    /// Adds a series of a histogram. `counts[i]` is the number of observations above `bounds[i - 1]` and at most
    /// `bounds[i]`. Counts past the last bound are those of larger observations.
    pub(crate) fn add_histogram(&mut self, labels: &Labels, bounds: &[f64], counts: &[u64], sum: f64) {
        if !self.admit() {
            return;
        }
        let mut cumulative = 0;
        for (bound, count) in bounds.iter().zip(counts) {
            cumulative += count;
            self.sample("_bucket", &labels.with("le", &format_args!("{bound:?}")), cumulative);
        }
        let total: u64 = counts.iter().sum();
        self.sample("_bucket", &labels.with("le", &"+Inf"), total);
        self.sample("_sum", labels, sum);
        self.sample("_count", labels, total);
    }

    /// Adds a series of a histogram of durations, in seconds.
    pub(crate) fn add_latencies(&mut self, labels: &Labels, latencies: &Latencies) {
        let seconds = |micros: u64| micros as f64 / 1e6;
        self.add_histogram(labels, &BOUNDS_MICROS.map(seconds), &latencies.counts, seconds(latencies.sum_micros));
    }

    fn admit(&mut self) -> bool {
        self.count += 1;
        let fits = self.count <= MAX_SERIES;
        if !fits {
            self.scrape.omit(self.name, 1);
        }
        fits
    }

    fn sample(&mut self, suffix: &str, labels: &Labels, value: impl Value) {
        let text = &mut self.scrape.text;
        text.extend([self.name, suffix]);
        if !labels.0.is_empty() {
            text.extend(["{", &labels.0, "}"]);
        }
        text.push(' ');
        value.write(text);
        text.push('\n');
    }
}

/// Converts OpenMetrics to Prometheus' text format, version 0.0.4, in which a counter has the name of its samples and
/// the comments `UNIT` and `EOF` do not exist.
fn older_text(text: &str) -> String {
    let counter = |line: &'_ str| line.strip_prefix("# TYPE ")?.strip_suffix(" counter").map(str::to_owned);
    let counters: BTreeSet<String> = text.lines().filter_map(counter).collect();
    let mut older = String::with_capacity(text.len() + 32 * counters.len());
    for line in text.lines() {
        let mut words = line.splitn(4, ' ');
        match (words.next(), words.next(), words.next(), words.next()) {
            (Some("#"), Some("UNIT" | "EOF"), ..) => continue,
            (Some("#"), Some(kind), Some(name), Some(rest)) if counters.contains(name) => {
                older.extend(["# ", kind, " ", name, "_total ", rest]);
            }
            _ => older.push_str(line),
        }
        older.push('\n');
    }
    older
}

#[cfg(test)]
mod tests;
