//! The form, the preview and the confirmation that all administrative changes share.
//!
//! A change is one function, which every request runs from its start: it declares its [`Change::form`], reads and
//! validates, passes its effect to [`Change::confirm`], and only then writes. `confirm` succeeds only for a POST with
//! the digest of that same effect and the same fields. So the console stores no previews, and one that is out of date is
//! shown again. The fields and the confirmation are one form, so that a field that was edited after the preview is submitted.
//! The result repeats the confirmed rows.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::Pin;
use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::{Form, Path, Query};
use axum::http::{Method, StatusCode};
use axum::response::IntoResponse;
use axum::routing::{MethodFilter, MethodRouter, on};
use jackdaw_admin::liveness;
use jackdaw_client::registry::RegistryError;
use jackdaw_client::{Client, ClientError};

use super::listing::Listing;
use super::table::{Row, Table};
use crate::show::Text;
use crate::visit::{Outcome, Problem, Visit};

/// The longest string of the Kafka protocol.
const MAX_FIELD_BYTES: usize = i16::MAX as usize;
pub(super) const OUT_OF_DATE: &str = "The preview was out of date. Check the new one below.";

type Values = BTreeMap<String, String>;
type Action = for<'a> fn(&'a mut Change) -> Pin<Box<dyn Future<Output = Applied> + Send + 'a>>;

/// A sentence that reports the change, or why it was not applied.
pub(super) type Applied = Result<String, Halt>;

pub(super) enum Halt {
    /// The user has yet to submit the form or to confirm the preview.
    NeedsInput,
    Failed(Problem),
}

pub(super) struct Field {
    name: &'static str,
    label: &'static str,
    hint: &'static str,
    /// The height of the control.
    lines: usize,
    max_bytes: usize,
    /// An empty one makes the user select another.
    options: Vec<&'static str>,
}

/// What a change would do.
#[derive(Default)]
pub(super) struct Effect {
    /// The only text outside the digest, so it may have numbers that keep changing.
    pub(super) summary: String,
    pub(super) headings: &'static [&'static str],
    pub(super) rows: Vec<Row>,
    pub(super) warnings: Vec<String>,
    /// The CSS classes and lines of a comparison.
    pub(super) diff: Vec<(&'static str, String)>,
    /// What the confirmation depends on without showing it. [`Change::previewed_state`] returns it.
    pub(super) state: String,
    /// For a deletion, the name that the user must enter.
    pub(super) name_to_confirm: Option<String>,
    /// A password is entered with the confirmation, so that no page has to contain it.
    pub(super) needs_password: bool,
}

struct Preview {
    effect: Effect,
    table: Table,
    digest: String,
}

