//! Uploads the new batches of all diskless partitions that this broker leads, in shared objects.
//!
//! Uploads overlap, so a slow one does not delay the next. After a failure, the broker withholds nothing until a probe of the
//! same size has succeeded.

mod packing;

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_tiered::diskless::SharedObject;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::queue::{UPLOAD_BYTES, UploadQueue};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::spawn;
use crate::tiering::Tiering;
use packing::{ClosedWindow, Packed, pack};

/// The memory for objects in flight. Followers fetch directly what does not fit.
const MEMORY_BYTES: usize = 64 << 20;
const PROBE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(4));
/// The pause before the first probe grows while the store fails again within [`STABLE_AFTER`]: each failure stalls producers.
const HOLD_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), STABLE_AFTER);
const STABLE_AFTER: Duration = Duration::from_secs(30);

/// An object of this size could not be uploaded.
struct Failed(usize);

#[derive(Clone)]
struct Uploader {
    broker: Arc<Broker>,
    tiering: Arc<Tiering>,
    memory: Arc<Semaphore>,
}

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    let uploader = Uploader { broker, tiering, memory: Arc::new(Semaphore::new(MEMORY_BYTES)) };
    // A previous task may have failed while the store was down. Its windows end at their deadlines.
    uploader.queue().set_suspended(false);
    let mut hold = HOLD_BACKOFF;
    loop {
        let resumed_at = uploader.now();
        let failed = uploader.upload_until_failure().await;
        if uploader.now() >= resumed_at + STABLE_AFTER {
            hold = HOLD_BACKOFF;
        }
        tokio::time::sleep(hold.next_pause(rand::random())).await;
        uploader.wait_for_store(failed).await;
        uploader.queue().set_suspended(false);
        tracing::info!("diskless topics replicate through the object store again");
    }
}

impl Uploader {
    fn queue(&self) -> &UploadQueue<Weak<Partition>> {
        &self.broker.topics.view().uploads
    }

    fn now(&self) -> Duration {
        self.broker.topics.view().now()
    }

    /// Returns with the queue suspended, and no upload in flight.
    async fn upload_until_failure(&self) -> Failed {
        let (mut uploads, mut previous) = (JoinSet::new(), Duration::ZERO);
        let failed = loop {
            let pause = self.queue().due(previous).map(|due| due.saturating_sub(self.now()));
            tokio::select! {
                () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {
                    previous = self.now();
                    uploads.spawn(spawn::job(self.clone().upload(self.queue().take().0)));
                }
                () = self.queue().changed.notified() => {}
                Some(ended) = uploads.join_next() => if let Ok(Err(failed)) = ended {
                    break failed;
                },
            }
        };
        self.queue().set_suspended(true);
        self.release_queued().await;
        while uploads.join_next().await.is_some() {}
        failed
    }

    /// Lets the followers of the queued partitions fetch directly. Returns whether any batch was appended since the last call.
    async fn release_queued(&self) -> bool {
        let ((partitions, bytes), now) = (self.queue().take(), self.now());
        // After a panic, the windows end at their deadlines.
        let _ =
            spawn::blocking(move || ClosedWindow::of_all(&partitions, now).iter().for_each(|it| it.release())).await;
        bytes > 0
    }

    /// Sends probes while producers write. One must succeed with time to spare, or a slow store would stall them repeatedly.
    async fn wait_for_store(&self, Failed(bytes): Failed) {
        let mut backoff = PROBE_BACKOFF;
        loop {
            tokio::time::sleep(backoff.next_pause(rand::random())).await;
            if !self.release_queued().await {
                continue;
            }
            let build = move || {
                let mut probe = SharedObject::default();
                probe.push(vec![0; bytes.min(UPLOAD_BYTES)].into());
                probe
            };
            if let Ok(probe) = spawn::allocating(build).await
                && self.put(probe, self.queue().timeout / 4 * 3).await.is_ok()
            {
                return;
            }
        }
    }

    async fn upload(self, partitions: Vec<Weak<Partition>>) -> Result<(), Failed> {
        let (memory, now) = (self.memory.clone(), self.now());
        let packed = spawn::allocating(move || pack(ClosedWindow::of_all(&partitions, now), &memory)).await;
        let (objects, lacked_memory) = packed.unwrap_or_default();
        if lacked_memory {
            let cause = "records arrive faster than the store takes them, so followers fetch some from this broker";
            self.tiering.diskless.stats.report(cause.to_owned(), self.broker.clock.monotonic());
        }
        join_all(objects.into_iter().map(|packed| self.publish(packed))).await.into_iter().collect()
    }

    /// Uploads an object, and gives its partitions the pointers or releases their windows.
    async fn publish(&self, Packed { object, slices }: Packed) -> Result<(), Failed> {
        let result = self.put(object, self.queue().timeout).await;
        for slice in &slices {
            match result {
                Ok(()) => slice.window.change(|windows| windows.add_pointer(slice.offsets.clone(), slice.pointer)),
                Err(_) => slice.window.release(),
            }
        }
        // Only now, so that one response has all of a follower's pointers, and one request downloads them.
        slices.iter().for_each(|slice| slice.window.partition.wake_followers());
        result
    }

    async fn put(&self, object: SharedObject, timeout: Duration) -> Result<(), Failed> {
        let (diskless, bytes) = (&self.tiering.diskless, object.bytes());
        let put = async {
            if !self.tiering.checkpoints.is_confirmed(self.broker.topics.image().tiered.owner) {
                return Err("this broker has not confirmed that the cluster owns the bucket".to_owned());
            }
            diskless.store().await?.put(object, timeout).await.map_err(|error| error.to_string())
        };
        if let Err(error) = put.await {
            let error = format!("cannot upload, so followers fetch from this broker: {error}");
            diskless.stats.fail(&diskless.stats.upload_errors, error, self.broker.clock.monotonic());
            return Err(Failed(bytes));
        }
        diskless.stats.uploaded_objects.fetch_add(1, Relaxed);
        diskless.stats.uploaded_bytes.fetch_add(bytes as u64, Relaxed);
        Ok(())
    }
}
