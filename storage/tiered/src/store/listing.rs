//! Listings that are too long to hold in memory, or to repeat after a failed request.

use std::time::Duration;

use futures_util::StreamExt;
use object_store::ObjectStore;
use object_store::path::Path;
use tokio::sync::mpsc;

use super::{Request, Store};
use crate::error::Result;

/// The size of a page of S3.
const BUFFERED_KEYS: usize = 1000;
/// How often a listing resumes at the same key.
const RESUMPTIONS: u32 = 2;

/// The pause before background work repeats a request whose own retries have failed.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(2);

impl Store {
    /// The keys under `dir`, directory by directory. An error is the last item. A `file://` store lists in no order, so a
    /// listing that has resumed there may lack keys or repeat them.
    pub(crate) fn stream_keys(&self, dir: String) -> mpsc::Receiver<Result<String>> {
        let (store, (keys, receiver)) = (self.clone(), mpsc::channel(BUFFERED_KEYS));
        self.spawn(async move {
            let (mut last, mut failures) = (None, 0);
            loop {
                let resumed_at = last.clone();
                let Err(error) = store.send_keys(&dir, &mut last, &keys).await else { return };
                failures = if last == resumed_at { failures + 1 } else { 1 };
                if failures > RESUMPTIONS {
                    // This fails only if the caller has stopped listening.
                    let _ = keys.send(Err(error)).await;
                    return;
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        });
        receiver
    }

    /// Sends the keys after `last`, and advances it.
    async fn send_keys(&self, dir: &str, last: &mut Option<Path>, keys: &mpsc::Sender<Result<String>>) -> Result<()> {
        let (path, name) = (self.path(dir)?, format!("{dir}/"));
        self.count(Request::List);
        let mut objects = match last.as_ref() {
            Some(last) => self.shared.client.list_with_offset(Some(&path), last),
            None => self.shared.client.list(Some(&path)),
        };
        while let Some(object) = self.attempt(&name, Request::List, async { objects.next().await.transpose() }).await? {
            if let Some(key) = object.location.as_ref().strip_prefix(&*self.prefix)
                && keys.send(Ok(key.to_owned())).await.is_err()
            {
                break;
            }
            *last = Some(object.location);
        }
        Ok(())
    }
}
