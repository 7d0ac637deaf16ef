//! What brokers report about themselves only for the doctor: failed background tasks, degraded log directories, discarded records of acks=1,
//! nearly full budgets, their clocks, and features that are off by default.

use std::collections::BTreeMap;

use jackdaw_client::{ClientError, human};
use jackdaw_protocol::budget_report::BudgetReport;
use jackdaw_protocol::delay_report::DegradedDirectory;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::{DescribeNodeRequest, DescribeNodeResponse};
use jackdaw_protocol::problem_report::{Partitions, ProblemReport};
use jackdaw_protocol::symptom_report::SymptomReport;
use jackdaw_protocol::task_report::TaskReport;

use super::differences::ClockOffset;
use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::survey::{Cause, Survey, Unknown};

/// For how long the failure of a task that has restarted is reported.
const RECENT_MS: u64 = 24 * 3_600_000;
/// From these bytes a second on, a broker's load may explain the delay of its disk.
const HIGH_LOAD: u64 = 5 << 20;

/// The report of one broker. That of an earlier release is empty.
#[derive(Clone, Debug, Default)]
pub(super) struct SelfReport {
    pub(super) failed_tasks: Vec<TaskReport>,
    /// Those of all brokers, because a broker whose disk hangs may not respond, and its own that have recovered in the last day.
    pub(super) degraded_dirs: Vec<DegradedDirectory>,
    /// The records that it has acknowledged with acks=1, and discarded.
    pub(super) discarded_acks: u64,
    pub(super) full_budgets: Vec<BudgetReport>,
    pub(super) is_undeletion_off: bool,
    pub(super) is_healing_off: bool,
    pub(super) clock: Option<ClockOffset>,
    pub(super) problems: Option<ProblemReport>,
    /// The node that has responded.
    pub(super) node_id: Option<i32>,
    pub(super) symptoms: Option<Vec<SymptomReport>>,
}

impl SelfReport {
    pub(super) fn of(response: &DescribeNodeResponse) -> SelfReport {
        let dirs = |field| response.field(field).and_then(|json: Json| json.parse::<Vec<_>>().ok()).unwrap_or_default();
        SelfReport {
            failed_tasks: response.field(fields::FAILED_TASKS).and_then(|json| json.parse().ok()).unwrap_or_default(),
            degraded_dirs: [dirs(fields::DEGRADED_DIRS), dirs(fields::RECOVERED_DIRS)].concat(),
            discarded_acks: response.field(fields::DISCARDED_ACKS).unwrap_or(0),
            full_budgets: response.field(fields::FULL_BUDGETS).and_then(|json| json.parse().ok()).unwrap_or_default(),
            is_undeletion_off: response.has_field(fields::UNDELETION_OFF),
            is_healing_off: response.has_field(fields::HEALING_OFF),
            clock: None,
            problems: response.field(fields::PROBLEMS).and_then(|json| json.parse().ok()),
            node_id: None,
            symptoms: response.field(fields::SYMPTOMS).and_then(|json| json.parse().ok()),
        }
    }
}

pub(super) async fn gather(survey: &Survey<'_>, brokers: &[i32]) -> BTreeMap<i32, SelfReport> {
    let mut reports = BTreeMap::new();
    let request = DescribeNodeRequest::default().with_max_topics(0).with_field(fields::WANTS_FULL_BUDGETS, ());
    let request = request.with_field(fields::WANTS_PROBLEMS, ());
    let sent_ms = human::now_ms();
    let responses = survey.send_to_each(brokers, &request).await;
    let received_ms = human::now_ms();
    for (broker, response) in responses {
        let checked = response.and_then(|response| {
            ClientError::check("background tasks", response.error_code, response.error_message.as_deref())?;
            let clock = response.field(fields::CLOCK).map(|time_ms| ClockOffset::of(time_ms, sent_ms, received_ms));
            Ok(SelfReport { clock, node_id: Some(response.node_id), ..SelfReport::of(&response) })
        });
        match checked {
            Ok(report) => drop(reports.insert(broker, report)),
            Err(error) => survey.failed(format!("the background tasks of broker {broker}"), &error),
        }
    }
    reports
}

/// The problems of each broker that reports them.
pub(super) fn problems(facts: &Facts) -> impl Iterator<Item = (i32, &ProblemReport)> {
    facts.self_reports.iter().filter_map(|(id, report)| Some((*id, report.problems.as_ref()?)))
}

/// The brokers of earlier releases, which do not report their problems.
pub(super) fn unknown_problems(facts: &Facts) -> Vec<Unknown> {
    let silent = facts.self_reports.iter().filter(|(_, report)| report.problems.is_none());
    let unknown =
        |id| Unknown::because(format!("the state of broker {id}"), Cause::Unsupported, "the broker does not report it");
    silent.map(|(id, _)| unknown(id)).collect()
}

/// Such as `orders-0, orders-3 and 7 more`; none if there is no partition.
pub(super) fn name_partitions(partitions: &Partitions) -> Option<String> {
    let names = Vec::from_iter(partitions.examples.iter().map(|(topic, index)| format!("{topic}-{index}"))).join(", ");
    match (partitions.examples.len(), partitions.count.saturating_sub(partitions.examples.len())) {
        (0, 0) => None,
        (0, hidden) => Some(format!("{hidden} partitions that you may not describe")),
        (_, 0) => Some(names),
        (_, more) => Some(format!("{names} and {more} more")),
    }
}

