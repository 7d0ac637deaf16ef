//! Deletes the oldest records of a topic, up to the offsets that the preview showed.

use std::collections::BTreeMap;

use jackdaw_admin::records::Positions;
use jackdaw_client::consumer::start::{self, Start};
use jackdaw_client::{Client, READ_UNCOMMITTED, Topic};
use jackdaw_commands::topic::trim::delete_records;

use super::change::{Applied, Change, Effect, Field, Halt, digest, failed_after, invalid};
use super::messages::{parse_partition, parse_positions, parse_start, positions_text};
use super::table::Row;
use super::topic_changes::{check_unprotected, group_warnings};
use crate::show::{Number, Text};

pub(super) async fn trim(change: &mut Change) -> Applied {
    let name = change.parameter("topic").to_owned();
    let fields = vec![
        Field::text("partition", "Partition", "Empty for all."),
        Field::text("offset", "Before offset", "N, -N to keep the last N, or end for all records."),
        Field::text("time", "Or before time (UTC)", "2026-01-31 12:00, or -7d for a week ago."),
    ];
    change.form("Delete records", (&name, &format!("/topics/{}", name.url())), fields)?;
    let [partition, offset, time] = ["partition", "offset", "time"].map(|field| change.value(field));
    if offset.is_empty() == time.is_empty() {
        return Err(invalid("Enter either an offset or a time."));
    }
    let before = parse_start(if time.is_empty() { "offset" } else { "time" }, offset, time).map_err(invalid)?;
    let client = change.client().await?;
    let topic = client.topic(&name).await?;
    if topic.internal {
        return Err(invalid(format!("Topic {name} is internal, so the console does not delete its records.")));
    }
    check_unprotected(&client, &name).await?;
    let partitions = topic.select(parse_partition(partition).map_err(invalid)?.as_slice()).map_err(invalid)?;
    let (resolved, bounds) = start::resolve(&client, &name, &partitions, before, READ_UNCOMMITTED).await?;
    if let Start::Offset(offset) = before
        && let Some((index, end)) = bounds.ends.iter().find(|(_, end)| **end < offset)
    {
        return Err(invalid(format!(
            "Partition {index} ends at offset {end}, before {offset}. Enter a lower offset, another partition, or end."
        )));
    }
    // The end and relative times keep moving, so the previewed offsets apply while the topic and the fields are the same.
    let origin = format!("{}:", digest((topic.id, partition, offset, time)));
    let previewed = change.previewed_state().strip_prefix(&origin).and_then(|text| parse_positions(text).ok());
    let mut offsets = previewed.unwrap_or(resolved);
    // A partition that starts at its offset already stays, so that a retry completes a deletion that reached only the leader.
    offsets.retain(|_, offset| *offset > 0);
    if offsets.is_empty() {
        return Err(invalid("The topic has no records before that position."));
    }
    let (mut rows, mut deleted, mut kept) = (Vec::new(), 0_i64, 0_i64);
    for index in partitions {
        let first = bounds.place(index, Start::Beginning);
        let after = offsets.get(&index).map_or(first, |offset| first.max(*offset));
        deleted = deleted.saturating_add(after - first);
        kept = kept.saturating_add(bounds.place(index, Start::End) - after);
        rows.push(Row::new(&[&index.to_string(), &first.to_string(), &after.to_string(), &(after - first).grouped()]));
    }
    let deleted = deleted.counted("offset");
    let mut warnings =
        vec!["This cannot be undone. Groups that have not read these records will miss them.".to_owned()];
    warnings.extend(group_warnings(&client, &name).await);
    change.confirm(Effect {
        summary: format!("The records of {deleted} will be deleted. These partitions will keep {}.", kept.grouped()),
        headings: &["Partition", "Start offset before", "Start offset after", "Offsets deleted"],
        rows,
        warnings,
        state: origin + &positions_text(&offsets),
        name_to_confirm: Some(name.clone()),
        ..Effect::default()
    })?;
    apply(&client, &topic, &offsets).await?;
    Ok(format!("Deleted the records of {deleted} of topic {name}."))
}

async fn apply(client: &Client, topic: &Topic, offsets: &Positions) -> Result<(), Halt> {
    let mut by_leader: BTreeMap<i32, Vec<(i32, i64)>> = BTreeMap::new();
    for (&index, &offset) in offsets {
        by_leader.entry(topic.leader(index)?).or_default().push((index, offset));
    }
    let mut done = 0;
    for (leader, due) in by_leader {
        let result = delete_records(client, leader, &topic.name, &due).await.and_then(|results| {
            done += results.iter().filter(|(_, result)| result.is_ok()).count();
            results.into_iter().try_for_each(|(_, result)| result)
        });
        if let Err(error) = result {
            let applied = format!("Deleted the records in {done} of {}.", offsets.len().counted("partition"));
            return Err(failed_after(if done > 0 { &applied } else { "" }, error));
        }
    }
    Ok(())
}
