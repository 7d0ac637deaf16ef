//! A request of an authenticated viewer, and the pages that respond to it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use askama::Template;
use axum::http::{StatusCode, Uri};
use axum::response::{Html, IntoResponse, Response};
use jackdaw_admin::liveness;
use jackdaw_client::ClientError;
use jackdaw_client::registry::{Registry, RegistryError};
use jackdaw_protocol::messages::ResponseError;

use crate::gate::Gate;
use crate::show::{self, Text};
use crate::viewer::Viewer;

/// The navigation: path, label, and the key that follows `g`.
const SECTIONS: [(&str, &str, char); 10] = [
    ("/", "Overview", 'o'),
    ("/brokers", "Brokers", 'b'),
    ("/balance", "Balance", 'a'),
    ("/topics", "Topics", 't'),
    ("/schemas", "Schemas", 'h'),
    ("/groups", "Groups", 'g'),
    ("/clients", "Clients", 'c'),
    ("/security", "Security", 's'),
    ("/mirrors", "Mirrors", 'm'),
    ("/doctor", "Doctor", 'd'),
];

/// The context of a handler.
#[derive(Clone)]
pub(crate) struct Visit {
    pub(crate) gate: Arc<Gate>,
    pub(crate) viewer: Arc<Viewer>,
    /// With the viewer's credentials.
    pub(crate) registry: Option<Arc<Registry>>,
    pub(crate) uri: Uri,
    /// Whether the method is GET or HEAD.
    pub(crate) is_safe: bool,
    has_begun_change: Arc<AtomicBool>,
}

/// The result of a handler.
pub(crate) type Outcome = Result<Response, Problem>;

/// An error that is shown in place of a page.
#[derive(Debug, Clone)]
pub(crate) struct Problem {
    pub(crate) status: StatusCode,
    title: &'static str,
    pub(crate) detail: String,
}

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage<'a> {
    problem: &'a Problem,
    /// Whether the browser repeats the request until it succeeds.
    is_retried: bool,
}

struct NavigationLink {
    path: &'static str,
    label: &'static str,
    key: char,
    is_current: bool,
}

#[derive(Template)]
#[template(path = "layout.html")]
struct Layout<'a> {
    title: &'a str,
    links: Vec<NavigationLink>,
    cluster: String,
    user: Option<&'a str>,
    read_only: bool,
    can_sign_out: bool,
    content: String,
}

impl Visit {
    pub(crate) fn new(gate: Arc<Gate>, viewer: Arc<Viewer>, uri: Uri, is_safe: bool) -> Visit {
        Visit { gate, registry: viewer.registry(), viewer, uri, is_safe, has_begun_change: Arc::default() }
    }

    /// A handler calls this before its first write. From then on, a repeated submission gets this request's response
    /// (`once.rs`), and a timeout reports that the change may have been applied.
    pub(crate) fn begin_change(&self) {
        self.has_begun_change.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_begun_change(&self) -> bool {
        self.has_begun_change.load(Ordering::Relaxed)
    }

    /// Renders `content` inside the layout.
    pub(crate) fn page(&self, title: &str, content: &impl Template) -> Outcome {
        let section = self.uri.path().split('/').nth(1).unwrap_or_default();
        let link = |(path, label, key): (&'static str, &'static str, char)| NavigationLink {
            path,
            label,
            key,
            is_current: path[1..] == *section,
        };
        html(&Layout {
            title,
            links: SECTIONS.into_iter().filter(|it| it.0 != "/schemas" || self.has_registry()).map(link).collect(),
            cluster: self.gate.bootstrap.join(", "),
            user: self.viewer.user(),
            read_only: self.gate.read_only,
            can_sign_out: self.gate.requires_sign_in(),
            content: content.render()?,
        })
    }

    pub(crate) fn has_registry(&self) -> bool {
        self.registry.is_some()
    }

    pub(crate) fn registry(&self) -> Result<&Registry, Problem> {
        let detail = "This console has no Schema Registry. Start it with --schema-registry URL, or in a broker with \
                      --console-schema-registry URL.";
        self.registry.as_deref().ok_or_else(|| Problem::not_found(detail))
    }

    pub(crate) fn problem(&self, problem: &Problem) -> Response {
        let page = ProblemPage { problem, is_retried: self.is_safe && problem.status.is_server_error() };
        (problem.status, self.page(problem.title, &page)).into_response()
    }

    /// The error for a cluster that does not respond.
    pub(crate) fn timed_out(&self) -> Problem {
        let consequence = match (self.is_safe, self.has_begun_change()) {
            (true, _) => "",
            (false, false) => " Nothing was changed.",
            (false, true) => " The change may have been applied; check before you retry.",
        };
        let detail = format!("The cluster did not respond in time.{consequence}");
        Problem::new(StatusCode::GATEWAY_TIMEOUT, "No response", detail)
    }

    /// The URL of this request with one parameter replaced. A new order or filter starts at the first page.
    pub(crate) fn link_with(&self, name: &str, value: &str) -> String {
        self.link_with_all(&[(name, value)])
    }

    /// Like [`Visit::link_with`], for several parameters.
    pub(crate) fn link_with_all(&self, replaced: &[(&str, &str)]) -> String {
        let is_replaced = |key: &str| key == "page" || replaced.iter().any(|(name, _)| *name == key);
        let is_kept = |pair: &&str| pair.split_once('=').is_some_and(|(key, _)| !is_replaced(key));
        let kept = self.uri.query().unwrap_or_default().split('&').filter(is_kept).map(str::to_owned);
        let added = replaced.iter().map(|(name, value)| format!("{name}={}", value.url()));
        format!("?{}", Vec::from_iter(kept.chain(added)).join("&"))
    }
}

/// The only way from a template to a response. Askama escapes markup, and this makes control characters visible.
pub(crate) fn html(template: &impl Template) -> Outcome {
    Ok(Html(show::without_hidden_characters(&template.render()?)).into_response())
}

impl Problem {
    pub(crate) fn new(status: StatusCode, title: &'static str, detail: impl Into<String>) -> Problem {
        Problem { status, title, detail: detail.into() }
    }

