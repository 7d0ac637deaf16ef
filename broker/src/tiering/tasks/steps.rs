//! Runs the steps that bring the logs of tiered partitions in line with their heads (`tiering/replica.rs`).
//!
//! Each partition with steps has a task, so a failing object delays no other partition.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_tiered::Error;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::broker::Broker;
use crate::partition::Partition;
use crate::spawn::{self, OnFailure};
use crate::tiering::catch_up::{self, Downloaded};
use crate::tiering::replica::TierStep;

/// The footers and blocks that are downloaded or held at once.
const DOWNLOADS_MAX: usize = 64;
/// The threads that steps occupy at once in one log directory.
const THREADS_MAX: usize = 16;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

struct Steps {
    broker: Arc<Broker>,
    downloads: Semaphore,
    /// In the order of the log directories, so that one that hangs delays only its own partitions.
    threads: Vec<Semaphore>,
}

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let threads = broker.dir_handles().iter().map(|_| Semaphore::new(THREADS_MAX)).collect();
    let steps = Arc::new(Steps { broker, downloads: Semaphore::new(DOWNLOADS_MAX), threads });
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            queued = steps.broker.topics.view().tier_steps() => {
                for partition in queued {
                    let own = steps.clone();
                    let start = move || own.clone().run_all(partition.clone());
                    tasks.spawn(steps.broker.supervisor.supervise("tiered-replica-steps", OnFailure::Restart, start));
                }
            }
            Some(_) = tasks.join_next() => {}
        }
    }
}

impl Steps {
    async fn run_all(self: Arc<Self>, partition: Arc<Partition>) {
        let (mut backoff, mut reported) = (BACKOFF, false);
        while let Some(Some(step)) = self.blocking(&partition, |partition| partition.tiered_replica().next_step()).await
        {
            let Err(error) = self.run_one(&partition, step).await else {
                (backoff, reported) = (BACKOFF, false);
                continue;
            };
            // Errors of the store differ in their timings, so only the first of a series is logged.
            if !std::mem::replace(&mut reported, true) && !partition.log().is_deleted() {
                tracing::warn!(
                    topic = %partition.topic(), partition = partition.index(), %error,
                    "cannot bring the replica in line with tiered storage; retrying"
                );
            }
            tokio::time::sleep(backoff.next_pause(rand::random())).await;
        }
        if &**partition.topic() == CONSUMER_OFFSETS {
            // The coordinator has waited for these steps.
            let groups = self.broker.groups.clone();
            self.blocking(&partition, move |_| groups.load()).await;
        }
    }

    async fn run_one(&self, partition: &Arc<Partition>, step: TierStep) -> Result<(), String> {
        if let TierStep::DownloadBackup { epoch } = step {
            let _permit = self.downloads.acquire().await;
            return super::download::step(&self.broker, partition, epoch).await;
        }
        if let TierStep::Reload { epoch, intact_epoch } = step {
            return super::reload::step(&self.broker, partition, epoch, intact_epoch).await;
        }
        let needs = match &step {
            TierStep::RestartAtTieredEnd { head, .. } | TierStep::EndTransactions { head, .. } => {
                Some((head, head.end))
            }
            TierStep::CatchUp { head, target, .. } => Some((head, *target)),
            _ => None,
        };
        let (_permit, downloaded) = match needs {
            Some((head, target)) => {
                (self.downloads.acquire().await.ok(), Some(self.download(partition, head, target).await?))
            }
            None => (None, None),
        };
        let (view, now_ms) = (self.broker.topics.view().clone(), self.broker.clock.now_ms());
        let done = self.blocking(partition, move |partition| {
            partition.tiered_replica().run_step(&view, &step, downloaded.as_ref(), now_ms)
        });
        done.await.ok_or("the step was interrupted")?.map_err(|error| error.to_string())
    }

    async fn download(&self, partition: &Partition, head: &Head, target: i64) -> Result<Downloaded, String> {
        let remote = self.broker.bucket_reader.as_ref().ok_or("remote.log.storage.url is not set on this broker")?;
        let view = crate::tiering::view(partition.topic_id(), partition.index(), head);
        let view = view.ok_or("the head has no valid manifest id")?;
        if target < head.end {
            let log_end = partition.log().log_end_offset();
            match catch_up::towards(remote, view, log_end, target).await {
                // A replica that lacks tiered records is better than none.
                Err(error @ (Error::NotFound { .. } | Error::Corrupt { .. })) => tracing::error!(
                    topic = %partition.topic(), partition = partition.index(), %error, from = target, until = head.end,
                    "the replica skips tiered records that the leader has locally: tiering cannot be disabled while they \
                     are within the local limits"
                ),
                result => return result.map_err(|error| error.to_string()),
            }
        }
        catch_up::footer_at(remote, view, head.end).await.map_err(|error| error.to_string())
    }

    /// `None` at shutdown, or after a panic, which the panic hook has logged.
    async fn blocking<T: Send + 'static>(
        &self,
        partition: &Arc<Partition>,
        work: impl FnOnce(&Arc<Partition>) -> T + Send + 'static,
    ) -> Option<T> {
        let handle = partition.dir_handle();
        let dir = self.broker.dir_handles().iter().position(|dir| Arc::ptr_eq(dir, &handle))?;
        let (_permit, partition) = (self.threads[dir].acquire().await, partition.clone());
        spawn::blocking(move || work(&partition)).await.ok()
    }
}
