//! Deletes and recreates a topic while a group consumes it. No state of the old topic may carry over to the new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use jackdaw_client::consumer::member::{Member, MemberState};
use jackdaw_client::{Client, ClientError};
use rand::RngExt;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::cluster_changes::{numbers, read_numbers};
use super::multi_step::{Missed, STEP, Undo};
use super::nemesis::Nemesis;

const TOPIC: &str = "again";
const GROUP: &str = "again";
const PARTITIONS: i32 = 2;
const READERS: usize = 2;
/// How long the group may need for the records of one topic: a session may end first.
const READ: Duration = Duration::from_secs(90);
const COMMIT: Duration = Duration::from_millis(300);
const PAUSE: Duration = Duration::from_millis(50);

/// What the readers and who makes the topics know in common.
#[derive(Default)]
struct Shared {
    seen: Mutex<BTreeSet<i64>>,
    stop: AtomicBool,
    /// Which topic of the name it is. Held while it is replaced: who commits by name cannot say which one is meant.
    number: tokio::sync::Mutex<u64>,
}

impl Shared {
    fn unseen(&self, sent: &BTreeSet<i64>) -> Vec<i64> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        sent.difference(&seen).copied().collect()
    }
}

impl Nemesis {
    /// Makes a topic, has all of it read, deletes it and makes it again, with fewer or more records; sometimes the group's
    /// coordinator is new, too.
    pub(crate) async fn make_again(&mut self, lasts: Duration) -> Result<String, Missed> {
        let bootstrap: Vec<String> = (1..=self.nodes.len()).map(|id| self.plan.address(id)).collect();
        let shared = Arc::new(Shared::default());
        let mut readers = JoinSet::new();
        self.undo.push(Undo::Topics(vec![TOPIC.to_owned()]));
        self.admin.create(TOPIC, PARTITIONS, 3, &[], STEP).await?;
        (0..READERS).for_each(|_| drop(readers.spawn(read(bootstrap.clone(), Arc::clone(&shared)))));
        let done = self.replace_again_and_again(&shared, lasts).await;
        shared.stop.store(true, Ordering::Relaxed);
        if tokio::time::timeout(STEP, async { while readers.join_next().await.is_some() {} }).await.is_err() {
            readers.shutdown().await;
        }
        let topics = done?;
        if topics < 2 {
            Err(Missed("the topic was never recreated".to_owned()))
        } else {
            Ok(format!("the topic was created {topics} times"))
        }
    }

    async fn replace_again_and_again(&mut self, shared: &Shared, lasts: Duration) -> Result<u64, Missed> {
        let deadline = Instant::now() + lasts;
        let (mut next, mut topics) = (1, 0);
        let mut known = self.until_known(Uuid::nil()).await;
        loop {
            topics += 1;
            let mut sent = BTreeSet::new();
            for _ in 0..self.random.random_range(1..12) {
                let count = self.random.random_range(1..50);
                let partition = self.random.random_range(0..PARTITIONS);
                self.admin.send(TOPIC, partition, &numbers(next..next + count, 0, None), STEP).await?;
                sent.extend(next..next + count);
                next += count;
            }
            let late = Instant::now() + READ;
            while !shared.unseen(&sent).is_empty() {
                if Instant::now() > late {
                    let (unseen, all) = (shared.unseen(&sent).len(), sent.len());
                    let why = format!(
                        "group {GROUP} never read {unseen} of {all} records of topic {TOPIC} (incarnation {topics})"
                    );
                    self.complaints.push(why.clone());
                    return Err(Missed(why));
                }
                tokio::time::sleep(PAUSE).await;
            }
            if Instant::now() > deadline && topics > 1 {
                return Ok(topics);
            }
            // What was read is committed before the end, mostly.
            tokio::time::sleep(COMMIT * self.random.random_range(0..4)).await;
            let mut number = shared.number.lock().await;
            if self.random.random_bool(0.3) {
                let coordinator = self.admin.coordinator(GROUP, STEP).await?;
                let coordinator = usize::try_from(coordinator)?;
                self.kill(&[coordinator])?;
                self.admin.delete(&[TOPIC.to_owned()], STEP).await?;
                self.admin.create(TOPIC, PARTITIONS, 2, &[], STEP).await?;
                self.start(coordinator)?;
            } else {
                self.admin.delete(&[TOPIC.to_owned()], STEP).await?;
                self.admin.create(TOPIC, PARTITIONS, 2, &[], STEP).await?;
            }
            known = self.until_known(known).await;
            *number += 1;
        }
    }

    /// Waits until all nodes that answer know one topic of the name, another than `before`, and gives its id. A coordinator that
    /// has not heard of it yet gives the offsets of the last one to who asks by name.
    async fn until_known(&mut self, before: Uuid) -> Uuid {
        let late = Instant::now() + STEP;
        loop {
            let mut ids = BTreeSet::new();
            for node in 1..=self.nodes.len() {
                let seen = self.admin.seen_by(node).await;
                ids.extend(seen.map(|(topics, _)| topics.get(TOPIC).map_or(before, |topic| topic.id)));
            }
            match ids.first() {
                Some(id) if ids.len() == 1 && *id != before => return *id,
                _ if Instant::now() > late => return before,
                _ => tokio::time::sleep(PAUSE).await,
            }
        }
    }
}

/// One member of the group after the other.
async fn read(bootstrap: Vec<String>, shared: Arc<Shared>) {
    while !shared.stop.load(Ordering::Relaxed) {
        // Whatever ends a member, the next one goes on where the group had committed.
        let _ = live(&bootstrap, &shared).await;
        tokio::time::sleep(PAUSE).await;
    }
}

async fn live(bootstrap: &[String], shared: &Shared) -> Result<(), ClientError> {
    let client = Arc::new(Client::connect(bootstrap).await?);
    let mut member = Member::new(&client, GROUP, [TOPIC.to_owned()].into());
    let done = follow(&client, &mut member, shared).await;
    let _ = tokio::time::timeout(Duration::from_secs(2), member.leave()).await;
    done
}

async fn follow(client: &Client, member: &mut Member, shared: &Shared) -> Result<(), ClientError> {
    'join: while !shared.stop.load(Ordering::Relaxed) {
        let partitions = member.join().await?;
        let mut positions: BTreeMap<(String, i32), i64> = BTreeMap::new();
        let (mut known, mut committed) = (None, Instant::now());
        while !shared.stop.load(Ordering::Relaxed) {
            // While the topic is replaced, it is read on, and nothing is committed.
            if let Ok(number) = shared.number.try_lock() {
                if known != Some(*number) {
                    let stored = member.committed(&partitions).await?;
                    positions =
                        partitions.iter().map(|key| (key.clone(), stored.get(key).copied().unwrap_or(0))).collect();
                    known = Some(*number);
                } else if committed.elapsed() > COMMIT {
                    if member.commit(&positions).await? == MemberState::JoinAgain
                        || member.heartbeat().await? == MemberState::JoinAgain
                    {
                        continue 'join;
                    }
                    committed = Instant::now();
                }
            }
            for ((_, partition), position) in &mut positions {
                match read_numbers(client, TOPIC, *partition, *position).await {
                    Ok((found, next)) => {
                        let values = found.iter().map(|record| record.value);
                        shared.seen.lock().unwrap_or_else(PoisonError::into_inner).extend(values);
                        *position = next;
                    }
                    // Another leader, or another topic; one that is out of range stays so, and is told in the end.
                    Err(_) => client.forget_leader(TOPIC).await,
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok(())
}
