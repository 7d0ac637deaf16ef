//! The budgets for the bodies of requests and responses. Small ones need none, so slow clients cannot block them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use jackdaw_schemas::api::{ApiError, Code, MAX_BODY_BYTES, MAX_RESPONSE_BYTES};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

const SMALL_BYTES: usize = 32 << 10;
const REQUEST_BUDGET: usize = 32 * MAX_BODY_BYTES;
const RESPONSE_BUDGET: usize = 2 * MAX_RESPONSE_BYTES;
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Bodies {
    requests: Semaphore,
    /// For those up to the size of a request, and for larger ones: unread lists must not block single schemas.
    responses: [Arc<Semaphore>; 2],
}

/// Holds its share of the budget until it is sent.
struct LargeResponse {
    text: Box<str>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for LargeResponse {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl Bodies {
    pub(super) fn new() -> Bodies {
        Bodies {
            requests: Semaphore::new(REQUEST_BUDGET),
            responses: [(); 2].map(|()| Arc::new(Semaphore::new(RESPONSE_BUDGET))),
        }
    }

    /// The body, and the permit to hold until the request ends.
    pub(super) async fn read(&self, body: &mut Incoming) -> Result<(Vec<u8>, Option<SemaphorePermit<'_>>), ApiError> {
        let too_large = || Code::TooLarge.because(format!("The request has more than {MAX_BODY_BYTES} bytes."));
        let most = body.size_hint().exact().unwrap_or(MAX_BODY_BYTES as u64);
        if most > MAX_BODY_BYTES as u64 {
            return Err(too_large());
        }
        let read = async {
            let (mut bytes, mut permit) = (Vec::new(), None);
            while let Some(frame) = body.frame().await {
                let frame =
                    frame.map_err(|error| Code::BadRequest.because(format!("The body is incomplete: {error}")))?;
                let data = frame.into_data().unwrap_or_default();
                if bytes.len() + data.len() > MAX_BODY_BYTES {
                    return Err(too_large());
                }
                if bytes.len() + data.len() > SMALL_BYTES && permit.is_none() {
                    permit = self.requests.acquire_many(most as u32).await.ok();
                }
                bytes.extend_from_slice(&data);
            }
            Ok((bytes, permit))
        };
        let timed_out = |_| Code::RequestTimeout.because(format!("The body was not received within {READ_TIMEOUT:?}."));
        tokio::time::timeout(READ_TIMEOUT, read).await.map_err(timed_out)?
    }

    pub(super) fn response(&self, text: String) -> Result<Bytes, ApiError> {
        if text.len() <= SMALL_BYTES {
            return Ok(text.into());
        }
        let budget = self.responses[usize::from(text.len() > MAX_BODY_BYTES)].clone();
        let permit = budget.try_acquire_many_owned(text.len().min(RESPONSE_BUDGET) as u32);
        let permit = permit.map_err(|_| Code::Timeout.because("Too many large responses are being sent: retry."))?;
        Ok(Bytes::from_owner(LargeResponse { text: text.into(), _permit: permit }))
    }
}

/// Reads the rest of a rejected request. A client that is still sending would otherwise see a reset instead of the error.
pub(super) async fn discard(body: &mut Incoming) {
    let _ = tokio::time::timeout(DISCARD_TIMEOUT, async { while let Some(Ok(_)) = body.frame().await {} }).await;
}
