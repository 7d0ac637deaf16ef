//! The transactions of a producer, in the protocol of KIP-890: a Produce request adds its partition to the transaction,
//! and each transaction has its own producer epoch.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::{Client, ClientError, Connection, text};
use jackdaw_protocol::messages::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, Request, ResponseError,
};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The key type of transactional ids in FindCoordinator.
const TRANSACTION: i8 = 1;
/// The first version of EndTxn that returns the next epoch.
const END_TXN_VERSION: i16 = 5;
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
const RETRY_PERIOD: Duration = Duration::from_secs(60);

/// A transactional id that this producer owns.
pub struct Transactions {
    client: Arc<Client>,
    pub(crate) id: String,
    /// A transaction is committed when it is this old.
    pub(crate) duration: Duration,
    /// The producer id and epoch of the current transaction.
    producer: Mutex<(i64, i16)>,
}

impl Transactions {
    /// Takes the transactional id over, which fences its earlier producers.
    pub async fn init(
        client: &Arc<Client>,
        id: String,
        duration: Duration,
        timeout_ms: i32,
    ) -> Result<Transactions, ClientError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(&id).into()))
            .with_transaction_timeout_ms(timeout_ms)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        let transactions = Transactions { client: Arc::clone(client), id, duration, producer: Mutex::new((-1, -1)) };
        let response = transactions.call(&request, |response| response.error_code).await?;
        *transactions.producer.lock() = (response.producer_id.0, response.producer_epoch);
        Ok(transactions)
    }

    pub(crate) fn producer(&self) -> (i64, i16) {
        *self.producer.lock()
    }

    /// Commits or aborts the current transaction. If it is cancelled, it may be repeated.
    pub(crate) async fn end(&self, commit: bool) -> Result<(), ClientError> {
        let (id, epoch) = self.producer();
        let request = EndTxnRequest::default()
            .with_transactional_id(text(&self.id).into())
            .with_producer_id(id.into())
            .with_producer_epoch(epoch)
            .with_committed(commit);
        let response = self.call(&request, |response| response.error_code).await?;
        *self.producer.lock() = (response.producer_id.0, response.producer_epoch);
        Ok(())
    }

    /// Sends a request to the coordinator, and retries while that moves or completes the previous transaction.
    async fn call<R: Request>(&self, request: &R, code: fn(&R::Response) -> i16) -> Result<R::Response, ClientError> {
        let deadline = Instant::now() + RETRY_PERIOD;
        loop {
            let attempt = async {
                let response = self.coordinator().await?.send(request).await?;
                ClientError::check(format!("transactional id {}", self.id), code(&response), None)?;
                Ok::<_, ClientError>(response)
            };
            let is_transient = |error: &ClientError| {
                error.is_retriable() || error.code() == Some(ResponseError::ConcurrentTransactions)
            };
            match attempt.await {
                Err(error) if is_transient(&error) && Instant::now() < deadline => {
                    tokio::time::sleep(RETRY_BACKOFF).await
                }
                result => return result,
            }
        }
    }

    async fn coordinator(&self) -> Result<Arc<Connection>, ClientError> {
        let any = self.client.any().await?;
        let version = any.version::<EndTxnRequest>()?;
        if version < END_TXN_VERSION {
            let (address, ours) = (any.address().to_owned(), END_TXN_VERSION..=END_TXN_VERSION);
            return Err(ClientError::Unsupported { address, api: "EndTxn", ours, theirs: Some(0..=version) });
        }
        let request =
            FindCoordinatorRequest::default().with_key_type(TRANSACTION).with_coordinator_keys(vec![text(&self.id)]);
        let response = self.client.ask(&request).await?;
        let what = format!("coordinator of transactional id {}", self.id);
        let Some(found) = response.coordinators.first() else { return Err(ClientError::NoLeader { what }) };
        ClientError::check(what, found.error_code, found.error_message.as_deref())?;
        self.client.broker(found.node_id.0).await
    }
}
