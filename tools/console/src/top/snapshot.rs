//! The cluster at one moment, and its output without a terminal.

use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::sheet::{Column, Kind, Row, Sheet, Subject};

/// The traffic of the whole cluster.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Totals {
    pub(super) messages_in_per_second: Option<f64>,
    pub(super) bytes_in_per_second: Option<f64>,
    pub(super) bytes_out_per_second: Option<f64>,
}

/// Everything that `top` shows.
pub(super) struct Snapshot {
    pub(super) time_ms: i64,
    pub(super) totals: Totals,
    /// Empty if the cluster is healthy, and `None` if its state is unknown.
    pub(super) problems: Option<Vec<String>>,
    /// In the order of [`Subject::ALL`].
    pub(super) sheets: [Sheet; Subject::ALL.len()],
}

impl Snapshot {
    pub(super) fn sheet(&self, subject: Subject) -> &Sheet {
        &self.sheets[subject as usize]
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.problems.as_ref().is_some_and(Vec::is_empty)
    }

    /// The notes of all sheets, each once.
    pub(super) fn notes(&self) -> Vec<&String> {
        let mut notes = Vec::new();
        for note in self.sheets.iter().flat_map(|sheet| &sheet.notes) {
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
        notes
    }

    pub(super) fn health_text(&self) -> String {
        match self.problems.as_deref() {
            None => "Health unknown: cannot describe the cluster".to_owned(),
            Some([]) => "Healthy".to_owned(),
            Some([problem]) => format!("1 problem: {problem}"),
            Some(problems) => format!("{} problems: {}", problems.len(), problems.join("; ")),
        }
    }

    pub(super) fn totals_text(&self) -> String {
        let count = |subject| {
            let sheet = self.sheet(subject);
            Kind::Count.number(sheet.is_known.then_some(sheet.rows.len() as f64))
        };
        format!(
            "msg/s {}  in/s {}  out/s {}  topics {}  groups {}",
            Kind::Rate.number(self.totals.messages_in_per_second),
            Kind::Bytes.number(self.totals.bytes_in_per_second),
            Kind::Bytes.number(self.totals.bytes_out_per_second),
            count(Subject::Topics),
            count(Subject::Groups),
        )
    }

    /// Prints the tables, and the notes to standard error.
    pub(super) fn print(&self) -> Result<(), CliError> {
        output::field("", self.totals_text())?;
        output::field("", self.health_text())?;
        for sheet in self.sheets.iter().filter(|sheet| sheet.is_known) {
            let columns = sheet.subject.columns();
            let texts = |row: &Row| columns.iter().enumerate().map(|(index, column)| row.text(index, column)).collect();
            let titles: Vec<&str> = columns.iter().map(|column| column.title).collect();
            output::line("")?;
            output::table(&titles, &sorted(sheet).map(texts).collect::<Vec<Vec<String>>>())?;
        }
        self.notes().into_iter().for_each(|note| output::complain(&output::visible(note)));
        Ok(())
    }

    /// One document. What is unknown or only a bound is null, including a list that could not be obtained.
    pub(super) fn to_json(&self) -> Value {
        let mut document =
            json!({ "time": human::time_text(self.time_ms), "totals": self.totals, "problems": self.problems });
        for sheet in &self.sheets {
            let object = |row: &Row| {
                let field = |(column, value): (&Column, &Value)| {
                    (column.key.to_owned(), if row.bound(column).is_some() { Value::Null } else { value.clone() })
                };
                sheet.subject.columns().iter().zip(&row.values).map(field).collect::<Map<String, Value>>()
            };
            document[sheet.subject.key()] =
                json!(sheet.is_known.then(|| sorted(sheet).map(object).collect::<Vec<_>>()));
        }
        document["unknown"] = json!(self.notes());
        document
    }
}

fn sorted(sheet: &Sheet) -> impl Iterator<Item = &Row> {
    sheet.select("", sheet.subject.default_order()).into_iter().map(|index| &sheet.rows[index])
}
