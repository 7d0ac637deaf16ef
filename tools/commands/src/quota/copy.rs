//! `jackdaw mirror copy-quotas`: sets the client quotas of another cluster in this one.

use std::collections::BTreeMap;

use jackdaw_client::Client;
use jackdaw_terminal::output::{CliError, Confirmation};
use jackdaw_terminal::report::Report;

use super::{alter, named, quotas};

/// Shows the quotas that are missing or have another value, and sets them once that is confirmed. It removes none.
pub(crate) async fn copy(
    source: &Client,
    client: &Client,
    confirmation: Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    let theirs = quotas(source, &[], false).await;
    let theirs = theirs.map_err(|error| CliError::Failed(format!("the source: {error}")))?;
    let ours = quotas(client, &[], false).await?;
    let ours: BTreeMap<_, _> = ours.iter().map(|listed| (&listed.entity, &listed.quotas)).collect();
    let (mut due, mut rows) = (Vec::new(), Vec::new());
    for listed in &theirs {
        let names: Vec<_> = listed.entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())).collect();
        let mut changes = Vec::new();
        for (key, value) in &listed.quotas {
            let current = ours.get(&listed.entity).and_then(|quotas| quotas.get(key));
            if current != Some(value) {
                let current = current.map(f64::to_string).unwrap_or_default();
                rows.push(vec![named(&names), key.clone(), current, value.to_string()]);
                changes.push((key.clone(), Some(*value)));
            }
        }
        if !changes.is_empty() {
            due.push((names, changes));
        }
    }
    if due.is_empty() {
        return report.say("no quota of the source is left to copy");
    }
    if !confirmation.dry_run && !confirmation.yes {
        report.table(&["ENTITY", "QUOTA", "VALUE", "NEW-VALUE"], &rows)?;
        confirmation.require(&format!("Set these {} quotas?", rows.len()))?;
    }
    for (names, changes) in due {
        if let Err(error) = alter(client, &names, changes, confirmation.dry_run, report).await {
            report.failed(&error);
        }
    }
    Ok(())
}
