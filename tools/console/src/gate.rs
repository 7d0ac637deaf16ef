//! What every request passes before its handler: the origin checks, authentication, `--read-only`, a time limit, and
//! the detection of a repeated submission.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, COOKIE, ORIGIN, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::timeout_at;

use crate::access::Access;
use crate::once::Submissions;
use crate::origin::Hosts;
use crate::sessions::Sessions;
use crate::show::{Number, Text};
use crate::transport::Reloader;
use crate::viewer::{PASSWORD_MAX_AGE, Viewer};
use crate::visit::{Outcome, Problem, Visit};

/// The time for a request's body and its handler.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Enough for a record of 1 MiB in which every byte is percent-encoded.
pub(crate) const MAX_BODY_BYTES: usize = 4 << 20;
const CONCURRENT_SIGN_INS: usize = 4;
const CONCURRENT_SCANS: usize = 4;
/// The memory that a console needs for each concurrent scan.
const BYTES_PER_SCAN: u64 = 64 << 20;
const CONCURRENT_DOWNLOADS: usize = 4;

const SECURITY_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    // With `no-referrer`, browsers would send `Origin: null` with our own forms.
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-robots-tag", "noindex"),
];

/// How many scans may run at once in a process with this memory limit.
pub(crate) fn scans_within(memory_bytes: u64) -> usize {
    (memory_bytes / BYTES_PER_SCAN).clamp(1, CONCURRENT_SCANS as u64) as usize
}

/// The state of a console.
pub(crate) struct Gate {
    pub(crate) access: Access,
    pub(crate) bootstrap: Vec<String>,
    pub(crate) reloader: Arc<Reloader>,
    pub(crate) read_only: bool,
    /// The viewer of all requests, unless sessions bring their own credentials.
    pub(crate) shared: Option<Arc<Viewer>>,
    pub(crate) sign_ins: Arc<Semaphore>,
    /// Bounds the memory of scans for records.
    pub(crate) scans: Semaphore,
    /// Bounds the memory of values that are being downloaded.
    pub(crate) downloads: Arc<Semaphore>,
    hosts: Hosts,
    sessions: Mutex<Sessions<Arc<Viewer>>>,
    submissions: Submissions,
    /// It includes the port, because browsers share cookies between the ports of a host.
    cookie_name: String,
}

impl Gate {
    pub(crate) fn new(
        access: Access,
        reloader: Arc<Reloader>,
        hosts: Hosts,
        bootstrap: Vec<String>,
        port: u16,
        read_only: bool,
    ) -> Gate {
        let shared = match &access {
            Access::Open(_) | Access::Token(..) => Some(Viewer::new(&bootstrap, &reloader, None)),
            Access::Kafka(_) => None,
        };
        Gate {
            access,
            bootstrap,
            reloader,
            read_only,
            shared,
            sign_ins: Arc::new(Semaphore::new(CONCURRENT_SIGN_INS)),
            scans: Semaphore::new(CONCURRENT_SCANS),
            downloads: Arc::new(Semaphore::new(CONCURRENT_DOWNLOADS)),
            hosts,
            sessions: Mutex::new(Sessions::new()),
            submissions: Submissions::default(),
            cookie_name: format!("jackdaw_session_{port}"),
        }
    }

    pub(crate) fn requires_sign_in(&self) -> bool {
        !matches!(self.access, Access::Open(_))
    }

    /// Opens a session in place of the request's, and returns its `Set-Cookie` header.
    pub(crate) fn open_session(&self, viewer: Arc<Viewer>, headers: &HeaderMap) -> String {
        self.close_session(headers);
        let id = self.sessions.lock().open(viewer, Instant::now());
        let is_https = headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https:"));
        format!(
            "{}={id}; Path=/; HttpOnly; SameSite=Strict{}",
            self.cookie_name,
            if is_https { "; Secure" } else { "" }
        )
    }

    /// Closes the request's session, and returns the `Set-Cookie` header that removes its cookie.
    pub(crate) fn close_session(&self, headers: &HeaderMap) -> String {
        if let Some(id) = self.session_id(headers) {
            self.sessions.lock().close(id);
        }
        format!("{}=; Path=/; HttpOnly; SameSite=Strict; Max-Age=0", self.cookie_name)
    }

    /// Keeps dropping expired sessions, with their credentials and connections.
    pub(crate) async fn expire_sessions(self: Arc<Gate>) {
        while self.requires_sign_in() {
            tokio::time::sleep(Duration::from_secs(60)).await;
            self.sessions.lock().expire(Instant::now());
        }
    }

    fn session_id<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let lines = headers.get_all(COOKIE).iter().filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
        let mut cookies = lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
        cookies.find(|(name, _)| *name == self.cookie_name).map(|(_, id)| id)
    }

    fn viewer(&self, headers: &HeaderMap) -> Option<Arc<Viewer>> {
        if !self.requires_sign_in() {
            return self.shared.clone();
        }
        self.sessions.lock().get(self.session_id(headers)?, Instant::now())
    }
}

