//! The tables of `top`: their columns, and the formatting, filtering and sorting of their rows. Pure.

use std::cmp::Ordering;

use indicatif::{HumanBytes, HumanCount};
use jackdaw_admin::figure::Figure;
use jackdaw_client::human;
use jackdaw_terminal::output::visible;
use ratatui::text::Span;
use serde_json::Value;

/// Shown for a value that the cluster did not report.
pub(super) const UNKNOWN: &str = "-";

/// What a table lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Brokers,
    Topics,
    Groups,
    Clients,
}

/// How a column's values are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Id,
    Count,
    Rate,
    Bytes,
    /// 1 is 100 %.
    Share,
    Seconds,
}

/// One column of a table.
pub(super) struct Column {
    pub(super) title: &'static str,
    /// Its field in JSON.
    pub(super) key: &'static str,
    kind: Kind,
}

const fn column(title: &'static str, key: &'static str, kind: Kind) -> Column {
    Column { title, key, kind }
}

// A narrow terminal loses the last columns first.
const BROKERS: &[Column] = &[
    column("BROKER", "id", Kind::Id),
    column("STATE", "state", Kind::Text),
    column("MSG/S", "messages_in_per_second", Kind::Rate),
    column("IN/S", "bytes_in_per_second", Kind::Bytes),
    column("OUT/S", "bytes_out_per_second", Kind::Bytes),
    column("REQ/S", "requests_per_second", Kind::Rate),
    column("CPU", "cpu_cores", Kind::Share),
    column("DISK", "disk_used_share", Kind::Share),
    column("MEMORY", "resident_bytes", Kind::Bytes),
    column("CONNS", "connections", Kind::Count),
    column("LEADERS", "leaders", Kind::Count),
    column("ADDRESS", "address", Kind::Text),
    column("VERSION", "version", Kind::Text),
];
const TOPICS: &[Column] = &[
    column("TOPIC", "name", Kind::Text),
    column("MSG/S", "messages_in_per_second", Kind::Rate),
    column("IN/S", "bytes_in_per_second", Kind::Bytes),
    column("OUT/S", "bytes_out_per_second", Kind::Bytes),
    column("DISK-WAIT", "disk_wait_share", Kind::Share),
    column("SIZE", "bytes", Kind::Bytes),
    column("PARTITIONS", "partitions", Kind::Count),
    column("RECORDS", "records", Kind::Count),
    column("UNDER-REPL", "under_replicated", Kind::Count),
    column("OFFLINE", "without_leader", Kind::Count),
];
const GROUPS: &[Column] = &[
    column("GROUP", "name", Kind::Text),
    column("LAG", "lag", Kind::Count),
    column("BEHIND", "lag_seconds", Kind::Seconds),
    column("STATE", "state", Kind::Text),
    column("MEMBERS", "members", Kind::Count),
    column("TYPE", "type", Kind::Text),
    column("TOPICS", "topics", Kind::Text),
];
const CLIENTS: &[Column] = &[
    column("CLIENT", "client_id", Kind::Text),
    column("REQ/S", "requests_per_second", Kind::Rate),
    column("IN/S", "bytes_in_per_second", Kind::Bytes),
    column("OUT/S", "bytes_out_per_second", Kind::Bytes),
    column("DISK-WAIT", "disk_wait_share", Kind::Share),
    column("CONNS", "connections", Kind::Count),
    column("HOST", "host", Kind::Text),
    column("PRINCIPAL", "principal", Kind::Text),
    column("SOFTWARE", "software", Kind::Text),
];

impl Subject {
    pub(super) const ALL: [Subject; 4] = [Subject::Brokers, Subject::Topics, Subject::Groups, Subject::Clients];

    pub(super) fn title(self) -> &'static str {
        ["Brokers", "Topics", "Groups", "Clients"][self as usize]
    }

    /// Its name in JSON and in sentences.
    pub(super) fn key(self) -> &'static str {
        ["brokers", "topics", "groups", "clients"][self as usize]
    }

    pub(super) fn columns(self) -> &'static [Column] {
        [BROKERS, TOPICS, GROUPS, CLIENTS][self as usize]
    }

    /// Brokers by id, topics by message rate, groups by lag, and clients by request rate.
    pub(super) fn default_order(self) -> Order {
        self.order_by(usize::from(self != Subject::Brokers))
    }

    /// Names and ids ascend; amounts descend.
    pub(super) fn order_by(self, column: usize) -> Order {
        Order { column, is_descending: !self.columns()[column].is_left_aligned() }
    }
}

impl Column {
    pub(super) fn is_left_aligned(&self) -> bool {
        matches!(self.kind, Kind::Text | Kind::Id)
    }