/// One request for a change.
#[derive(Template)]
#[template(path = "change.html")]
pub(super) struct Change {
    pub(super) visit: Visit,
    listing: Listing,
    /// From the path and the query: the subject of the change, or the initial values of the form.
    parameters: Values,
    /// `None` unless the request is a POST.
    posted: Option<Values>,
    title: &'static str,
    back_label: String,
    back_link: String,
    fields: Vec<Field>,
    preview: Option<Preview>,
    confirmed: Option<Table>,
    error: Option<String>,
    done: Option<String>,
    /// The label and the URL of a change that may follow this one.
    offered: Option<(&'static str, String)>,
}

/// Serves a change. `action` is a function pointer, so that the handler is compiled once.
pub(super) fn route(action: Action) -> MethodRouter {
    let handler = move |Extension(visit): Extension<Visit>,
                        method: Method,
                        Path(path): Path<Values>,
                        Query(mut parameters): Query<Values>,
                        Query(listing): Query<Listing>,
                        Form(form): Form<Values>| {
        parameters.extend(path);
        let change = Change {
            visit,
            listing,
            parameters,
            posted: (method == Method::POST).then_some(form),
            title: "",
            back_label: String::new(),
            back_link: String::new(),
            fields: Vec::new(),
            preview: None,
            confirmed: None,
            error: None,
            done: None,
            offered: None,
        };
        respond(change, action)
    };
    on(MethodFilter::GET.or(MethodFilter::POST), handler)
}

async fn respond(mut change: Change, action: Action) -> Outcome {
    if change.visit.gate.read_only {
        return Err(Problem::read_only());
    }
    let mut status = StatusCode::OK;
    match action(&mut change).await {
        Ok(done) => {
            change.visit.viewer.forget_topics().await;
            change.done = Some(done);
        }
        Err(Halt::NeedsInput) => {}
        // Without a form, this is an error page, which reloads when the cluster is back.
        Err(Halt::Failed(problem)) if change.visit.is_safe && problem.status.is_server_error() => return Err(problem),
        Err(Halt::Failed(problem)) => (status, change.error) = (problem.status, Some(problem.detail)),
    }
    Ok((status, change.visit.page(change.title, &change)?).into_response())
}

impl Change {
    /// Names the change and the page that it belongs to. Without fields, a GET continues to the preview.
    pub(super) fn form(&mut self, title: &'static str, back: (&str, &str), fields: Vec<Field>) -> Result<(), Halt> {
        (self.title, self.fields) = (title, fields);
        (self.back_label, self.back_link) = (back.0.to_owned(), back.1.to_owned());
        if let Some(field) = self.fields.iter().find(|field| self.value_of(field).len() > field.max_bytes) {
            return Err(invalid(format!("{}: the limit is {} bytes.", field.label, field.max_bytes)));
        }
        if self.posted.is_none() && !self.fields.is_empty() { Err(Halt::NeedsInput) } else { Ok(()) }
    }

    pub(super) async fn client(&self) -> Result<Arc<Client>, ClientError> {
        self.visit.viewer.record_client().await
    }

    /// The client for a change of the metadata. Without an active controller, its requests would wait until they time out.
    pub(super) async fn client_with_controller(&self) -> Result<Arc<Client>, Problem> {
        let client = self.client().await?;
        let side = client.for_controller().await;
        match liveness::controller(&side, false).await {
            Err(error) if error.is_retriable() => {
                let mut problem = Problem::no_controller(&error);
                problem.detail.insert_str(0, "Nothing was changed. ");
                Err(problem)
            }
            // The change may need no permission to describe the quorum.
            _ => Ok(client),
        }
    }

    /// Adds a link to the result.
    pub(super) fn offer(&mut self, label: &'static str, link: String) {
        self.offered = Some((label, link));
    }

    /// The user whose credentials the console uses.
    pub(super) fn user(&self) -> Option<&str> {
        self.visit.viewer.user()
    }

