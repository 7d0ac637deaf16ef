//! The routes of the HTTP API.

use std::str::FromStr;

use percent_encoding::percent_decode_str;
use serde_json::value::RawValue;

use super::body::malformed;
use super::{Code, Result};
use crate::error::excerpt;
use crate::framing::SchemaId;
use crate::registry::subject::Subject;

const METHODS: [&str; 4] = ["GET", "POST", "PUT", "DELETE"];
/// More than any route has.
const MAX_SEGMENTS: usize = 8;
const MAX_PARAMETERS: usize = 100;

pub struct Request {
    pub(super) route: Route,
    /// From a path that begins with `/contexts/NAME`.
    pub(super) context: Subject,
    /// Whether the path begins like that, also if it names the default context.
    pub(super) has_context: bool,
    pub(super) query: Vec<(String, String)>,
    body: Vec<u8>,
    /// Whether it may come from Confluent's Java client 6.1 or older, which fails on an unknown member of a response.
    pub(super) has_strict_client: bool,
}

pub(super) enum Route {
    Root,
    Types,
    ClusterId,
    ServerVersion,
    Contexts,
    DeleteContext(Subject),
    Subjects,
    Schemas,
    Id(SchemaId, View),
    Subject(Subject, Action),
    Config(Subject, Option<Change>),
    Mode(Subject, Option<Change>),
}

/// What is returned of a schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    Definition,
    Text,
    Subjects,
    Versions,
    Ids,
}

#[derive(Clone, Copy)]
pub(super) enum Action {
    ListVersions,
    Show(Selector),
    ShowText(Selector),
    ListReferrers(Selector),
    FindByMetadata,
    Lookup,
    /// Against one version, or as a registration would.
    Check(Option<Selector>),
    Register,
    Delete,
    DeleteVersion(Selector),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Set,
    Delete,
}

/// A version in a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Selector {
    Latest,
    Number(i32),
}

impl Selector {
    fn parse(text: &str) -> Result<Selector> {
        match text.parse() {
            Ok(number @ 1..) => Ok(Selector::Number(number)),
            _ if text == "-1" || text.eq_ignore_ascii_case("latest") => Ok(Selector::Latest),
            _ => Err(Code::InvalidVersion.because(format!(
                "The specified version '{}' is not a valid version id. Use a positive number or 'latest'.",
                excerpt(text)
            ))),
        }
    }
}

impl Request {
    /// `path` and `query` are still percent-encoded.
    pub fn parse(method: &str, path: &str, query: &str, body: Vec<u8>) -> Result<Request> {
        let decoded = path.split('/').filter(|it| !it.is_empty()).map(|it| percent_decode_str(it).decode_utf8());
        let decoded = decoded.take(MAX_SEGMENTS).collect::<Result<Vec<_>, _>>();
        let decoded = decoded.map_err(|_| Code::BadRequest.because("The path is not UTF-8."))?;
        let segments = Vec::from_iter(decoded.iter().map(|it| &**it));
        let (context, has_context, segments) = match &segments[..] {
            ["contexts", name, rest @ ..] if !rest.is_empty() => (Subject::of_context(name), true, rest),
            all => (Subject::default(), false, all),
        };
        let Some(found) = route(if method == "HEAD" { "GET" } else { method }, segments, &context)? else {
            let exists = METHODS.iter().any(|other| !matches!(route(other, segments, &context), Ok(None)));
            let (code, status) = if exists {
                (Code::MethodNotAllowed, "405 Method Not Allowed")
            } else {
                (Code::NoRoute, "404 Not Found")
            };
            return Err(code.because(format!("HTTP {status}: the API has no {} {}.", excerpt(method), excerpt(path))));
        };
        let query = form_urlencoded::parse(query.as_bytes()).take(MAX_PARAMETERS + 1);
        let query = Vec::from_iter(query.map(|(name, value)| (standard_name(&name).to_owned(), value.into_owned())));
        if query.len() > MAX_PARAMETERS {
            return Err(Code::BadRequest.because(format!("The query has more than {MAX_PARAMETERS} parameters.")));
        }
        Ok(Request { route: found, context, has_context, query, body, has_strict_client: false })
    }

