//! The commands that change a mirror. Each shows its effect, asks for confirmation, applies it, and waits for the result.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_admin::mirrors::change::{self, Action, Change, Conditions, Effect, Settings, TopicEffect};
use jackdaw_admin::mirrors::{self, Mirror, MirrorTopic};
use jackdaw_client::{Client, escape, pattern};
use jackdaw_protocol::mirror_state::{Cause, MirrorState};
use jackdaw_protocol::pattern::selects;
use jackdaw_terminal::output::{self, CliError, Confirmation};
use jackdaw_terminal::report::Report;
use serde::Serialize;
use tokio::time::Instant;

use super::losses::{self, Loss};
use super::promote::promote;
use super::{TopicsArgs, counted, find, seconds_cell, select};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How many topics with an error are printed.
const MAX_ERRORS: usize = 20;

/// A change as the command line gives it.
pub(super) struct Order<'a> {
    /// Its topics may still be patterns.
    pub(super) change: Change<'a>,
    confirmation: Confirmation,
    /// The limit of each wait.
    pub(super) timeout: Duration,
    /// For a failover, the other mirrors of the same source.
    others: Vec<Mirror>,
    /// The groups whose earlier commits in this cluster the change would send to the source.
    forwarded_groups: Vec<String>,
}

impl<'a> Order<'a> {
    pub(super) fn new(action: Action, mirror: &'a str, settings: Settings, confirmation: Confirmation) -> Order<'a> {
        Order {
            change: Change { mirror, action, topics: Vec::new(), settings, conditions: Conditions::default() },
            confirmation,
            timeout: Duration::ZERO,
            others: Vec::new(),
            forwarded_groups: Vec::new(),
        }
    }

    pub(super) fn for_topics(action: Action, target: &'a TopicsArgs, timeout_ms: i64) -> Order<'a> {
        let (mirror, topics) = (target.selection.name.as_str(), target.selection.topics.clone());
        let change =
            Change { mirror, action, topics, settings: Settings::default(), conditions: Conditions::default() };
        Order {
            change,
            confirmation: target.confirmation,
            timeout: Duration::from_millis(timeout_ms.unsigned_abs()),
            others: Vec::new(),
            forwarded_groups: Vec::new(),
        }
    }

    pub(super) fn on(mut self, conditions: Conditions) -> Order<'a> {
        self.change.conditions = conditions;
        self
    }

    /// Whether to ask first. Only a change that can be undone needs no `--yes` in a script.
    fn needs_confirmation(&self, mirror: &Mirror) -> bool {
        let is_reversible = match self.change.action {
            Action::Create | Action::Resume => !self.change.settings.failback,
            Action::Alter | Action::Pause => self.losses(&Effect::default(), mirror).is_empty(),
            Action::Delete | Action::Promote | Action::Failover | Action::Rewind => false,
        };
        !self.confirmation.yes && (!is_reversible || output::is_interactive())
    }

    fn losses(&self, effect: &Effect, mirror: &Mirror) -> Vec<Loss> {
        let mut losses = losses::of(&self.change, effect, mirror, &self.others);
        losses.extend(self.forwarded_groups.iter().map(|group| losses::of_forwarded_group(group)));
        losses
    }

    /// The mirror's topics that the change is for.
    pub(super) fn topics<'m>(&self, mirror: &'m Mirror) -> Vec<&'m MirrorTopic> {
        match self.change.topics.is_empty() {
            true => mirror.topics.iter().collect(),
            false => self.change.topics.iter().filter_map(|name| mirror.topic(name)).collect(),
        }
    }
}

/// The JSON entry of a change.
#[derive(Serialize)]
struct Entry<'a> {
    mirror: &'a str,
    result: &'a str,
    source_cluster_id: &'a str,
    topics: Vec<TopicEntry<'a>>,
    losses: Vec<Loss>,
}

#[derive(Serialize)]
struct TopicEntry<'a> {
    #[serde(flatten)]
    effect: &'a TopicEffect,
    /// Before the change, as of the last contact with the source.
    lag: Option<i64>,
}

