//! The report of `--html`: one page without scripts or external resources.

mod chart;

use std::io;

use askama::Template;
use hdrhistogram::Histogram;
use jackdaw_client::{escape, human};
use jackdaw_terminal::output::visible;
use serde_json::Value;

use self::chart::{Axis, Line};

use crate::phase::Plan;
use crate::report;
use crate::timeline::{PERCENTILES, Point, Timeline};

const MIB: f64 = (1 << 20) as f64;

/// The values at the top of the page, if the summary has them: label, JSON pointer, and format.
type Headline = (&'static str, &'static str, fn(f64) -> String);
const HEADLINES: [Headline; 12] = [
    ("Records per second", "/records_per_second", report::fraction),
    ("Requests per second", "/requests_per_second", report::fraction),
    ("Connections per second", "/connections_per_second", report::fraction),
    ("MiB per second", "/mib_per_second", report::fraction),
    ("Latency p50", "/latency_us/p50", microseconds),
    ("Latency p99", "/latency_us/p99", microseconds),
    ("Round trip p50", "/round_trip_us/p50", microseconds),
    ("Round trip p99", "/round_trip_us/p99", microseconds),
    ("End to end p50", "/end_to_end_us/p50", microseconds),
    ("End to end p99", "/end_to_end_us/p99", microseconds),
    ("Redelivered records", "/redelivered_records", short),
    ("Duration", "/seconds", seconds),
];

/// A completed run.
pub(crate) struct Run<'a> {
    pub(crate) broker: &'a str,
    pub(crate) started_ms: i64,
    /// The command line without the program.
    pub(crate) arguments: Vec<String>,
    /// The report of `--json`.
    pub(crate) summary: &'a Value,
    pub(crate) phases: Vec<(Plan, Timeline)>,
}

