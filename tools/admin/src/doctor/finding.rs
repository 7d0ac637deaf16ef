//! The results of the checks.

use std::collections::BTreeMap;

use jackdaw_client::pattern;
use serde::Serialize;

use crate::coverage::Loss;
use crate::health::{self, Problem};
use crate::status::Status;
use crate::survey::{Cause, Unknown};

pub(super) const MEMORY_CHECK: &str = "memory budgets";
pub(super) const DEFAULTS_CHECK: &str = "retention defaults";
pub(super) const ADDRESSES_CHECK: &str = "duplicate addresses";
pub(super) const THROTTLES_CHECK: &str = "replication throttles";

/// The result of all checks.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Diagnosis {
    /// The critical ones first.
    pub findings: Vec<Finding>,
    pub checks: Vec<Check>,
    /// Possible improvements. They fail no check.
    pub advice: Vec<Finding>,
    /// What a restore would lose of each topic but the internal ones. Empty without an object store.
    pub restore: BTreeMap<String, Loss>,
    /// The health problems at that time.
    #[serde(skip)]
    pub(super) problems: Vec<Problem>,
}

/// The conclusion of a diagnosis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Healthy,
    /// There are no findings, but a check lacked a response or a required permission.
    Incomplete,
    /// There are findings, and none is critical.
    Warning,
    Critical,
}

impl Diagnosis {
    /// What the exit code of `doctor` and the console's overview report.
    pub fn verdict(&self) -> Verdict {
        match self.findings.iter().map(|finding| finding.severity).min() {
            Some(Severity::Critical) => Verdict::Critical,
            Some(_) => Verdict::Warning,
            None if self.checks.iter().any(Check::is_incomplete) => Verdict::Incomplete,
            None => Verdict::Healthy,
        }
    }

    /// Whether a status of another time has the same kinds of health problems, on the same nodes.
    pub fn agrees_with(&self, status: &Status) -> bool {
        let identity = |problem: &Problem| (problem.kind, problem.node);
        self.problems.iter().map(identity).eq(health::problems(status).iter().map(identity))
    }

    /// The kind of each finding, and one line about it. That of a health problem has the numbers of `status`, which must
    /// [agree](Diagnosis::agrees_with).
    pub fn headlines(&self, status: &Status) -> Vec<(&str, String)> {
        let current = health::problems(status);
        let line = |finding: &Finding| {
            let same = self.problems.iter().zip(&current).find(|(then, _)| then.message == finding.evidence);
            same.map_or(&finding.summary, |(_, now)| &now.message).clone()
        };
        self.findings.iter().map(|finding| (finding.kind.as_str(), line(finding))).collect()
    }

    /// A phrase for each kind of loss, the worst first, that continues "a restore would lose".
    pub fn losses(&self) -> Vec<String> {
        let mut topics: Vec<(Loss, &str)> = self.restore.iter().map(|(name, loss)| (*loss, name.as_str())).collect();
        topics.sort_by_key(|(loss, _)| std::cmp::Reverse(*loss));
        let kinds = topics.chunk_by(|one, other| std::mem::discriminant(&one.0) == std::mem::discriminant(&other.0));
        let phrase = |topics: &[(Loss, &str)]| {
            let (worst, names) = (topics[0].0, topics.iter().map(|(_, name)| *name).collect::<Vec<_>>());
            let bound = if topics.iter().all(|(loss, _)| *loss == worst) { "" } else { "up to " };
            format!("{bound}{worst} of {}", pattern::some(&names))
        };
        kinds.map(phrase).collect()
    }
}

/// Something that needs attention.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// A stable name, such as `disk-nearly-full`.
    pub kind: String,
    pub severity: Severity,
    /// One line that names the broker, topic, group or client.
    pub summary: String,
    pub evidence: String,
    pub consequence: String,
    /// What to do, including any client setting.
    pub fix: String,
    /// The command that fixes it, quoted for a shell. It has no connection options.
    pub command: Option<String>,
}

/// How urgent a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Clients are affected, or soon will be.
    Critical,
    Warning,
    /// Only in [`Diagnosis::advice`].
    Advice,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Severity::Critical => "critical",
            Severity::Warning => "warning",
            Severity::Advice => "advice",
        }
    }
}

/// One check.
#[derive(Debug, Clone, Serialize)]
pub struct Check {
    pub name: &'static str,
    pub outcome: Outcome,
    /// The facts that the check lacked.
    pub unknown: Vec<Unknown>,
}

impl Check {
    /// Whether it lacked a response or a required permission. Only a few checks need DESCRIBE_CONFIGS on the cluster,
    /// which is optional, because monitoring principals of version 0.1.0 do not have it.
    pub fn is_incomplete(&self) -> bool {
        let is_optional = matches!(self.name, MEMORY_CHECK | DEFAULTS_CHECK | ADDRESSES_CHECK | THROTTLES_CHECK);
        let counts = |cause| cause == Cause::Unavailable || cause == Cause::Denied && !is_optional;
        self.unknown.iter().any(|unknown| counts(unknown.cause))
    }
}

/// How a check ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Passed,
    /// It has findings.
    Failed,
    /// It has no findings, but lacked facts.
    Unknown,
}

impl Finding {
    /// A finding whose other parts the methods below add.
    pub(crate) fn new(severity: Severity, kind: &str, summary: impl Into<String>) -> Finding {
        let (evidence, consequence, fix) = Default::default();
        Finding { kind: kind.to_owned(), severity, summary: summary.into(), evidence, consequence, fix, command: None }
    }

    pub(super) fn with_evidence(self, text: impl Into<String>) -> Finding {
        Finding { evidence: text.into(), ..self }
    }

    pub(super) fn with_consequence(self, text: impl Into<String>) -> Finding {
        Finding { consequence: text.into(), ..self }
    }

    pub(super) fn with_fix(self, text: impl Into<String>) -> Finding {
        Finding { fix: text.into(), ..self }
    }

    pub(super) fn with_optional_command(self, command: Option<String>) -> Finding {
        Finding { command, ..self }
    }

    pub(super) fn with_command(self, command: impl Into<String>) -> Finding {
        Finding { command: Some(command.into()), ..self }
    }
}