    pub(crate) fn not_found(detail: impl Into<String>) -> Problem {
        Problem { status: StatusCode::NOT_FOUND, title: "Not found", detail: detail.into() }
    }

    pub(crate) fn invalid(detail: impl Into<String>) -> Problem {
        Problem { status: StatusCode::BAD_REQUEST, title: "Invalid request", detail: detail.into() }
    }

    /// `error` is that of a request to the controller.
    pub(crate) fn no_controller(error: &ClientError) -> Problem {
        let detail = format!("At present, {}.", liveness::no_controller(error));
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "No active controller", detail)
    }

    pub(crate) fn read_only() -> Problem {
        let detail = "This console was started as read-only, so it cannot change anything in the cluster.".to_owned();
        Problem { status: StatusCode::FORBIDDEN, title: "Read-only console", detail }
    }
}

impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Problem {
        use ResponseError as Code;
        let (status, title) = match (&error, error.code()) {
            (_, Some(Code::UnknownTopicOrPartition | Code::InvalidTopicException | Code::GroupIdNotFound)) => {
                (StatusCode::NOT_FOUND, "Not found")
            }
            (
                _,
                Some(
                    Code::TopicAuthorizationFailed | Code::GroupAuthorizationFailed | Code::ClusterAuthorizationFailed,
                ),
            ) => (StatusCode::FORBIDDEN, "Not authorized"),
            (ClientError::NoEntry { .. }, _) => (StatusCode::BAD_GATEWAY, "The cluster rejected the credentials"),
            (ClientError::Connect { .. } | ClientError::Closed { .. } | ClientError::Timeout { .. }, _) => {
                (StatusCode::BAD_GATEWAY, "Cannot reach the cluster")
            }
            _ => (StatusCode::BAD_GATEWAY, "The cluster returned an error"),
        };
        let detail = match &error {
            // The usual hint names a command.
            ClientError::Kafka { what, message: None, .. }
                if error.is_unknown_topic() && what.starts_with("topic ") =>
            {
                format!("The cluster has no {what}.")
            }
            _ => error.to_string(),
        };
        Problem { status, title, detail }
    }
}

impl From<RegistryError> for Problem {
    fn from(error: RegistryError) -> Problem {
        let (status, title) = match &error {
            _ if error.is_not_found() => (StatusCode::NOT_FOUND, "Not found"),
            _ if error.is_denied() => (StatusCode::FORBIDDEN, "Not authorized"),
            RegistryError::Schema(_) | RegistryError::Rejected { status: 409 | 422, .. } => {
                (StatusCode::BAD_REQUEST, "Invalid request")
            }
            RegistryError::Unavailable { .. } | RegistryError::Connect(_) => {
                (StatusCode::BAD_GATEWAY, "Cannot reach the Schema Registry")
            }
            _ => (StatusCode::BAD_GATEWAY, "The Schema Registry returned an error"),
        };
        Problem { status, title, detail: error.to_string() }
    }
}

impl From<askama::Error> for Problem {
    fn from(error: askama::Error) -> Problem {
        Problem {
            status: StatusCode::INTERNAL_SERVER_ERROR,
            title: "Cannot render the page",
            detail: error.to_string(),
        }
    }
}

/// `gate::authenticate` replaces this response with a page.
impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = (self.status, self.detail.clone()).into_response();
        response.extensions_mut().insert(self);
        response
    }
}
