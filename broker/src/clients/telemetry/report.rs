//! The series of one push. A client's metric name is a label value, so no client can add a metric to the scrape.

use std::collections::BTreeMap;

use jackdaw_protocol::otlp::{self, Error, Metric, Value};

use super::subscriptions::{Client, Subscription};
use crate::metrics::scrape::Labels;

/// The most data points that are read from one push.
const MAX_POINTS: usize = 1_000;
/// A series is omitted if its name, or the name or value of one of its attributes, is longer.
const MAX_TEXT_BYTES: usize = 256;
/// A series is omitted if its attributes exceed these limits.
const MAX_ATTRIBUTES: usize = 16;
const MAX_ATTRIBUTE_BYTES: usize = 512;
/// The labels that the broker or Prometheus sets. An attribute of such a name gets a prefix.
const RESERVED: [&str; 8] =
    ["name", "client_id", "client_instance_id", "principal", "instance", "job", "le", "quantile"];

#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) gauges: BTreeMap<Labels, f64>,
    pub(super) counters: BTreeMap<Labels, f64>,
    /// The series that exceeded a limit.
    pub(super) omitted: usize,
}

/// The attributes of a series, by label name.
#[derive(Clone, Default)]
struct Attributes<'a> {
    values: BTreeMap<String, Value<'a>>,
    bytes: usize,
    is_too_large: bool,
}

impl<'a> Attributes<'a> {
    fn add(&mut self, key: &str, value: Value<'a>) {
        let value_bytes = if let Value::Text(text) = value { text.len() } else { 0 };
        self.bytes += key.len() + value_bytes;
        self.is_too_large |= key.len().max(value_bytes) > MAX_TEXT_BYTES
            || self.values.len() >= MAX_ATTRIBUTES
            || self.bytes > MAX_ATTRIBUTE_BYTES;
        // To Prometheus, an empty label is the same as none.
        if !self.is_too_large && !matches!(value, Value::Text("")) {
            self.values.insert(label_name(key), value);
        }
    }
}

fn label_name(key: &str) -> String {
    let valid = |character: char| if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '_' };
    let name: String = key.chars().map(valid).collect();
    let is_usable = name.starts_with(|first: char| first.is_ascii_alphabetic()) && !RESERVED.contains(&name.as_str());
    if is_usable { name } else { format!("attribute_{name}") }
}

impl Report {
    /// Decodes the subscribed metrics of a push. Deltas are added to the `previous` report.
    pub(super) fn decode(
        payload: &[u8],
        client: &Client,
        subscription: &Subscription,
        previous: Option<&Report>,
    ) -> Result<Report, Error> {
        let of_client = Labels::new(&[
            ("client_id", &client.client_id),
            ("client_instance_id", &client.instance_name()),
            ("principal", &client.principal),
        ]);
        let (mut report, mut points) = (Report::default(), 0);
        otlp::resources(payload, |resource| {
            let mut common = Attributes::default();
            resource.attributes(|key, value| common.add(key, value))?;
            resource.metrics(|metric| {
                if !subscription.includes(metric.name) {
                    return Ok(());
                }
                for point in metric.points() {
                    let point = point?;
                    let Some(value) = point.value()? else { continue };
                    points += 1;
                    if points > MAX_POINTS || metric.name.len() > MAX_TEXT_BYTES {
                        report.omitted += 1;
                        continue;
                    }
                    let mut attributes = common.clone();
                    point.attributes(|key, value| attributes.add(key, value))?;
                    report.add(&metric, &of_client, &attributes, value, previous);
                }
                Ok(())
            })
        })?;
        Ok(report)
    }

    fn add(
        &mut self,
        metric: &Metric<'_>,
        client: &Labels,
        attributes: &Attributes<'_>,
        value: f64,
        previous: Option<&Report>,
    ) {
        if attributes.is_too_large {
            self.omitted += 1;
            return;
        }
        let named = client.with("name", &metric.name);
        let labels = attributes.values.iter().fold(named, |labels, (name, value)| labels.with(name, value));
        let (series, before) = match metric.is_monotonic {
            true => (&mut self.counters, previous.map(|report| &report.counters)),
            false => (&mut self.gauges, previous.map(|report| &report.gauges)),
        };
        let base = before.filter(|_| metric.is_delta).and_then(|before| before.get(&labels));
        let value = base.map_or(value, |base| base + value);
        // Java reports NaN for an average of no samples. OpenMetrics forbids that in a counter, and a negative value.
        if !value.is_nan() && (value >= 0.0 || !metric.is_monotonic) {
            series.insert(labels, value);
        }
    }

    pub(super) fn series(&self) -> usize {
        self.gauges.len() + self.counters.len()
    }

    /// A report that omits all series of this one.
    pub(super) fn into_omitted(self) -> Report {
        Report { omitted: self.omitted + self.series(), ..Report::default() }
    }
}

#[cfg(test)]
mod tests;
