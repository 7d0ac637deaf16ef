//! The table of a topic's or a broker's settings.

use askama::Template;
use jackdaw_admin::settings::{self, Resource, Setting};
use jackdaw_client::human;

use super::listing::Listing;
use crate::show::Text;
use crate::visit::{Problem, Visit};

#[derive(Template)]
#[template(path = "settings.html")]
pub(super) struct Settings {
    q: String,
    rows: Vec<Row>,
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
        let mut all = settings::describe(&client, of).await?;
        let matches = listing.matcher();
        all.retain(|setting| matches(&setting.key));
        let row = |setting: Setting| Row {
            is_default: setting.source == "DEFAULT_CONFIG",
            in_words: setting.value.as_deref().and_then(|value| human::in_words(&setting.key, value)),
            setting,
        };
        let mut rows: Vec<Row> = all.into_iter().map(row).collect();
        rows.sort_by_key(|row| row.is_default);
        Ok(Settings { q: listing.q.clone(), rows })
    }
}
