//! `jackdaw group list`: the groups with their states and lag.

use jackdaw_admin::figure::Figure;
use jackdaw_admin::groups::find::GroupType;
use jackdaw_admin::groups::lag::GroupLag;
use jackdaw_admin::groups::{self, GroupList, ListedGroup};
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};
use serde::Serialize;

#[derive(Serialize)]
struct Entry<'a> {
    #[serde(flatten)]
    group: &'a ListedGroup,
    /// The total, if the lag of every partition is known.
    lag: Option<i64>,
    /// The total if partitions without a committed offset are read from the beginning.
    max_lag: Option<i64>,
    #[serde(skip)]
    total: Figure<i64>,
}

impl<'a> Entry<'a> {
    fn new(group: &'a ListedGroup, lag: Option<&GroupLag>) -> Entry<'a> {
        let total = lag.map(GroupLag::lag).unwrap_or_default();
        Entry { group, lag: total.exact(), max_lag: total.upper_bound(), total }
    }

    fn row(&self) -> Vec<String> {
        let ListedGroup { group, state, kind, protocol_type, coordinator, .. } = self.group;
        vec![
            group.clone(),
            state.clone(),
            kind.clone(),
            protocol_type.clone(),
            coordinator.to_string(),
            self.total.to_string(),
        ]
    }
}

pub(super) async fn list(client: &Client, types: &[GroupType], output: OutputArgs) -> Result<(), CliError> {
    let GroupList { groups: mut listed, unknown } = groups::list(client).await?;
    listed.retain(|group| types.is_empty() || types.iter().any(|&wanted| group.has_type(wanted)));
    let mut tally = Tally::default();
    unknown.iter().for_each(|unknown| tally.failed(&unknown.reason));
    // An unknown lag does not fail the command: the list is complete without it.
    let lags = groups::with_lag(client, &listed).await;
    if let Some(unknown) = groups::omissions(lags.values()) {
        output::complain(&output::visible(&unknown.to_string()));
    }
    let entries: Vec<Entry<'_>> = listed.iter().map(|group| Entry::new(group, lags.get(&group.group))).collect();
    if output.is_json() {
        output::json(&entries)?;
    } else {
        let rows: Vec<Vec<String>> = entries.iter().map(Entry::row).collect();
        output::table(&["GROUP", "STATE", "TYPE", "PROTOCOL-TYPE", "COORDINATOR", "LAG"], &rows)?;
    }
    super::describe::warn_of_offsets_beyond_end(lags.values());
    tally.finish()
}
