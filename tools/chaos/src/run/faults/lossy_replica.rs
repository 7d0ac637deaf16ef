//! A crashed broker loses acknowledged records, and restarts before the replica that still has them. It must not lead.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use jackdaw_storage::inspect::journal_flaw;

use super::min_isr::MINIMUM;
use super::multi_step::{LOOK, Missed, Pair, STEP};
use super::nemesis::Nemesis;
use super::victim::others_have_all;
use crate::run::admin::Eligible;
use crate::run::exit::RunError;

/// How long the pair acknowledges records before the first node stops.
const WRITING: Duration = Duration::from_secs(1);
/// The longest time for which the broker runs without the intact replica.
const ALONE_MAX: Duration = Duration::from_secs(3);
/// What Jackdaw and Kafka print when they serve.
const READY: [&str; 2] = ["ready: ", "Kafka Server started"];

const JOURNALS: [&str; 2] = ["journal-a", "journal-b"];
/// A journal's header has the salt at these bytes. Each of its frames begins a block with the same salt.
const SALT: std::ops::Range<usize> = 8..16;
const BLOCK: usize = 4096;
/// The last entries of a partition may not have been acknowledged, so they stay intact.
const SPARED_ENTRIES: usize = 3;
const ATTEMPTS: usize = 32;

impl Nemesis {
    /// Deletes one partition directory of a killed broker.
    pub(crate) async fn lose_partition(&mut self, lasts: Duration) -> Result<String, Missed> {
        let pair = self.crash_leader(Nemesis::kill).await?;
        let (leader, name) = (pair.leader, &pair.key.name);
        let data = self.node(leader).data_with(name);
        fs::remove_dir_all(data.join(name))?;
        File::open(&data)?.sync_all()?;
        let outcome = self.restart_first(&pair, lasts).await?;
        Ok(format!("node {leader} lost the directory of {name} and restarted first; {outcome}"))
    }

    /// Corrupts a synced journal frame of a broker that lost power: the journal was its only durable copy of those records.
    pub(crate) async fn corrupt_journal(&mut self, lasts: Duration) -> Result<String, Missed> {
        let pair = self.crash_leader(Nemesis::cut_power).await?;
        let (leader, name) = (pair.leader, &pair.key.name);
        let data = self.node(leader).data_with(name);
        let mut is_corrupt = false;
        for journal in JOURNALS {
            is_corrupt |= corrupt_frame(&data.join(journal), name)?;
        }
        if !is_corrupt {
            return Err(Missed(format!(
                "the journal of node {leader} had no frame of {name} that is known to be synced"
            )));
        }
        let outcome = self.restart_first(&pair, lasts).await?;
        Ok(format!("node {leader} got a corrupt journal frame of {name} and restarted first; {outcome}"))
    }

    /// Crashes the leader of a partition with two replicas. The follower shuts down first, unless the leader could then
    /// acknowledge records alone. Succeeds only if other nodes have all records that the leader has.
    async fn crash_leader(
        &mut self,
        crash: fn(&mut Nemesis, &[usize]) -> Result<(), RunError>,
    ) -> Result<Pair, Missed> {
        let pair = self.pair().await?;
        let (leader, follower) = (i32::try_from(pair.leader)?, i32::try_from(pair.follower)?);
        let minimum = self.admin.own_setting(&pair.key.topic, MINIMUM, STEP).await?;
        tokio::time::sleep(WRITING).await;
        let mut complete = Eligible::new();
        if minimum.is_some_and(|minimum| minimum.parse::<u32>().is_ok_and(|minimum| minimum >= 2)) {
            self.stop(pair.follower)?;
            self.until(&pair.key, "only its leader in the ISR", |found| found.in_sync == [leader]).await?;
            // Nothing was acknowledged without it.
            complete.insert((pair.key.topic.clone(), pair.key.partition), vec![follower]);
            self.look_before_an_end();
            crash(self, &[pair.leader])?;
        } else {
            self.look_before_an_end();
            crash(self, &[pair.leader])?;
            self.until(&pair.key, "its follower as the leader", |found| found.leader == follower).await?;
        }
        let views = self.seen_by_all_but(&[pair.leader, pair.follower]).await.unwrap_or_default();
        let others: Vec<usize> = (1..=self.nodes.len()).filter(|id| *id != pair.leader).collect();
        if !others_have_all(&others, &views, &complete) {
            return Err(Missed(format!("node {leader} keeps its data: it may have the only copy of some")));
        }
        Ok(pair)
    }

    /// Restarts the former leader of a pair, and reports which node leads a little later.
    async fn restart_first(&mut self, pair: &Pair, lasts: Duration) -> Result<String, Missed> {
        let before = self.node(pair.leader).log_len();
        self.start(pair.leader)?;
        let deadline = Instant::now() + STEP;
        while !self.node(pair.leader).said_since(before, &READY) {
            if Instant::now() > deadline {
                return Err(Missed(format!("node {} did not start within {} s", pair.leader, STEP.as_secs())));
            }
            tokio::time::sleep(LOOK).await;
        }
        self.leader_after(&pair.key, lasts.min(ALONE_MAX)).await
    }
}

/// Flips a bit in a frame of `partition`, if the journal exists and has one that is known to be synced.
fn corrupt_frame(journal: &Path, partition: &str) -> std::io::Result<bool> {
    if !journal.try_exists()? {
        return Ok(false);
    }
    let mut bytes = fs::read(journal)?;
    let Some(position) = flip_synced_entry(&mut bytes, partition) else { return Ok(false) };
    let file = File::options().write(true).open(journal)?;
    file.write_all_at(&bytes[position..=position], position as u64)?;
    file.sync_all().map(|()| true)
}

/// Corrupts a late entry of `partition`, and returns the changed position. Corruption of the last frames looks like a torn write,
/// which no broker can distinguish from a record that was never acknowledged, so those stay intact.
fn flip_synced_entry(journal: &mut [u8], partition: &str) -> Option<usize> {
    let salt = journal.get(SALT)?;
    let end = journal.chunks(BLOCK).rposition(|block| block.starts_with(salt))? * BLOCK;
    let name = [&[u8::try_from(partition.len()).ok()?], partition.as_bytes()].concat();
    let entries = journal[..end].windows(name.len()).enumerate().rev().filter(|(_, bytes)| *bytes == name);
    let entries: Vec<usize> = entries.map(|(position, _)| position).skip(SPARED_ENTRIES).take(ATTEMPTS).collect();
    entries.into_iter().find(|&position| {
        journal[position] ^= 1;
        let flaw = journal_flaw(&&*journal, journal.len() as u64);
        let is_corrupt = matches!(flaw, Ok(Some(flaw)) if flaw.is_corrupt);
        journal[position] ^= u8::from(!is_corrupt);
        is_corrupt
    })
}
