//! The steps after the last fault. Once the producers have stopped, all nodes lose power, and every group must then consume to the
//! end of its partitions. If a group wrote copies meanwhile, both steps are repeated.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jackdaw_checker::entry::Mark;
use jackdaw_client::{READ_COMMITTED, READ_UNCOMMITTED};

use super::nemesis::Nemesis;
use super::schedule::{Fault, Kind};
use crate::run::admin::Admin;
use crate::run::exit::RunError;
use crate::run::report::timeline::{Happened, millis};
use crate::run::session;
use crate::run::workloads::consumer::{self, Consumer};
use crate::run::workloads::history::Recorder;
use crate::run::workloads::load::{Key, Load, key_name};

/// How long a group may take to commit the end of every partition: some members may have to be missed first.
pub(crate) const CATCH_UP: Duration = Duration::from_secs(60);
/// How long transactions may stay open that nobody ends: their timeout, and the time to abort them.
const HANGING: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

/// After the last acknowledgement, or the last copy (`when`): whatever was promised is now where it was promised to be, or nowhere.
/// Where the disks cannot lose their power, or are not to (`is_spared`), all nodes are killed.
pub(crate) async fn lose_power(
    nemesis: &mut Nemesis,
    recorder: &Recorder,
    is_spared: bool,
    when: &str,
) -> Result<Happened, RunError> {
    let has_disks = nemesis.nodes.iter().all(|node| !node.volumes.is_empty());
    let kind = if has_disks && !is_spared { Kind::PowerCutAll } else { Kind::KillAll };
    let name = kind.name();
    nemesis.look("the final phase", &[]);
    let began = recorder.mark(Mark::Fault, &format!("{name}, {when}"));
    let done = nemesis.inject(&Fault { kind, node: 1, lasts_ms: 0, rest_ms: 0, overlaps: false }, None).await?;
    nemesis.heal()?;
    let healed = recorder.mark(Mark::Fault, &format!("{name} healed"));
    let settled = session::settle(nemesis, &name, if done.may_die { &done.nodes } else { &[] }, None).await;
    let (back_after_ms, note) = match settled {
        Ok(took) => {
            recorder.mark(Mark::Whole, "");
            (Some(u64::try_from(took.as_millis()).unwrap_or(u64::MAX)), when.to_owned())
        }
        Err(missing) => (None, missing),
    };
    let (began_ms, healed_ms) = (millis(began), millis(healed));
    Ok(Happened {
        kind: name,
        nodes: done.nodes,
        began_ms,
        healed_ms,
        back_after_ms,
        slowest_send_ms: 0,
        clients_noticed: false,
        bit: None,
        // Nobody sends any more.
        is_judged_by_clients: false,
        note,
    })
}

/// Waits until each group has committed these ends of all partitions that it reads; those that do not are returned.
pub(crate) async fn catch_up(ends: &[(String, i64)], load: &Load, recorder: &Recorder, number: u32) -> Vec<String> {
    let deadline = Instant::now() + CATCH_UP;
    let mut complaints = Vec::new();
    for (group, keys) in recorder.groups() {
        let process = recorder.process(number, Some(&group));
        let mut asking = Consumer::new(&load.bootstrap, u64::from(number), keys);
        loop {
            let committed = consumer::observe_committed(&process, &group, &mut asking).await;
            let behind = behind(&asking.names(), ends, &committed.unwrap_or_default());
            if behind.is_empty() {
                break;
            }
            if Instant::now() > deadline {
                let seconds = CATCH_UP.as_secs();
                complaints.push(format!(
                    "group {group} is stalled {seconds} s after the last fault was healed: {}",
                    behind.join(", ")
                ));
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    complaints
}

/// The partitions whose end is not committed, each with what is.
fn behind(names: &[String], ends: &[(String, i64)], committed: &BTreeMap<String, Option<i64>>) -> Vec<String> {
    let is_behind = |name: &String| {
        let end = ends.iter().find(|(key, _)| key == name).map_or(0, |(_, end)| *end);
        let at = committed.get(name).copied().flatten().unwrap_or(0);
        (at < end).then(|| format!("{name} at {at} of {end}"))
    };
    names.iter().filter_map(is_behind).collect()
}

/// Waits until no transaction is open in these partitions, whose writers have all ended; those that hang are returned.
pub(crate) async fn transactions_end(admin: &mut Admin, keys: &[Key]) -> Result<Vec<String>, RunError> {
    let deadline = Instant::now() + HANGING;
    loop {
        let mut open = Vec::new();
        for (name, topic) in &admin.topics_within(CATCH_UP).await? {
            if !keys.iter().any(|key| key.topic == *name) {
                continue;
            }
            let all = admin.ends(topic, READ_UNCOMMITTED, CATCH_UP).await?;
            let stable = admin.ends(topic, READ_COMMITTED, CATCH_UP).await?;
            let hangs = |(index, end): (i32, i64)| {
                let stable = stable.get(&index).copied().unwrap_or(0);
                (stable < end).then(|| format!("hanging transaction: the last stable offset of {name}-{index} is {stable} and its high watermark is {end}"))
            };
            open.extend(all.into_iter().filter_map(hangs));
        }
        if open.is_empty() || Instant::now() > deadline {
            return Ok(open);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Where the partitions end that groups read.
pub(crate) async fn ends(admin: &mut Admin, load: &Load) -> Result<Vec<(String, i64)>, RunError> {
    let mut ends = Vec::new();
    for (name, topic) in &admin.topics_within(CATCH_UP).await? {
        if load.keys.iter().chain(&load.sources).any(|key| key.topic == *name) {
            let found = admin.ends(topic, READ_COMMITTED, CATCH_UP).await?;
            ends.extend(found.into_iter().map(|(partition, end)| (key_name(name, partition), end)));
        }
    }
    Ok(ends)
}

#[cfg(test)]
mod tests;
