//! The subjects of the Schema Registry, their versions, and the differences between those.

use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::Query;
use jackdaw_admin::schemas::{self, Hunk};
use jackdaw_client::registry::{Reference, Setting, Version, Versioned};
use serde::Deserialize;
use tokio::time::{Instant, timeout_at};

use super::listing::{Arranged, Cell, Column, Headings, Listing, Pager};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

/// The time for the details of a page, which take one request each and are left out after it.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_DIFF_LINES: usize = 5_000;

#[derive(Template)]
#[template(path = "subjects.html")]
struct Subjects<'a> {
    q: &'a str,
    can_change: bool,
    total: usize,
    headings: Headings,
    rows: Vec<(String, Option<Latest>)>,
    pager: Pager,
}

struct Latest {
    format: &'static str,
    version: i32,
    id: i32,
}

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let registry = visit.registry()?;
    let names = registry.subjects(None, false).await?;
    let total = names.len();
    // The other columns take a request for each subject, so they are read only for one page.
    let columns = [Column::ascending("Subject", "", "")];
    let Arranged { headings, rows: names, pager } =
        listing.arrange(&visit, &columns, names, |name, _| Cell::text(name));
    let mut rows: Vec<_> = names.into_iter().map(|name| (name, None)).collect();
    let deadline = Instant::now() + DETAILS_TIMEOUT;
    for (name, latest) in &mut rows {
        let Ok(found) = timeout_at(deadline, registry.version(name, Version::Latest, false)).await else { break };
        *latest = found.ok().map(|it| Latest { format: it.definition.format.name(), version: it.version, id: it.id });
    }
    visit.page("Schemas", &Subjects { q: &listing.q, can_change: !visit.gate.read_only, total, headings, rows, pager })
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Selection {
    name: String,
    version: Option<i32>,
    /// The version to compare with; 0 for none.
    compare: i32,
}

#[derive(Template)]
#[template(path = "subject.html")]
struct Subject<'a> {
    name: &'a str,
    can_change: bool,
    shown: &'a Versioned,
    versions: Vec<i32>,
    previous: Option<i32>,
    compare: i32,
    level: Option<String>,
    mode: Option<String>,
    references: Vec<Reference>,
    /// Headings and texts.
    sections: Vec<(&'static str, String)>,
    /// CSS classes and lines.
    diff: Vec<(&'static str, String)>,
}

pub(super) async fn detail(Extension(visit): Extension<Visit>, Query(selection): Query<Selection>) -> Outcome {
    let (registry, Selection { name, version, compare }) = (visit.registry()?, selection);
    if name.is_empty() {
        return Err(Problem::invalid("The link names no subject."));
    }
    let versions = registry.versions(&name, false).await?;
    let deadline = Instant::now() + DETAILS_TIMEOUT;
    let setting = |setting| timeout_at(deadline, registry.setting(setting, Some(&name)));
    let [level, mode] = [setting(Setting::Compatibility).await, setting(Setting::Mode).await].map(|it| it.ok()?.ok());
    // Large schemas take as much memory as a scan.
    let _permit = visit.gate.scans.acquire().await;
    let shown = registry.version(&name, version.map_or(Version::Latest, Version::Number), false).await?;
    let schema = &shown.definition;
    let (mut sections, mut diff) = (Vec::new(), Vec::new());
    if compare == 0 {
        sections.push(("Schema", schemas::readable(schema.format, &schema.schema)));
        sections.extend(schema.metadata.iter().map(|it| ("Metadata", format!("{it:#}"))));
        sections.extend(schema.rule_set.iter().map(|it| ("Rule set", format!("{it:#}"))));
    } else {
        let old = registry.version(&name, Version::Number(compare), false).await?.definition;
        diff = diff_lines(schemas::diff(&schemas::comparable(&old), &schemas::comparable(schema)));
    }
    let previous = versions.iter().copied().rfind(|it| *it < shown.version);
    let references = schema.references.iter().map(|it| it.in_context_of(&name)).collect();
    let page = Subject {
        name: &name,
        can_change: !visit.gate.read_only,
        shown: &shown,
        versions,
        previous,
        compare,
        level,
        mode,
        references,
        sections,
        diff,
    };
    visit.page(&name, &page)
}

pub(super) fn diff_lines(hunks: Vec<Hunk>) -> Vec<(&'static str, String)> {
    let classified = |line: String| match line.chars().next() {
        Some('+') => ("good", line),
        Some('-') => ("bad", line),
        Some('@') => ("accent", line),
        _ => ("", line),
    };
    let mut all = hunks.into_iter().flat_map(|hunk| [hunk.heading].into_iter().chain(hunk.lines));
    let mut lines: Vec<_> = all.by_ref().take(MAX_DIFF_LINES).map(classified).collect();
    lines.extend(all.next().map(|_| ("warn", "The rest is not shown; `jackdaw schema diff` prints it.".to_owned())));
    lines
}
