//! Checks the parameters of a request's query.

use super::error::{ApiError, Code};
use super::request::{Action, Change, Request, Route, View};
use crate::error::excerpt;

/// What clients send for a parameter that their caller has not set.
const UNSET: [&str; 5] = ["", "false", "null", "none", "undefined"];
const FLAG: Option<&[&str]> = Some(&["true", "false"]);

/// Whether the route accepts a parameter, and the values to which it is limited. `None` for an unknown one.
fn rule(name: &str, route: &Route) -> Option<(bool, Option<&'static [&'static str]>)> {
    let lists_versions = matches!(route, Route::Subject(_, Action::ListVersions | Action::ListReferrers(_)));
    let lists_subjects = matches!(route, Route::Subjects | Route::Schemas);
    let lists_others = matches!(route, Route::Contexts | Route::Id(_, View::Subjects | View::Versions | View::Ids));
    // franz-go repeats the parameters of a list when it reads each item.
    let reads_item = matches!(route, Route::Subject(_, Action::Show(_)));
    Some(match name {
        // Clients set these once for several requests. They apply wherever they have something to change.
        "normalize" | "verbose" | "deleted" | "defaultToGlobal" | "force" => (true, FLAG),
        "format" => (true, Some(&["serialized", "ignore_extensions", "resolved", "default"])),
        "referenceFormat" => (true, Some(&["qualified", "default"])),
        // It only keeps a browser from using its cache.
        "_" => (true, None),
        "offset" | "limit" => (lists_versions || lists_subjects || lists_others || reads_item, None),
        "deletedOnly" => (
            lists_versions
                || lists_subjects
                || reads_item
                || matches!(route, Route::Subject(_, Action::Lookup | Action::FindByMetadata)),
            FLAG,
        ),
        "subject" => (matches!(route, Route::Id(..)) || reads_item, None),
        "subjectPrefix" => (lists_subjects, None),
        "contextPrefix" => (matches!(route, Route::Contexts), None),
        "latestOnly" | "aliases" => (matches!(route, Route::Schemas), FLAG),
        "ruleType" => (matches!(route, Route::Schemas), None),
        "fetchMaxId" => (matches!(route, Route::Id(_, View::Definition)), FLAG),
        "deletedAsNegative" => (matches!(route, Route::Subject(_, Action::ListVersions)), FLAG),
        "key" | "value" => (matches!(route, Route::Subject(_, Action::FindByMetadata)), None),
        "permanent" => (matches!(route, Route::Subject(_, Action::Delete | Action::DeleteVersion(_))), FLAG),
        "recursive" => (matches!(route, Route::Mode(_, Some(Change::Delete))), FLAG),
        _ => return None,
    })
}

pub(super) fn check(request: &Request) -> Result<(), ApiError> {
    for (name, value) in &request.query {
        let is_among = |values: &[&str]| values.iter().any(|it| it.eq_ignore_ascii_case(value));
        let problem = match rule(name, &request.route) {
            _ if is_among(&UNSET) => continue,
            Some((true, Some(values))) if !is_among(values) => {
                format!("cannot be '{}': use {}", excerpt(value), values.join(" or "))
            }
            Some((true, _)) => continue,
            _ => "is not supported in this request: remove it".to_owned(),
        };
        return Err(Code::BadRequest.because(format!("The parameter '{}' {problem}.", excerpt(name))));
    }
    Ok(())
}
