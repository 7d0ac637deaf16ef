//! The access tokens of this process. All connections with the same credentials share one token and one request for it.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hyper::StatusCode;
use jackdaw_security::sasl::Secret;
use jackdaw_security::sasl::client_credentials::{self, Grant, TokenEndpoint};
use jackdaw_security::sasl::oauth::redacted_url;
use jackdaw_security::tls::Settings;
use parking_lot::Mutex;

use crate::http;

/// The part of a token's lifetime after which it is refreshed in the background.
const REFRESH_AT: f64 = 0.8;
/// The part of a token's lifetime after which it is no longer used, because it could expire on its way.
const USABLE_UNTIL: f64 = 0.95;
/// The pauses before the retries of a request that may succeed later.
const RETRY_BACKOFF: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(200)];
/// For this long, a failure is returned without a new request.
const FAILURE_BACKOFF: Duration = Duration::from_secs(1);
/// A younger token is not discarded, so that a broker that rejects every token does not overload the OAuth server.
const MIN_AGE_TO_DISCARD: Duration = Duration::from_secs(10);

static CACHE: Mutex<Vec<Arc<Entry>>> = Mutex::new(Vec::new());

struct Entry {
    endpoint: TokenEndpoint,
    state: Mutex<State>,
    /// Held during a request.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// The last token, and when it was requested.
    grant: Option<(Grant, Instant)>,
    /// The last failure, and when it happened.
    failure: Option<(String, Instant)>,
}

impl State {
    /// The token, if less than this part of its lifetime has passed.
    fn token_before(&self, part: f64) -> Option<Secret> {
        let (grant, requested) = self.grant.as_ref()?;
        (requested.elapsed() < grant.lifetime.mul_f64(part)).then(|| grant.token.clone())
    }

    /// The result that makes a new request unnecessary.
    fn recent_result(&self) -> Option<Result<Secret, String>> {
        let failure = self.failure.as_ref().filter(|(_, failed)| failed.elapsed() < FAILURE_BACKOFF);
        self.token_before(REFRESH_AT).map(Ok).or_else(|| failure.map(|(reason, _)| Err(reason.clone())))
    }
}

#[expect(clippy::disallowed_methods, reason = "tokens expire in real time, in the broker and in the commands")]
fn now() -> Instant {
    Instant::now()
}

#[expect(clippy::disallowed_methods, reason = "a token states its times for other processes")]
fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis().try_into().unwrap_or(i64::MAX))
}

fn entry(endpoint: &TokenEndpoint) -> Arc<Entry> {
    let mut cache = CACHE.lock();
    if let Some(entry) = cache.iter().find(|entry| entry.endpoint == *endpoint) {
        return Arc::clone(entry);
    }
    cache.retain(|entry| Arc::strong_count(entry) > 1 || entry.state.lock().token_before(USABLE_UNTIL).is_some());
    let entry =
        Arc::new(Entry { endpoint: endpoint.clone(), state: Mutex::default(), turn: tokio::sync::Mutex::new(()) });
    cache.push(Arc::clone(&entry));
    entry
}

/// Returns a valid access token. `read` reads the stores that the endpoint's TLS options name.
///
/// A request continues if this future is dropped, so a caller whose timeout is shorter than the request gets the token with a
/// later call.
///
/// # Errors
/// Why no token is available. The message contains no secret.
pub async fn token(endpoint: &TokenEndpoint, read: fn(&str) -> Result<Vec<u8>, String>) -> Result<Secret, String> {
    if let Some(unsigned) = endpoint.unsigned_token() {
        return Ok(unsigned.issue(now_ms()));
    }
    let entry = entry(endpoint);
    let (usable, recent) = {
        let state = entry.state.lock();
        (state.token_before(USABLE_UNTIL), state.recent_result())
    };
    if let Some(recent) = recent {
        return usable.map_or(recent, Ok);
    }
    let refresh = tokio::spawn(refresh(entry, read));
    match usable {
        Some(token) => Ok(token),
        None => refresh.await.map_err(|error| format!("the token request was interrupted: {error}"))?,
    }
}

/// Drops the cached token after a failed authentication: its signing key may have been withdrawn.
pub(crate) fn discard(endpoint: &TokenEndpoint) {
    let entry = entry(endpoint);
    entry.state.lock().grant.take_if(|(_, requested)| requested.elapsed() >= MIN_AGE_TO_DISCARD);
}

async fn refresh(entry: Arc<Entry>, read: fn(&str) -> Result<Vec<u8>, String>) -> Result<Secret, String> {
    let _turn = entry.turn.lock().await;
    let recent = entry.state.lock().recent_result();
    if let Some(recent) = recent {
        return recent;
    }
    let requested = now();
    let tls = Settings::new(entry.endpoint.tls_options(), read);
    let result = request(&entry.endpoint, &tls).await;
    let mut state = entry.state.lock();
    match result {
        Ok(grant) => {
            let token = grant.token.clone();
            *state = State { grant: Some((grant, requested)), failure: None };
            Ok(token)
        }
        Err(reason) => {
            let reason = format!("cannot get an OAuth token from {}: {reason}", redacted_url(entry.endpoint.url()));
            state.failure = Some((reason.clone(), now()));
            Err(reason)
        }
    }
}

async fn request(endpoint: &TokenEndpoint, tls: &Settings) -> Result<Grant, String> {
    let mut pauses = RETRY_BACKOFF.into_iter();
    loop {
        let (reason, is_retriable) = match http::post(endpoint, tls).await {
            Ok(response) if response.status.is_success() => return Grant::parse(&response.body),
            Ok(http::Response { status, body }) => {
                let details =
                    client_credentials::error_of(&body).map(|error| format!(" ({error})")).unwrap_or_default();
                let is_retriable = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
                (format!("the HTTP status is {status}{details}"), is_retriable)
            }
            Err(reason) => (reason, true),
        };
        match pauses.next().filter(|_| is_retriable) {
            Some(pause) => tokio::time::sleep(pause).await,
            None => return Err(reason),
        }
    }
}
