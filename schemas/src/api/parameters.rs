//! Checks the query of a write. Other requests ignore unknown parameters and values, as in Confluent's registry: clients send
//! their own, and ignoring one there changes no data.

use super::error::{ApiError, Code};
use super::request::{Action, Change, Request, Route};
use crate::error::excerpt;

/// What clients send for a parameter that their caller has not set.
const UNSET: [&str; 5] = ["", "false", "null", "none", "undefined"];
const FLAG: Option<&[&str]> = Some(&["true", "false"]);

/// Whether a write accepts a parameter, and the values to which it is limited. `None` for an unknown one.
fn rule(name: &str, route: &Route) -> Option<(bool, Option<&'static [&'static str]>)> {
    Some(match name {
        // Clients set these once for several requests. They apply wherever they have something to change.
        "normalize" | "verbose" | "deleted" | "defaultToGlobal" | "force" => (true, FLAG),
        "format" => (true, Some(&["serialized", "ignore_extensions", "resolved", "default"])),
        "referenceFormat" => (true, Some(&["qualified", "default"])),
        // It only keeps a browser from using its cache.
        "_" => (true, None),
        "permanent" => (matches!(route, Route::Subject(_, Action::Delete | Action::DeleteVersion(_))), FLAG),
        "recursive" => (matches!(route, Route::Mode(_, Some(Change::Delete))), FLAG),
        _ => return None,
    })
}

pub(super) fn check(request: &Request) -> Result<(), ApiError> {
    let is_write = matches!(
        request.route,
        Route::Subject(_, Action::Register | Action::Delete | Action::DeleteVersion(_))
            | Route::DeleteContext(_)
            | Route::Config(_, Some(_))
            | Route::Mode(_, Some(_))
    );
    if !is_write {
        return Ok(());
    }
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
