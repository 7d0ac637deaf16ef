//! The check for stored schemas that do not parse, which another registry may have left in `_schemas`.

use jackdaw_client::ClientError;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeNodeRequest;
use jackdaw_schemas::registry::audit::{Audit, Report};

use super::finding::{Finding, Severity};
use crate::survey::{Cause, Survey, Unknown};

const WHAT: &str = "whether the stored schemas parse";
/// Each parses for about half a second.
const MAX_REQUESTS: usize = 20;

/// The audit of the first of these brokers that keeps a copy of the registry, so that only one parses.
pub(super) async fn gather(survey: &Survey<'_>, brokers: &[i32]) -> Audit {
    for &broker in brokers {
        let incomplete = |reason: String| {
            survey.note(Unknown::because(WHAT, Cause::Unavailable, format!("broker {broker} {reason}")))
        };
        match report(survey, broker).await {
            Ok(None) => continue,
            Ok(Some(Ok(audit))) => {
                if audit.unchecked > 0 {
                    incomplete(format!("has {} versions left to parse; the next run continues", audit.unchecked));
                }
                return audit;
            }
            Ok(Some(Err(reason))) => incomplete(reason),
            Err(error) => survey.failed(WHAT, &error),
        }
        break;
    }
    Audit::default()
}

async fn report(survey: &Survey<'_>, broker: i32) -> Result<Option<Report>, ClientError> {
    let request = DescribeNodeRequest::default().with_max_topics(0).with_field(fields::WANTS_SCHEMA_AUDIT, ());
    let mut report: Option<Report> = None;
    for _ in 0..MAX_REQUESTS {
        let response = survey.send(broker, &request).await?;
        ClientError::check("stored schemas", response.error_code, response.error_message.as_deref())?;
        let parsed = response.field(fields::SCHEMA_AUDIT).map(|json| json.parse());
        report = parsed.map(|it| it.unwrap_or_else(|error| Err(format!("sent a malformed report: {error}"))));
        if !matches!(&report, Some(Ok(audit)) if audit.unchecked > 0) {
            break;
        }
    }
    Ok(report)
}

pub(super) fn findings(audit: &Audit) -> Vec<Finding> {
    let summary = match audit.unparsable {
        0 => return Vec::new(),
        1 => "1 stored schema does not parse".to_owned(),
        count => format!("{count} stored schemas do not parse"),
    };
    let evidence = match audit.examples.is_empty() {
        true => "their names need the permission READ on _schemas".to_owned(),
        false => audit.examples.join("; "),
    };
    let finding = Finding::new(Severity::Warning, "schemas-unparsable", summary)
        .with_evidence(evidence)
        .with_consequence(
            "Such a schema is served and found only as its stored text. No new version can be compared with it, and \
             payload validation rejects its records.",
        )
        .with_fix("Import a missing reference. Otherwise soft-delete the version, which keeps its id, and register a corrected one.");
    vec![finding]
}
