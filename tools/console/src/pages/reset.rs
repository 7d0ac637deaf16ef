//! Resets a group's offsets in two steps: a preview, and then exactly the offsets that it showed.

use askama::Template;
use axum::Extension;
use axum::extract::{Form, Query};
use axum::response::{IntoResponse, Redirect};
use jackdaw_admin::groups::reset::{self, Change, Plan, ResetError, ResetRequest};
use serde::Deserialize;

use super::change::{OUT_OF_DATE, digest};
use super::groups::{self, Named};
use super::messages::{parse_partition, parse_start};
use crate::show::{Number, Text};
use crate::visit::{Outcome, Problem, Visit};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    topic: String,
    partition: String,
    to: String,
    offset: String,
    time: String,
    /// From the preview: `TOPIC:PARTITION:OFFSET` for each change, separated by spaces.
    plan: Option<String>,
    share: bool,
    /// From the preview: the digest of the fields and the committed offsets that it was created from.
    digest: Option<String>,
}

impl Fields {
    /// It omits the new offsets, which move with the end of a busy topic.
    fn digest_with(&self, plan: &Plan) -> String {
        let committed = Vec::from_iter(plan.changes.iter().map(|it| (&it.topic, it.partition, it.before)));
        digest(([&self.topic, &self.partition, &self.to, &self.offset, &self.time], committed))
    }
}

#[derive(Template)]
#[template(path = "reset.html")]
struct Reset<'a> {
    name: &'a str,
    fields: &'a Fields,
    /// The topics of the group, as suggestions.
    topics: Vec<String>,
    /// With its form for `Fields::plan`.
    preview: Option<(Plan, String)>,
    error: Option<String>,
}

pub(super) async fn form(Extension(visit): Extension<Visit>, Query(Named { name }): Query<Named>) -> Outcome {
    if visit.gate.read_only {
        return Err(Problem::read_only());
    }
    render(&visit, &name, &Fields::default(), None, None).await
}

pub(super) async fn submit(
    Extension(visit): Extension<Visit>,
    Query(Named { name }): Query<Named>,
    Form(fields): Form<Fields>,
) -> Outcome {
    let current = match (&fields.plan, &fields.digest) {
        (Some(_), None) => Ok(None),
        _ => preview(&visit, &name, &fields).await.map(Some),
    };
    let mut new_plan = None;
    let problem = match (current, &fields.plan) {
        (Err(problem), _) => problem,
        (Ok(current), None) => return render(&visit, &name, &fields, current, None).await,
        (Ok(Some(current)), Some(_)) if fields.digest != Some(fields.digest_with(&current)) => {
            new_plan = Some(current);
            Problem::invalid(format!("Nothing was changed. {OUT_OF_DATE}"))
        }
        (Ok(_), Some(plan)) => match apply(&visit, &name, plan, fields.share).await {
            Ok(()) => return Ok(Redirect::to(&format!("{}&reset=true", groups::link(&name))).into_response()),
            Err(problem) => problem,
        },
    };
    Ok((problem.status, render(&visit, &name, &fields, new_plan, Some(problem.detail)).await?).into_response())
}

async fn render(visit: &Visit, name: &str, fields: &Fields, plan: Option<Plan>, error: Option<String>) -> Outcome {
    let client = groups::client_for_group(visit).await?;
    let topics = jackdaw_admin::groups::topics_of(&client, name).await?;
    let preview = plan.map(|plan| {
        let changes = plan.changes.iter().map(|it| format!("{}:{}:{}", it.topic, it.partition, it.after));
        let text = changes.collect::<Vec<_>>().join(" ");
        (plan, text)
    });
    visit.page(&format!("Reset {name}"), &Reset { name, fields, topics, preview, error })
}

async fn preview(visit: &Visit, name: &str, fields: &Fields) -> Result<Plan, Problem> {
    let request = ResetRequest {
        group: name.to_owned(),
        topics: Vec::from_iter(Some(fields.topic.clone()).filter(|topic| !topic.is_empty())),
        partitions: Vec::from_iter(parse_partition(&fields.partition).map_err(Problem::invalid)?),
        to: parse_start(&fields.to, &fields.offset, &fields.time).map_err(Problem::invalid)?,
        share: false,
    };
    if request.topics.is_empty() && !request.partitions.is_empty() {
        return Err(Problem::invalid("Select a topic to reset only one partition."));
    }
    let client = visit.viewer.client().await?;
    reset::plan(&client, &request).await.map_err(|error| match error {
        ResetError::Rejected(reason) => Problem::invalid(reason),
        ResetError::Client(error) => error.into(),
    })
}

async fn apply(visit: &Visit, name: &str, plan: &str, is_share_group: bool) -> Result<(), Problem> {
    let change = |text: &str| {
        let [topic, partition, after] = text.split(':').collect::<Vec<_>>()[..] else { return None };
        let (partition, after) = (partition.parse().ok()?, after.parse().ok().filter(|offset: &i64| *offset >= 0)?);
        Some(Change { topic: topic.to_owned(), partition, before: None, after, lag: 0 })
    };
    let changes = plan.split(' ').map(change).collect::<Option<_>>();
    let changes = changes.ok_or_else(|| Problem::invalid("The preview is not valid; create a new one."))?;
    let plan = Plan { group: name.to_owned(), is_share_group, changes, ..Plan::default() };
    let client = visit.viewer.record_client().await?;
    visit.begin_change();
    let errors: Vec<_> = reset::apply(&client, &plan).await?.into_iter().filter_map(Result::err).collect();
    visit.viewer.forget_groups().await;
    let Some(first) = errors.first() else { return Ok(()) };
    let mut problem = Problem::from(first.clone());
    problem.detail = format!("{} of {} partitions were not reset. {first}", errors.len(), plan.changes.len());
    Err(problem)
}