    /// A value as text, which is not yet escaped.
    fn text(&self, value: &Value) -> String {
        match value {
            Value::String(text) if text.trim().is_empty() => format!("\"{text}\""),
            Value::String(text) => text.clone(),
            other => self.kind.number(other.as_f64()),
        }
    }
}

impl Kind {
    pub(super) fn number(self, number: Option<f64>) -> String {
        let Some(number) = number else { return UNKNOWN.to_owned() };
        match self {
            Kind::Text | Kind::Id => number.to_string(),
            Kind::Rate if (0.05..9.95).contains(&number) => format!("{number:.1}"),
            Kind::Count | Kind::Rate => HumanCount(number.round() as u64).to_string(),
            Kind::Bytes => HumanBytes(number.round() as u64).to_string(),
            Kind::Share => format!("{:.0}%", number * 100.0),
            Kind::Seconds if number < 0.001 => "0s".to_owned(),
            Kind::Seconds => human::duration((number * 1000.0) as i64),
        }
    }

    /// Wide enough for usual values, so that columns stay in place from one snapshot to the next.
    fn usual_width(self) -> usize {
        match self {
            Kind::Text | Kind::Id => 0,
            Kind::Share => 4,
            Kind::Count | Kind::Rate | Kind::Seconds => 7,
            Kind::Bytes => 10,
        }
    }
}

/// The column that a table is sorted by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Order {
    pub(super) column: usize,
    pub(super) is_descending: bool,
}

/// One value for each column: a string, a number, or null if it is unknown.
pub(super) struct Row {
    pub(super) values: Vec<Value>,
    /// The values that are only bounds, by the key of their column.
    pub(super) bounds: Vec<(&'static str, Figure<f64>)>,
    pub(super) has_trouble: bool,
}

impl Row {
    pub(super) fn bound(&self, column: &Column) -> Option<Figure<f64>> {
        self.bounds.iter().find(|(key, _)| *key == column.key).map(|(_, bound)| *bound)
    }

    /// The text of the column with this index, which is not yet escaped.
    pub(super) fn text(&self, index: usize, column: &Column) -> String {
        match self.bound(column) {
            Some(bound) => bound.map(|number| column.kind.number(Some(number))).to_string(),
            None => column.text(&self.values[index]),
        }
    }
}

/// The rows of one subject.
pub(super) struct Sheet {
    pub(super) subject: Subject,
    pub(super) rows: Vec<Row>,
    /// Why rows or values are missing.
    pub(super) notes: Vec<String>,
    /// Whether the rows could be listed at all.
    pub(super) is_known: bool,
    /// The width that each column needs.
    pub(super) widths: Vec<usize>,
}

impl Sheet {
    pub(super) fn new(subject: Subject, rows: Vec<Row>, notes: Vec<String>) -> Sheet {
        let width = |(index, column): (usize, &Column)| {
            let widths = rows.iter().map(|row| Span::raw(visible(&row.text(index, column))).width());
            // The title may get an arrow.
            widths.fold(column.kind.usual_width().max(column.title.len() + 1), usize::max)
        };
        let widths = subject.columns().iter().enumerate().map(width).collect();
        Sheet { subject, rows, notes, is_known: true, widths }
    }

    /// A sheet whose rows could not be listed.
    pub(super) fn unknown(subject: Subject, notes: Vec<String>) -> Sheet {
        Sheet { is_known: false, ..Sheet::new(subject, Vec::new(), notes) }
    }

    /// The sorted indexes of the rows that have `filter` in a text column, in any case. Unknown values come last.
    pub(super) fn select(&self, filter: &str, order: Order) -> Vec<usize> {
        let filter = filter.to_lowercase();
        let matches = |row: &Row| {
            let mut texts = row.values.iter().filter_map(Value::as_str);
            filter.is_empty() || texts.any(|text| text.to_lowercase().contains(&filter))
        };
        let mut indexes: Vec<usize> = (0..self.rows.len()).filter(|index| matches(&self.rows[*index])).collect();
        indexes.sort_by(|one, other| {
            let (one, other) = (&self.rows[*one].values, &self.rows[*other].values);
            let (left, right) = (&one[order.column], &other[order.column]);
            let by_value = if order.is_descending { compare(right, left) } else { compare(left, right) };
            left.is_null().cmp(&right.is_null()).then(by_value).then_with(|| compare(&one[0], &other[0]))
        });
        indexes
    }
}

fn compare(one: &Value, other: &Value) -> Ordering {
    let number = |value: &Value| value.as_f64().unwrap_or(0.0);
    one.as_str().cmp(&other.as_str()).then_with(|| number(one).total_cmp(&number(other)))
}