#[derive(Template)]
#[template(path = "report.html")]
struct Page {
    benchmark: String,
    broker: String,
    started: String,
    version: &'static str,
    command: String,
    headlines: Vec<(&'static str, String)>,
    sections: Vec<Section>,
    tables: [(&'static str, Vec<(String, String)>); 2],
}

/// The charts of one phase.
struct Section {
    name: &'static str,
    note: String,
    figures: Vec<Figure>,
}

struct Figure {
    title: String,
    legend: Vec<&'static str>,
    svg: String,
}

/// The page for a run.
pub(crate) fn render(run: Run<'_>) -> io::Result<String> {
    let mut results = run.summary.as_object().cloned().unwrap_or_default();
    results.retain(|key, _| key != "command" && key != "settings");
    let rows = |object: &Value| report::rows(object).into_iter().map(|(name, value)| (name, visible(&value))).collect();
    let headline = |(label, pointer, format): Headline| Some((label, format(run.summary.pointer(pointer)?.as_f64()?)));
    let arguments: Vec<String> = run.arguments.iter().map(|argument| escape::shell_word(argument)).collect();
    let sections: Result<_, _> = run.phases.into_iter().map(|(plan, timeline)| section(plan, timeline)).collect();
    let page = Page {
        benchmark: run.summary["command"].as_str().unwrap_or_default().to_owned(),
        broker: visible(run.broker),
        started: human::time_text(run.started_ms / 1000 * 1000),
        version: env!("CARGO_PKG_VERSION"),
        command: format!("jackdaw {}", arguments.join(" ")),
        headlines: HEADLINES.into_iter().filter_map(headline).collect(),
        sections: sections.map_err(io::Error::other)?,
        tables: [("Results", rows(&Value::Object(results))), ("Settings", rows(&run.summary["settings"]))],
    };
    page.render().map_err(io::Error::other)
}

fn section(plan: Plan, timeline: Timeline) -> Result<Section, chart::Error> {
    let latency = timeline.latency();
    let points = timeline.into_points();
    let Some(first) = points.first() else {
        return Ok(Section { name: plan.name, note: "Nothing was measured.".to_owned(), figures: Vec::new() });
    };
    let mut note = format!("Each point covers {}.", seconds(first.to - first.from));
    let mut figures = vec![throughput(plan.unit, &points, |point| point.per_second)?];
    if points.iter().any(|point| point.bytes_per_second > 0.0) {
        figures.push(throughput("MiB", &points, |point| point.bytes_per_second / MIB)?);
    }
    if latency.is_empty() {
        note.push_str(" Requests with acks=0 have no response, so their latency is unknown.");
    } else {
        figures.extend([latency_over_time(&points, &latency)?, distribution(&latency)?]);
    }
    Ok(Section { name: plan.name, note, figures })
}

fn line(points: &[Point], value: impl Fn(&Point) -> Option<f64>) -> Line {
    points.iter().map(|point| Some((f64::midpoint(point.from, point.to), value(point)?))).collect()
}

fn time_axis(points: &[Point]) -> Axis {
    Axis { range: 0.0..points.last().map_or(1.0, |point| point.to), labels: 7, format: seconds }
}

/// A logarithmic axis of whole decades. Its values are the logarithms of nanoseconds.
fn latency_axis(latency: &Histogram<u64>) -> Axis {
    let (low, high) = (log(latency.min()).floor(), log(latency.max()).floor() + 1.0);
    Axis { range: low..high, labels: (high - low) as usize + 1, format: |log| seconds(10_f64.powf(log - 9.0)) }
}

fn log(nanoseconds: u64) -> f64 {
    (nanoseconds.max(1) as f64).log10()
}

fn throughput(unit: &str, points: &[Point], value: fn(&Point) -> f64) -> Result<Figure, chart::Error> {
    let highest = points.iter().map(value).fold(0.001, f64::max);
    let y = Axis { range: 0.0..highest * 1.1, labels: 6, format: short };
    let svg = chart::draw(time_axis(points), y, &[line(points, |point| Some(value(point)))])?;
    Ok(Figure { title: format!("Throughput in {unit} per second"), legend: Vec::new(), svg })
}

fn latency_over_time(points: &[Point], latency: &Histogram<u64>) -> Result<Figure, chart::Error> {
    let percentile = |index: usize| line(points, |point| Some(log(point.latency?[index])));
    let lines: Vec<Line> = (0..PERCENTILES.len()).map(percentile).collect();
    let svg = chart::draw(time_axis(points), latency_axis(latency), &lines)?;
    Ok(Figure { title: "Latency over time".to_owned(), legend: PERCENTILES.map(|(name, _)| name).to_vec(), svg })
}

/// Latency by percentile. The horizontal axis counts nines, so 2 is p99, and ends where the samples do.
fn distribution(latency: &Histogram<u64>) -> Result<Figure, chart::Error> {
    let nines = (latency.len() as f64).log10().floor().clamp(1.0, 6.0);
    let point = |step: u32| {
        let x = nines * f64::from(step) / 120.0;
        Some((x, log(latency.value_at_quantile(1.0 - 0.1_f64.powf(x)))))
    };
    let format = |nines: f64| format!("p{:.*}", (nines as usize).saturating_sub(2), 100.0 - 10_f64.powf(2.0 - nines));
    let x = Axis { range: 0.0..nines, labels: nines as usize + 1, format };
    let svg = chart::draw(x, latency_axis(latency), &[(0..=120).map(point).collect()])?;
    Ok(Figure { title: "Latency by percentile".to_owned(), legend: Vec::new(), svg })
}

/// Three significant digits, without trailing zeros.
fn significant(value: f64) -> String {
    let decimals = if value > 0.0 { (2.0 - value.log10().floor()).clamp(0.0, 6.0) as usize } else { 0 };
    let text = format!("{value:.decimals$}");
    if decimals > 0 { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

/// `950`, `1.5k`, `20M`.
fn short(value: f64) -> String {
    match value {
        999_500.0.. => format!("{}M", significant(value / 1e6)),
        999.5.. => format!("{}k", significant(value / 1e3)),
        _ => significant(value),
    }
}

/// `250 µs`, `1.5 ms`, `20 s`, `1h 30m`.
fn seconds(value: f64) -> String {
    match value {
        1_000.0.. => human::duration((value * 1e3) as i64),
        0.9995.. => format!("{} s", significant(value)),
        0.000_999_5.. => format!("{} ms", significant(value * 1e3)),
        1e-12.. => format!("{} µs", significant(value * 1e6)),
        _ => "0".to_owned(),
    }
}

fn microseconds(value: f64) -> String {
    seconds(value / 1e6)
}

#[cfg(test)]
mod tests;
