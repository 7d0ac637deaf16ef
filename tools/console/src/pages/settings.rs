//! The table of a topic's or a broker's settings.

use askama::Template;
use jackdaw_admin::settings::{self, Resource, Setting};
use jackdaw_client::human;

use super::listing::{Arranged, Cell, Column, Listing};
use crate::show::Text;
use crate::visit::{Problem, Visit};

const COLUMNS: [Column<'_>; 3] = [
    Column::ascending("Setting", "setting", ""),
    Column::ascending("Value", "value", ""),
    Column::ascending("Source", "source", "optional"),
];

#[derive(Template)]
#[template(path = "settings.html")]
pub(super) struct Settings {
    q: String,
    table: Arranged<Row>,
}

struct Row {
    setting: Setting,
    is_default: bool,
    /// A duration or a size with its unit.
    in_words: Option<String>,
}

impl Settings {
    /// The settings that match the search, those that were set first.
    pub(super) async fn read(visit: &Visit, of: Resource<'_>, listing: &Listing) -> Result<Settings, Problem> {
        let client = visit.viewer.client().await?;
        let all = settings::describe(&client, of).await?;
        let row = |setting: Setting| Row {
            is_default: setting.source == "DEFAULT_CONFIG",
            in_words: setting.value.as_deref().and_then(|value| human::in_words(&setting.key, value)),
            setting,
        };
        let mut rows: Vec<Row> = all.into_iter().map(row).collect();
        rows.sort_by_key(|row| row.is_default);
        let cell = |row: &Row, key: &str| match key {
            "value" => Cell::text(row.setting.value_text()),
            "source" => Cell::text(row.setting.source_text()),
            _ => Cell::text(&row.setting.key),
        };
        Ok(Settings { q: listing.q.clone(), table: listing.arrange(visit, &COLUMNS, rows, cell) })
    }
}