pub(super) async fn run(client: &Client, mut order: Order<'_>, report: &mut Report) -> Result<(), CliError> {
    let (name, action) = (order.change.mirror, order.change.action);
    let mut mirror = if action == Action::Create { Mirror::default() } else { find(client, name).await? };
    if !order.change.topics.is_empty() {
        order.change.topics = select(&mirror, &order.change.topics)?.iter().map(|topic| topic.name.clone()).collect();
    }
    if action == Action::Failover {
        order.others = mirrors::describe(client, &[]).await?.mirrors;
        order.others.retain(|it| it.name != name && it.source_cluster_id == mirror.source_cluster_id);
    }
    if action == Action::Alter {
        order.forwarded_groups = newly_forwarded_groups(client, &order.change.settings, &mirror).await?;
    }
    if action == Action::Rewind {
        // A new leader finds a divergence with its first fetch, as after `create --failback`.
        mirror = wait(client, &order, is_compared).await?;
        for topic in order.topics(&mirror).into_iter().filter(|topic| !is_compared(topic)) {
            let problem = topic.problem().unwrap_or_else(|| "a partition has not fetched yet".to_owned());
            report.failed(&format!(
                "topic {} was not compared with the source, and may need a rewind: {problem}",
                topic.name
            ));
        }
    }

    let is_previewed = order.confirmation.dry_run || order.needs_confirmation(&mirror);
    if is_previewed {
        let effect = send(client, &order, &mut mirror, true).await?;
        show(&order, &effect, &mirror, report)?;
        if order.confirmation.dry_run || is_idle_rewind(action, &effect) {
            topic_errors(&effect).into_iter().for_each(|error| report.failed(&error));
            return conclude(&order, &effect, &mirror, report);
        }
        topic_errors(&effect).iter().for_each(|error| output::complain(&output::visible(error)));
        order.confirmation.require(&question(&order.change, &effect))?;
        if action == Action::Rewind {
            // Another topic may have failed meanwhile, and its records were not in the question.
            order.change.topics = effect.changed().map(|topic| topic.name.clone()).collect();
        }
    } else if action == Action::Rewind {
        let effect = send(client, &order, &mut mirror, true).await?;
        if is_idle_rewind(action, &effect) {
            return conclude(&order, &effect, &mirror, report);
        }
        order.change.topics = effect.changed().map(|topic| topic.name.clone()).collect();
    }

    let mut effect = send(client, &order, &mut mirror, false).await?;
    topic_errors(&effect).into_iter().for_each(|error| report.failed(&error));
    let completed = complete(client, &order, &mut effect, report).await;
    if !is_previewed {
        show(&order, &effect, &mirror, report)?;
    }
    completed?;
    conclude(&order, &effect, &mirror, report)
}

async fn newly_forwarded_groups(
    client: &Client,
    settings: &Settings,
    mirror: &Mirror,
) -> Result<Vec<String>, CliError> {
    let is_affected = settings.forward.is_some() || settings.group_patterns.is_some();
    if !is_affected || !settings.forward.unwrap_or(mirror.forward) {
        return Ok(Vec::new());
    }
    let (before, after) = (&mirror.group_patterns, settings.group_patterns.as_ref().unwrap_or(&mirror.group_patterns));
    let is_new = |group: &String| selects(after, group) && !(mirror.forward && selects(before, group));
    Ok(mirrors::local_groups(client, &mirror.name).await?.into_iter().filter(is_new).collect())
}

fn is_idle_rewind(action: Action, effect: &Effect) -> bool {
    action == Action::Rewind && effect.topics.is_empty()
}

/// Whether every partition of a mirroring topic has fetched from the source without a problem.
fn is_compared(topic: &MirrorTopic) -> bool {
    !topic.is(MirrorState::Mirroring)
        || topic.progress.lag.is_some() && topic.partitions.iter().all(|it| it.error.is_none())
}

