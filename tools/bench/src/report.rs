//! A run's results: a table for people, JSON for programs.

use std::io::Write;
use std::path::Path;

use comfy_table::{CellAlignment, Table, presets};
use hdrhistogram::Histogram;
use serde_json::{Map, Value, json};

use crate::BenchError;

/// Nanoseconds up to ten minutes, three significant digits.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, 600_000_000_000, 3).expect("the bounds are constants that the crate accepts")
}

/// The distribution in microseconds.
pub(crate) fn latency(histogram: &Histogram<u64>) -> Value {
    let us = |nanos: u64| nanos as f64 / 1_000.0;
    json!({
        "min": us(histogram.min()),
        "p50": us(histogram.value_at_quantile(0.50)),
        "p90": us(histogram.value_at_quantile(0.90)),
        "p99": us(histogram.value_at_quantile(0.99)),
        "p99.9": us(histogram.value_at_quantile(0.999)),
        "p99.99": us(histogram.value_at_quantile(0.9999)),
        "max": us(histogram.max()),
        "mean": histogram.mean() / 1_000.0,
        "count": histogram.len(),
    })
}

/// Prints `report` on standard output and, if asked for, writes it to a file.
pub(crate) fn finish(report: &Value, json_file: Option<&Path>) -> Result<(), BenchError> {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    for (name, value) in rows(report) {
        table.add_row([name, value]);
    }
    if let Some(column) = table.column_mut(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    let text = format!("{table}\n");
    // A reader that went away (`| head`) is no failure of the benchmark.
    let _ = std::io::stdout().write_all(text.as_bytes());
    if let Some(path) = json_file {
        let text = format!("{report:#}\n");
        std::fs::write(path, text).map_err(|source| BenchError::File { path: path.display().to_string(), source })?;
    }
    Ok(())
}

/// The name and the formatted value of each field, with nested objects flattened.
pub(crate) fn rows(report: &Value) -> Vec<(String, String)> {
    let mut rows = Vec::new();
    if let Value::Object(object) = report {
        add_rows(&mut rows, "", object);
    }
    rows
}

fn add_rows(rows: &mut Vec<(String, String)>, prefix: &str, object: &Map<String, Value>) {
    for (key, value) in object {
        let name =
            if prefix.is_empty() { key.replace('_', " ") } else { format!("{prefix} {}", key.replace('_', " ")) };
        match value {
            Value::Object(inner) => add_rows(rows, &name, inner),
            Value::Null => {}
            Value::Number(number) => {
                let text = number.as_i64().map_or_else(|| fraction(number.as_f64().unwrap_or(0.0)), grouped);
                rows.push((name, text));
            }
            Value::String(text) => rows.push((name, text.clone())),
            other => rows.push((name, other.to_string())),
        }
    }
}

/// A number with fewer decimals the larger it is.
pub(crate) fn fraction(value: f64) -> String {
    match value.abs() {
        large if large >= 1_000.0 => grouped(value.round() as i64),
        middle if middle >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.3}"),
    }
}

/// `1234567` as `1,234,567`.
fn grouped(value: i64) -> String {
    let digits = value.unsigned_abs().to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3 + 1);
    if value < 0 {
        text.push('-');
    }
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests;