    /// Recognizes old Java clients. They send the JDK's User-Agent, and no header, parameter or route of later releases.
    /// `header` returns a value by its name in lower case.
    pub fn with_headers<'h>(self, header: &dyn Fn(&str) -> Option<&'h str>) -> Request {
        let product = header("user-agent").and_then(|it| it.rsplit(' ').next());
        let is_recent = || {
            ["confluent-accept-unknown-properties", "confluent-client-version"].iter().any(|it| header(it).is_some())
                || ["normalize", "subject", "format"].iter().any(|it| self.parameter(it).is_some())
                || matches!(self.route, Route::Id(SchemaId::Guid(_), _) | Route::Subject(_, Action::FindByMetadata))
        };
        let has_strict_client = product.is_some_and(|it| it.starts_with("Java/")) && !is_recent();
        Request { has_strict_client, ..self }
    }

    /// Whether it is quick, and a successful response from an outdated state has the right schema.
    pub fn reads_immutable_data(&self) -> bool {
        match self.route {
            Route::Root | Route::Types | Route::ClusterId | Route::ServerVersion => true,
            Route::Id(_, View::Definition | View::Text) => {
                self.parameter("format").is_none() && !self.flag("fetchMaxId") && !self.flag("includeSubjects")
            }
            _ => false,
        }
    }

    /// Whether an outdated state may serve it while the log is unavailable. Serializers need these requests to continue.
    pub fn accepts_outdated_state(&self) -> bool {
        matches!(
            self.route,
            Route::Id(_, View::Definition | View::Text)
                | Route::Subject(
                    _,
                    Action::Show(_) | Action::ShowText(_) | Action::FindByMetadata | Action::Lookup | Action::Register
                )
        )
    }

    pub(super) fn parameters(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value)
    }

    pub(super) fn parameter(&self, name: &'static str) -> Option<&str> {
        self.parameters(name).find(|it| !it.is_empty())
    }

    pub(super) fn flag(&self, name: &'static str) -> bool {
        self.has(name, "true")
    }

    pub(super) fn has(&self, name: &'static str, value: &str) -> bool {
        self.parameter(name).is_some_and(|it| it.eq_ignore_ascii_case(value))
    }

    /// `None` if it is missing or negative.
    pub(super) fn count(&self, name: &'static str) -> Result<Option<usize>> {
        let Some(text) = self.parameter(name) else { return Ok(None) };
        let invalid = |_| Code::BadRequest.because(format!("The {name} '{}' is not a number.", excerpt(text)));
        Ok(usize::try_from(text.parse::<i64>().map_err(invalid)?).ok())
    }

    pub(super) fn json(&self) -> Result<&RawValue> {
        let start = encoding_rs::Encoding::for_bom(&self.body).map_or(0, |(_, length)| length);
        serde_json::from_slice(&self.body[start..]).map_err(malformed)
    }
}

/// Confluent's Python client spells two parameters in its own way.
fn standard_name(name: &str) -> &str {
    match name {
        "deleted_only" => "deletedOnly",
        "reference_format" => "referenceFormat",
        other => other,
    }
}

fn route(method: &str, segments: &[&str], context: &Subject) -> Result<Option<Route>> {
    let on = |subject: &str, action| Route::Subject(context.sibling(subject), action);
    let by_id = |id: &str, view| parse_id(id).map(|id| Route::Id(SchemaId::Number(id), view));
    let by_guid = |guid: &str, view| parse_id(guid).map(|guid| Route::Id(SchemaId::Guid(guid), view));
    let select = Selector::parse;
    Ok(Some(match (method, segments) {
        ("GET" | "POST", []) => Route::Root,
        ("GET", ["v1", "metadata", "id"]) => Route::ClusterId,
        ("GET", ["v1", "metadata", "version"]) => Route::ServerVersion,
        ("GET", ["contexts"]) => Route::Contexts,
        ("DELETE", ["contexts", name]) => Route::DeleteContext(Subject::of_context(name)),
        ("GET", ["schemas"]) => Route::Schemas,
        ("GET", ["schemas", "types"]) => Route::Types,
        ("GET", ["schemas", "ids", id]) => by_id(id, View::Definition)?,
        ("GET", ["schemas", "ids", id, "schema"]) => by_id(id, View::Text)?,
        ("GET", ["schemas", "ids", id, "subjects"]) => by_id(id, View::Subjects)?,
        ("GET", ["schemas", "ids", id, "versions"]) => by_id(id, View::Versions)?,
        ("GET", ["schemas", "guids", guid]) => by_guid(guid, View::Definition)?,
        ("GET", ["schemas", "guids", guid, "ids"]) => by_guid(guid, View::Ids)?,
        ("GET", ["subjects"]) => Route::Subjects,
        ("POST", ["subjects", name]) => on(name, Action::Lookup),
        ("DELETE", ["subjects", name]) => on(name, Action::Delete),
        ("GET", ["subjects", name, "metadata"]) => on(name, Action::FindByMetadata),
        ("GET", ["subjects", name, "versions"]) => on(name, Action::ListVersions),
        ("POST", ["subjects", name, "versions"]) => on(name, Action::Register),
        ("GET", ["subjects", name, "versions", it]) => on(name, Action::Show(select(it)?)),
        ("DELETE", ["subjects", name, "versions", it]) => on(name, Action::DeleteVersion(select(it)?)),
        ("GET", ["subjects", name, "versions", it, "schema"]) => on(name, Action::ShowText(select(it)?)),
        ("GET", ["subjects", name, "versions", it, "referencedby"]) => on(name, Action::ListReferrers(select(it)?)),
        ("POST", ["compatibility", "subjects", name, "versions"]) => on(name, Action::Check(None)),
        ("POST", ["compatibility", "subjects", name, "versions", it]) => on(name, Action::Check(Some(select(it)?))),
        ("GET" | "PUT" | "DELETE", [setting @ ("config" | "mode"), name @ ..]) if name.len() <= 1 => {
            let change = (method != "GET").then_some(if method == "PUT" { Change::Set } else { Change::Delete });
            let subject = context.sibling(name.first().unwrap_or(&""));
            if *setting == "config" { Route::Config(subject, change) } else { Route::Mode(subject, change) }
        }
        _ => return Ok(None),
    }))
}

fn parse_id<T: FromStr>(text: &str) -> Result<T> {
    text.parse().map_err(|_| Code::SchemaNotFound.because(format!("Schema {} not found", excerpt(text))))
}
