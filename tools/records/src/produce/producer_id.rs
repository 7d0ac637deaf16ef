//! The producer id that all partitions share (KIP-98).
//!
//! A partition uses an id for one sequence only: the broker would take a second one's batches for duplicates.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::InitProducerIdRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// An id and its epoch.
pub(super) type ProducerId = (i64, i16);

type Requested = Shared<BoxFuture<'static, Result<ProducerId, ClientError>>>;

/// The latest id, or the request for it.
#[derive(Default)]
pub(super) struct LatestId(Mutex<Option<Requested>>);

impl LatestId {
    /// An id that is later than `used`, the last one of the calling partition. A request is retried until `timeout`.
    pub(super) async fn after(
        &self,
        used: Option<ProducerId>,
        client: &Arc<Client>,
        timeout: Duration,
    ) -> Result<ProducerId, ClientError> {
        let latest = {
            let mut latest = self.0.lock();
            latest.take_if(|it| it.peek().is_some_and(|result| result.as_ref().map_or(true, |id| Some(*id) == used)));
            latest.get_or_insert_with(|| request(client.clone(), timeout).boxed().shared()).clone()
        };
        latest.await
    }
}

async fn request(client: Arc<Client>, timeout: Duration) -> Result<ProducerId, ClientError> {
    let deadline = Instant::now() + timeout;
    let request = InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_producer_id((-1).into())
        .with_producer_epoch(-1);
    loop {
        let result = client.ask(&request).await.and_then(|response| {
            ClientError::check("producer id", response.error_code, None)?;
            Ok((response.producer_id.0, response.producer_epoch))
        });
        match result {
            Err(error) if error.is_retriable() && Instant::now() < deadline => tokio::time::sleep(RETRY_BACKOFF).await,
            result => return result,
        }
    }
}