pub(super) fn failed_tasks(facts: &Facts) -> Vec<Finding> {
    let tasks = facts.self_reports.iter().flat_map(|(id, report)| report.failed_tasks.iter().map(move |it| (*id, it)));
    tasks.filter_map(|(id, task)| failed_task(facts, id, task)).collect()
}

fn failed_task(facts: &Facts, id: i32, task: &TaskReport) -> Option<Finding> {
    let age_ms = task.failed_ms_ago.filter(|age_ms| task.is_stopped || *age_ms < RECENT_MS)?;
    let subject = format!("background task {} on broker {id}", task.name);
    let finding = if task.is_stopped {
        Finding::new(Severity::Critical, "task-stopped", format!("{subject} is stopped"))
            .with_consequence("It cannot restart safely, so its work is not done.")
            .with_fix("Restart the broker. This is a bug: report it with the panic in the broker's log.")
            .with_optional_command(facts.restart_command(id))
    } else {
        Finding::new(Severity::Warning, "task-failed", format!("{subject} has failed"))
            .with_consequence("It continues, but its work is delayed or incomplete while the failure recurs.")
            .with_fix("This is a bug: report it with the panic in the broker's log. A restart clears this finding.")
    };
    let age = human::duration(i64::try_from(age_ms).unwrap_or(i64::MAX));
    Some(finding.with_evidence(format!("panics since the startup: {}; the last one {age} ago", task.failures)))
}

pub(super) fn degraded_dirs(facts: &Facts) -> Vec<Finding> {
    let reported = facts.self_reports.values().flat_map(|report| &report.degraded_dirs);
    let distinct: BTreeMap<_, _> = reported.map(|it| ((it.broker, &it.path), it)).collect();
    distinct.into_values().map(degraded_dir).collect()
}

fn degraded_dir(dir: &DegradedDirectory) -> Finding {
    let duration = |ms: u64| human::duration(i64::try_from(ms).unwrap_or(i64::MAX));
    let (subject, remedy) = (format!("log directory {} of broker {}", dir.path, dir.broker), remedy(dir));
    let finding = match dir.ended_ms_ago {
        Some(ms) => {
            let summary = format!("{subject} was degraded until {} ago", duration(ms));
            Finding::new(Severity::Advice, "recovered-log-directory", summary)
                .with_consequence("Its replicas left their ISRs, and its leaders handed over. They may rejoin now.")
                .with_fix(remedy)
        }
        None => Finding::new(Severity::Warning, "degraded-log-directory", format!("{subject} is degraded"))
            .with_consequence(
                "Its replicas have left the ISRs that keep two others, and its leaders have handed over. Those partitions have \
                 one copy less.",
            )
            .with_fix(format!(
                "{remedy} The replicas rejoin after another {} without such delays, or at once with \
                 replica.slow.removal.enable=false.",
                duration(dir.rejoins_in_ms)
            )),
    };
    let cause = if dir.is_starved { "waits for CPU time" } else { "syncs and appends" };
    finding.with_evidence(format!(
        "its {cause} took {} ms, and the slowest other broker needed {} ms",
        dir.delay_ms, dir.peers_delay_ms
    ))
}

/// The broker's own work comes before its hardware.
fn remedy(dir: &DegradedDirectory) -> String {
    let mut steps = Vec::new();
    if let Some(work) = &dir.background_work {
        steps.push(format!("The directory was busy with {work}: throttle that."));
    }
    if dir.bytes_per_second >= HIGH_LOAD {
        let rate = dir.bytes_per_second >> 20;
        steps.push(format!("The broker was writing {rate} MiB/s: if that is near its limit, spread the load."));
    }
    steps.push(match (dir.is_starved, steps.is_empty()) {
        (true, _) => "Raise the node's CPU limit, or move other work off its host.".to_owned(),
        (false, true) => "Check the volume's throttling and the kernel's log, or replace the disk.".to_owned(),
        (false, false) => "Otherwise check the volume's throttling and the kernel's log.".to_owned(),
    });
    steps.join(" ")
}

/// Only advice, because these defaults keep the behavior of the cluster's earlier release.
pub(super) fn off_by_default(facts: &Facts) -> Vec<Finding> {
    let all =
        |is_off: fn(&SelfReport) -> bool| !facts.self_reports.is_empty() && facts.self_reports.values().all(is_off);
    let advice = |kind: &str, summary: &str, setting: &str, (on, off): (&str, &str)| {
        Finding::new(Severity::Advice, kind, summary)
            .with_evidence(format!("{setting} is unset, and the cluster counts as upgraded or imported"))
            .with_fix(format!("Enable it when all nodes are upgraded, or set {setting}={off} to keep it off."))
            .with_command(format!("jackdaw config set --all-brokers {setting}={on}"))
    };
    let mut findings = Vec::new();
    if all(|report| report.is_undeletion_off) {
        let summary = "deleted topics cannot be undeleted";
        let finding = advice("undeletion-off-by-default", summary, "delete.topic.undo.enable", ("true", "false"));
        findings.push(finding.with_consequence("Deleting a topic erases its records at once."));
    }
    // The file of a dedicated controller may set the mode.
    if all(|report| report.is_healing_off) && facts.balancer.as_ref().is_some_and(|status| status.mode == "plan") {
        let finding = advice("healing-off-by-default", "the balancer does not heal", "balancer.mode", ("heal", "plan"));
        findings.push(finding.with_consequence(
            "The replicas of a lost broker are not rebuilt, and full disks are not relieved. Healing may also move \
             replicas that you have placed, unless their topics are pinned.",
        ));
    }
    findings
}
