//! Confluent's HTTP API as a function: a [`Request`] and a [`Registry`] go in, and a response and the records of its change come
//! out. The caller sends the response once those records are committed directly after the ones that the registry has applied.
//!
//! `request` has the routes, `parameters` their queries, and `body` the members. `ids` and `subjects` read, `candidate` finds and
//! compares a submitted schema, and `register`, `delete` and `settings` change the state.
//!
//! A member, or a parameter of a write, works or is rejected by name. Clients and scripts match the first words of errors, so
//! those are Confluent's.

mod body;
mod candidate;
mod delete;
mod error;
mod ids;
mod parameters;
mod register;
mod request;
mod response;
mod settings;
mod subjects;

use serde_json::json;

pub use error::{ApiError, Code};
pub use request::Request;
use request::{Action, Route};
pub use response::MAX_RESPONSE_BYTES;

use crate::budget::Budget;
use crate::limits::MAX_SCHEMA_BYTES;
use crate::registry::settings::Mode;
use crate::registry::subject::Subject;
use crate::registry::{Record, Registry};
use crate::schema::Format;

/// The most bytes in the body of a request. A schema's quotes are escaped there.
pub const MAX_BODY_BYTES: usize = 2 * MAX_SCHEMA_BYTES;

/// The operations of Kafka's ACLs that apply to subjects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Read,
    Write,
    Delete,
    Describe,
    DescribeConfigs,
    AlterConfigs,
}

/// What the principal of a request may do to a subject. The empty subject is the registry as a whole.
pub trait Permissions {
    /// For a resource that the request names. The audit log has the result.
    fn is_allowed(&self, operation: Operation, subject: &str) -> bool;
    /// For a resource that a response may leave out.
    fn would_allow(&self, operation: Operation, subject: &str) -> bool;
}

/// What a request depends on, other than the registry.
pub struct Environment<'a> {
    /// `None` without an authorizer.
    pub permissions: Option<&'a dyn Permissions>,
    pub cluster_id: &'a str,
    /// The limit of [`Registry::bytes`].
    pub max_bytes: usize,
}

#[derive(Debug)]
pub struct Outcome {
    pub body: String,
    pub records: Vec<Record>,
}

type Result<T, E = ApiError> = std::result::Result<T, E>;

/// One request in progress.
struct Call<'a> {
    registry: &'a Registry,
    request: &'a Request,
    environment: &'a Environment<'a>,
    budget: Budget,
    records: Vec<Record>,
}

pub fn respond(registry: &Registry, request: &Request, environment: &Environment<'_>) -> Result<Outcome> {
    parameters::check(request)?;
    let mut call = Call { registry, request, environment, budget: Budget::for_comparisons(), records: Vec::new() };
    let body = call.dispatch()?;
    // The repairs come first: one may be the tombstone of a key that this change writes.
    let mut records = if call.records.is_empty() { Vec::new() } else { registry.repairs() };
    records.append(&mut call.records);
    Ok(Outcome { body, records })
}

impl Call<'_> {
    fn dispatch(&mut self) -> Result<String> {
        match &self.request.route {
            Route::Root => Ok("{}".to_owned()),
            Route::Types => Ok(json!(Format::ALL).to_string()),
            Route::ClusterId => {
                let id = self.environment.cluster_id;
                let clusters = json!({ "kafka-cluster": id, "schema-registry-cluster": "schema-registry" });
                Ok(json!({ "id": id, "scope": { "path": [], "clusters": clusters } }).to_string())
            }
            Route::ServerVersion => Ok(json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "" }).to_string()),
            Route::Contexts => self.list_contexts(),
            Route::DeleteContext(context) => self.delete_context(context),
            Route::Subjects => self.list_subjects(),
            Route::Schemas => self.list_schemas(),
            Route::Id(id, view) => self.by_id(*id, *view),
            Route::Config(subject, change) => self.config(subject, *change),
            Route::Mode(subject, change) => self.mode(subject, *change),
            Route::Subject(subject, action) => self.on_subject(subject, *action),
        }
    }

    fn on_subject(&mut self, named: &Subject, action: Action) -> Result<String> {
        let alias = self.registry.alias(named);
        for subject in [named].into_iter().chain(&alias) {
            let operation = match action {
                Action::Register => Operation::Write,
                Action::Lookup | Action::Check(_) if self.would_allow(Operation::Write, subject) => Operation::Write,
                Action::Delete | Action::DeleteVersion(_) => Operation::Delete,
                Action::ListVersions => Operation::Describe,
                _ => Operation::Read,
            };
            self.authorize(operation, subject)?;
        }
        let subject = alias.as_ref().unwrap_or(named);
        match action {
            Action::ListVersions => self.list_versions(subject),
            Action::Show(version) => self.show_version(subject, version),
            Action::ShowText(version) => self.show_text(subject, version),
            Action::ListReferrers(version) => self.list_referrers(subject, version),
            Action::FindByMetadata => self.find_by_metadata(subject),
            Action::Lookup => self.lookup(subject),
            Action::Check(version) => self.check(subject, version),
            Action::Register => self.register(subject),
            Action::Delete => self.delete_subject(subject),
            Action::DeleteVersion(version) => self.delete_version(subject, version),
        }
    }

    fn would_allow(&self, operation: Operation, subject: &str) -> bool {
        self.environment.permissions.is_none_or(|it| it.would_allow(operation, subject))
    }

    fn authorize(&self, operation: Operation, subject: &Subject) -> Result<()> {
        if self.environment.permissions.is_none_or(|it| it.is_allowed(operation, subject)) {
            return Ok(());
        }
        let resource = if subject.is_empty() { "the cluster".to_owned() } else { format!("subject '{subject}'") };
        Err(Code::Forbidden.because(format!("No ACL allows the operation {operation:?} on {resource}.")))
    }

    fn check_writable(&self, subject: &Subject) -> Result<()> {
        if matches!(self.registry.mode(subject), Mode::ReadWrite | Mode::Import) {
            return Ok(());
        }
        Err(Code::NotPermitted.because(format!("{} is in read-only mode: set the mode READWRITE.", scope(subject))))
    }

    fn check_capacity(&self, added_bytes: usize) -> Result<()> {
        let (used, max) = (self.registry.bytes(), self.environment.max_bytes);
        if used + added_bytes <= max {
            return Ok(());
        }
        Err(Code::TooLarge.because(format!(
            "The registry has {used} bytes, and {added_bytes} more exceed schema.registry.max.bytes={max}: raise it, or \
             delete schemas permanently."
        )))
    }
}

/// Begins a sentence about a subject or the whole registry.
fn scope(subject: &Subject) -> String {
    if subject.is_empty() { "The registry".to_owned() } else { format!("Subject {subject}") }
}

#[cfg(test)]
mod tests;