/// The layer around all routes.
pub(crate) async fn protect(State(gate): State<Arc<Gate>>, request: Request, next: Next) -> Response {
    let mut response = match gate.hosts.check(request.method(), request.headers()) {
        Err(rejection) => (StatusCode::FORBIDDEN, format!("{rejection}\n")).into_response(),
        Ok(()) => tokio::time::timeout(REQUEST_TIMEOUT, next.run(request))
            .await
            .unwrap_or_else(|_| (StatusCode::REQUEST_TIMEOUT, "The request timed out.\n").into_response()),
    };
    let headers = response.headers_mut();
    for (name, value) in SECURITY_HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// The layer around the routes that use the cluster. It gives the handler its [`Visit`], and renders its [`Problem`].
pub(crate) async fn authenticate(State(gate): State<Arc<Gate>>, request: Request, next: Next) -> Response {
    let is_safe = request.method().is_safe();
    let Some(viewer) = gate.viewer(request.headers()) else { return to_sign_in(request.uri(), is_safe) };
    let visit = Visit::new(gate, viewer, request.uri().clone(), is_safe);
    // Earlier than the outer limit, which has no page to show.
    let deadline = Instant::now() + REQUEST_TIMEOUT - Duration::from_secs(2);
    if is_safe {
        handle(&visit, request, next, deadline).await
    } else if visit.gate.read_only {
        visit.problem(&Problem::read_only())
    } else {
        handle_once(&visit, request, next, deadline).await.unwrap_or_else(|problem| visit.problem(&problem))
    }
}

/// Handles the submission of a form, unless it repeats an earlier one.
async fn handle_once(visit: &Visit, request: Request, next: Next, deadline: Instant) -> Outcome {
    let (head, body) = request.into_parts();
    let body = to_bytes(body, MAX_BODY_BYTES).await.map_err(|_| {
        let detail = format!("The form is incomplete, or larger than {}.", MAX_BODY_BYTES.size());
        Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "Invalid request", detail)
    })?;
    let session = visit.gate.session_id(&head.headers).map(str::to_owned);
    let (owned, request) = (visit.clone(), Request::from_parts(head, body.clone().into()));
    let handler = async move { (handle(&owned, request, next, deadline).await, owned.has_begun_change()) };
    visit.gate.submissions.submit((session, &visit.uri), &body, Box::pin(handler)).await
}

/// Checks the session's credential, and runs the handler.
async fn handle(visit: &Visit, mut request: Request, next: Next, deadline: Instant) -> Response {
    let headers = request.headers().clone();
    let end_session =
        || ([(SET_COOKIE, visit.gate.close_session(&headers))], to_sign_in(&visit.uri, visit.is_safe)).into_response();
    let is_authenticated = |max_age| timeout_at(deadline.into(), visit.viewer.is_authenticated(max_age));
    match is_authenticated(if visit.is_safe { PASSWORD_MAX_AGE } else { Duration::ZERO }).await {
        Ok(Ok(true)) => {}
        Ok(Ok(false)) => return end_session(),
        Ok(Err(error)) => return visit.problem(&error.into()),
        Err(_) => return visit.problem(&visit.timed_out()),
    }
    request.extensions_mut().insert(visit.clone());
    let Ok(mut response) = timeout_at(deadline.into(), next.run(request)).await else {
        return visit.problem(&visit.timed_out());
    };
    let problem = match response.extensions_mut().remove::<Problem>() {
        Some(problem) => problem,
        None if is_rejection(&response) => rejection(response).await,
        None => return response,
    };
    // The credential may have been removed since the check.
    if problem.status == StatusCode::BAD_GATEWAY && matches!(is_authenticated(Duration::ZERO).await, Ok(Ok(false))) {
        return end_session();
    }
    visit.problem(&problem)
}

/// Whether axum could not parse the path, the query or the form for the handler. It reports that in plain text.
fn is_rejection(response: &Response) -> bool {
    let is_text = response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/plain"));
    response.status().is_client_error() && is_text
}

async fn rejection(response: Response) -> Problem {
    let status = response.status();
    let text = to_bytes(response.into_body(), MAX_BODY_BYTES).await.unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    // The first part names the parser, and the rest the value.
    let cause = text.split_once(": ").map_or(&*text, |(_, cause)| cause);
    let detail = format!("A part of the address or of the form is missing or invalid ({}).", cause.brief());
    Problem::new(status, "Invalid request", detail)
}

/// Redirects to the sign-in page, which returns to `uri` if the request changes nothing.
fn to_sign_in(uri: &Uri, is_safe: bool) -> Response {
    let target = uri.path_and_query().filter(|_| is_safe).map_or("/", |target| target.as_str());
    Redirect::to(&format!("/sign-in?next={}", target.url())).into_response()
}