    /// A parameter of the URL, exactly. Empty if it is missing.
    pub(super) fn parameter(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub(super) fn is_posted(&self) -> bool {
        self.posted.is_some()
    }

    /// Sets the initial value of a field.
    pub(super) fn prefill(&mut self, name: &str, value: String) {
        self.parameters.insert(name.to_owned(), value);
    }

    /// A submitted field, without surrounding spaces.
    pub(super) fn value(&self, name: &str) -> &str {
        self.posted_value(name).trim()
    }

    pub(super) fn password(&self) -> &str {
        self.posted_value("password")
    }

    /// [`Effect::state`] of the preview that this request confirms. Empty if it requests a new preview.
    pub(super) fn previewed_state(&self) -> &str {
        if self.value("digest").is_empty() { "" } else { self.posted_value("state") }
    }

    fn posted_value(&self, name: &str) -> &str {
        self.posted.as_ref().and_then(|form| form.get(name)).map_or("", String::as_str)
    }

    fn value_of(&self, field: &Field) -> &str {
        if self.posted.is_some() { self.posted_value(field.name) } else { self.parameter(field.name) }
    }

    /// Each field with its current value.
    fn filled(&self) -> Vec<(&Field, &str)> {
        self.fields.iter().map(|field| (field, self.value_of(field))).collect()
    }

    /// Succeeds if the user has confirmed exactly this effect. Otherwise the page shows it.
    pub(super) fn confirm(&mut self, mut effect: Effect) -> Result<(), Halt> {
        let values = Vec::from_iter(self.fields.iter().map(|field| self.value(field.name)));
        let digest = digest((self.title, values, &effect.rows, &effect.warnings, &effect.diff, &effect.state));
        let (headings, rows) = (effect.headings, std::mem::take(&mut effect.rows));
        let Some(halt) = self.check_confirmation(&effect, &digest) else {
            self.visit.begin_change();
            self.confirmed = (!rows.is_empty()).then_some(Table::plain(headings, rows));
            return Ok(());
        };
        // A link to another page would lose the values of a form.
        let table = match self.fields.is_empty() {
            true => Table::paged(&self.visit, &self.listing, headings, &rows),
            false => Table::plain(headings, rows),
        };
        self.preview = Some(Preview { effect, table, digest });
        Err(halt)
    }

    fn check_confirmation(&self, effect: &Effect, digest: &str) -> Option<Halt> {
        let reason = if self.value("digest").is_empty() {
            return Some(Halt::NeedsInput);
        } else if self.value("digest") != digest {
            OUT_OF_DATE
        } else if effect.name_to_confirm.as_ref().is_some_and(|name| name.shown().trim() != self.value("confirm")) {
            "The name does not match."
        } else if effect.needs_password && self.password().is_empty() {
            "The password is empty."
        } else if effect.needs_password && self.password() != self.posted_value("repeated") {
            "The passwords do not match."
        } else {
            return None;
        };
        Some(invalid(format!("Nothing was changed. {reason}")))
    }
}

impl Field {
    pub(super) fn text(name: &'static str, label: &'static str, hint: &'static str) -> Field {
        Field { name, label, hint, lines: 1, max_bytes: MAX_FIELD_BYTES, options: Vec::new() }
    }

    pub(super) fn lines(name: &'static str, label: &'static str, hint: &'static str) -> Field {
        Field { lines: 3, ..Field::text(name, label, hint) }
    }

    /// A long text, which is not sent in a Kafka request.
    pub(super) fn document(name: &'static str, label: &'static str, max_bytes: usize) -> Field {
        Field { lines: 14, max_bytes, ..Field::text(name, label, "") }
    }

    pub(super) fn choice(name: &'static str, label: &'static str, options: Vec<&'static str>) -> Field {
        Field { options, ..Field::text(name, label, "") }
    }

    /// Each option, and whether it is the selected one.
    fn choices(&self, value: &str) -> Vec<(&'static str, bool)> {
        self.options.iter().map(|option| (*option, *option == value)).collect()
    }
}

/// Detects an outdated preview. It authorizes nothing, so it needs no key.
pub(super) fn digest(previewed: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    previewed.hash(&mut hasher);
    format!("{:x}", hasher.finish())
}

/// A warning of the commands, which is in lower case, as a sentence.
pub(super) fn warning_sentence(warning: String) -> String {
    format!("Warning: {warning}.")
}

pub(super) fn invalid(detail: impl Into<String>) -> Halt {
    Halt::Failed(Problem::invalid(detail))
}

/// The error of a change that takes several requests. `applied` reports what the earlier ones have changed.
pub(super) fn failed_after(applied: &str, error: ClientError) -> Halt {
    let is_rejection = error.code().is_some() && !error.is_retriable();
    let mut problem = Problem::from(error);
    if is_rejection && problem.status.is_server_error() {
        problem.status = StatusCode::BAD_REQUEST;
    }
    if !applied.is_empty() {
        problem.detail = format!("{applied} The rest failed: {}", problem.detail);
    }
    Halt::Failed(problem)
}

impl From<ClientError> for Halt {
    fn from(error: ClientError) -> Halt {
        failed_after("", error)
    }
}

impl From<Problem> for Halt {
    fn from(problem: Problem) -> Halt {
        Halt::Failed(problem)
    }
}

impl From<RegistryError> for Halt {
    fn from(error: RegistryError) -> Halt {
        Halt::Failed(error.into())
    }
}