/// Polls the mirror until the order's topics fulfil a condition, or the time is up.
async fn wait(client: &Client, order: &Order<'_>, is_done: fn(&MirrorTopic) -> bool) -> Result<Mirror, CliError> {
    let deadline = Instant::now() + order.timeout;
    loop {
        let mirror = find(client, order.change.mirror).await?;
        if order.topics(&mirror).into_iter().all(is_done) || Instant::now() >= deadline {
            return Ok(mirror);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Sends the change, and fails if it is rejected.
async fn send(
    client: &Client,
    order: &Order<'_>,
    mirror: &mut Mirror,
    validate_only: bool,
) -> Result<Effect, CliError> {
    let effect = match order.change.action {
        Action::Promote => promote(client, order, mirror, validate_only).await?,
        Action::Rewind if validate_only => plan_rewind(client, order, mirror).await?,
        _ => change::send(client, &order.change, validate_only).await?,
    };
    let Some(rejection) = effect.rejection.clone() else { return Ok(effect) };
    topic_errors(&effect).iter().for_each(|error| output::complain(&output::visible(error)));
    Err(rejection.into())
}

/// Validates a rewind, and reads into `mirror` what it would delete. Waits until that is known for every partition.
async fn plan_rewind(client: &Client, order: &Order<'_>, mirror: &mut Mirror) -> Result<Effect, CliError> {
    let deadline = Instant::now() + order.timeout;
    loop {
        let effect = change::send(client, &order.change, true).await?;
        *mirror = find(client, order.change.mirror).await?;
        let is_reported = |topic: &MirrorTopic| topic.partitions.len() >= topic.partition_count;
        let unreported =
            effect.changed().find(|it| !mirror.topic(&it.name).is_some_and(is_reported)).map(|it| it.name.clone());
        let is_late = Instant::now() >= deadline;
        match unreported.filter(|_| effect.rejection.is_none()) {
            None if is_late || !effect.is_retriable() => return Ok(effect),
            Some(topic) if is_late => {
                return Err(CliError::Failed(format!(
                    "cannot show what a rewind deletes from topic {topic}: retry when each of its partitions has a leader"
                )));
            }
            _ => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Waits until the leaders have stopped or rewound the topics, and puts the resulting states into `effect`.
async fn complete(
    client: &Client,
    order: &Order<'_>,
    effect: &mut Effect,
    report: &mut Report,
) -> Result<(), CliError> {
    let is_done: fn(&MirrorTopic) -> bool = match order.change.action {
        Action::Promote | Action::Failover => |topic| topic.is(MirrorState::Stopped),
        Action::Rewind => |topic| !topic.is(MirrorState::Rewinding),
        _ => return Ok(()),
    };
    let mirror = wait(client, order, is_done).await?;
    let mut pending = Vec::new();
    for changed in effect.topics.iter_mut().filter(|topic| topic.error.is_none()) {
        let Some(topic) = mirror.topic(&changed.name) else { continue };
        changed.state = Some(topic.state.clone());
        if !is_done(topic) {
            pending.push(topic.name.as_str());
        } else if let Some(reason) = topic.reason.as_ref().filter(|_| topic.cause.is_some()) {
            report.failed(&format!("topic {}: {reason}", topic.name));
        }
    }
    if pending.is_empty() {
        return Ok(());
    }
    Err(CliError::Failed(format!(
        "the {} is not complete for {}; it continues in the cluster once each partition has a leader and enough in-sync \
         replicas: see `jackdaw mirror describe {}`",
        order.change.action.name(),
        pattern::some(&pending),
        escape::last_argument(&mirror.name)
    )))
}

/// A line for each of the first topics that the change leaves out.
pub(super) fn topic_errors(effect: &Effect) -> Vec<String> {
    let line = |topic: &TopicEffect| Some(format!("topic {}: {}", topic.name, topic.error.as_ref()?));
    let mut lines: Vec<String> = effect.topics.iter().filter_map(line).collect();
    if let Some(more) = lines.len().checked_sub(MAX_ERRORS).filter(|more| *more > 0) {
        lines.truncate(MAX_ERRORS);
        lines.push(format!("and {}", counted(more, "more topic")));
    }
    lines
}

/// Prints the warnings and the affected topics, with what a failover or a rewind loses. `mirror` is the state before.
fn show(order: &Order<'_>, effect: &Effect, mirror: &Mirror, report: &Report) -> Result<(), CliError> {
    let action = order.change.action;
    let mut headings = vec!["TOPIC", "PARTITIONS", "STATE", "NEW-STATE"];
    match action {
        Action::Failover => headings.extend(["OFFSETS-NOT-COPIED", "LAST-CONTACT-SECONDS"]),
        Action::Rewind => headings.push("OFFSETS-DELETED"),
        _ => {}
    }
    let row = |it: &TopicEffect| {
        let state = |state: &Option<String>| state.clone().unwrap_or_default();
        let mut row = vec![it.name.clone(), it.partitions.to_string(), state(&it.previous_state), state(&it.state)];
        match (action, mirror.topic(&it.name)) {
            (Action::Failover, Some(topic)) => {
                let lag = topic.progress.lag(mirror.condition_of(topic));
                row.extend([lag.to_string(), seconds_cell(topic.progress.last_contact_seconds)]);
            }
            (Action::Rewind, Some(topic)) => row.push(deleted_by_rewind(topic)),
            _ => {}
        }
        row
    };
    effect.warning.iter().for_each(|warning| output::complain(&output::visible(warning)));
    let mut warned: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (warning, topic) in effect.topics.iter().filter_map(|it| Some((it.warning.as_deref()?, it.name.as_str()))) {
        warned.entry(warning).or_default().push(topic);
    }
    for (warning, topics) in warned {
        output::complain(&output::visible(&format!("{}: {warning}", pattern::some(&topics))));
    }
    let groups: Vec<&str> = mirror.skipped_groups().map(|(name, _)| name.as_str()).collect();
    if matches!(action, Action::Promote | Action::Failover) && !groups.is_empty() {
        let (groups, name) = (pattern::some(&groups), &mirror.name);
        let warning =
            format!("the offsets of these groups are not copied: {groups}; see `jackdaw mirror describe {name}`");
        output::complain(&output::visible(&warning));
    }
    for loss in order.losses(effect, mirror).iter().filter(|loss| !loss.is_empty_range()) {
        output::complain(&output::visible(&loss.message));
    }
    let rows: Vec<Vec<String>> = effect.changed().map(row).collect();
    if rows.is_empty() { Ok(()) } else { report.table(&headings, &rows) }
}

/// The number of offsets that a rewind deletes, once all partitions are compared.
fn deleted_by_rewind(topic: &MirrorTopic) -> String {
    match topic.cause.as_deref() {
        None => return String::new(),
        Some(cause) if cause != Cause::Diverged.name() => return "all".to_owned(),
        Some(_) => {}
    }
    let known = topic.partitions.iter().filter_map(|it| Some((it.end_offset? - it.diverged_at?).max(0)));
    known.fold(0, i64::saturating_add).to_string()
}

fn question(change: &Change<'_>, effect: &Effect) -> String {
    let (name, topics) = (change.mirror, counted(effect.changed().count(), "topic"));
    match change.action {
        Action::Create if change.settings.failback => format!("Create mirror {name}, and make {topics} read-only?"),
        Action::Create => format!("Create mirror {name} with {topics}?"),
        Action::Alter => format!("Alter mirror {name}?"),
        Action::Delete => format!("Delete mirror {name} and its credentials?"),
        Action::Pause => format!("Pause {topics} of mirror {name}?"),
        Action::Resume => format!("Resume {topics} of mirror {name}?"),
        Action::Promote => format!("Stop copying {topics} of mirror {name}, and accept writes here?"),
        Action::Failover => format!("Accept writes to {topics} of mirror {name}, without what is not copied yet?"),
        Action::Rewind => format!("Delete the records of {topics} that the source of mirror {name} does not have?"),
    }
}

/// Prints the last line, or the JSON entry.
fn conclude(order: &Order<'_>, effect: &Effect, mirror: &Mirror, report: &mut Report) -> Result<(), CliError> {
    let (name, action) = (order.change.mirror, order.change.action);
    if is_idle_rewind(action, effect) {
        if !order.topics(mirror).into_iter().all(is_compared) {
            return Err(CliError::Failed("nothing was rewound: retry when the source responds".to_owned()));
        }
        return report.say(format!("mirror {name} has nothing to rewind"));
    }
    let (verb, past) = match action {
        Action::Create => ("create", "created"),
        Action::Alter => ("alter", "altered"),
        Action::Delete => ("delete", "deleted"),
        Action::Pause => ("pause", "paused"),
        Action::Resume => ("resume", "resumed"),
        Action::Promote => ("promote", "promoted"),
        Action::Failover => ("fail over", "failed over"),
        Action::Rewind => ("rewind", "rewound"),
    };
    let result = if order.confirmation.dry_run { format!("would {verb}") } else { past.to_owned() };
    let count = effect.changed().count();
    let line = match action {
        Action::Create if effect.topics.is_empty() => format!("{result} mirror {name}; no source topic matches yet"),
        Action::Create => format!("{result} mirror {name} with {}", counted(count, "topic")),
        Action::Alter | Action::Delete => format!("{result} mirror {name}"),
        _ => format!("{result} {} of mirror {name}", counted(count, "topic")),
    };
    let lag = |topic: &str| mirror.topic(topic)?.progress.lag;
    let topics = effect.topics.iter().map(|effect| TopicEntry { effect, lag: lag(&effect.name) }).collect();
    let source_cluster_id =
        if action == Action::Create { &effect.source_cluster_id } else { &mirror.source_cluster_id };
    let losses = order.losses(effect, mirror);
    report.done(line, Entry { mirror: name, result: &result, source_cluster_id, topics, losses })
}
