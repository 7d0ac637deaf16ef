//! `jackdaw doctor`: prints the findings of the checks.

use std::process::ExitCode;

use clap::Args;
use jackdaw_admin::doctor::{self, Diagnosis, Finding, Outcome, Verdict};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::runtime;

/// Check machines, configuration, cluster and clients, and show how to fix what is wrong
///
/// The exit code is 0 without findings, 1 with findings, and 3 if there are none but a check lacked a required
/// permission or a response.
#[derive(Debug, Args)]
pub struct DoctorArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Runs `doctor`.
pub fn run(args: DoctorArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: DoctorArgs) -> Result<(), CliError> {
    let diagnosis = doctor::diagnose(&args.connect.client().await?).await?;
    if args.output.is_json() {
        output::json(&diagnosis)?;
    } else {
        print(&diagnosis)?;
    }
    match diagnosis.verdict() {
        Verdict::Healthy => Ok(()),
        Verdict::Incomplete => Err(CliError::Incomplete),
        Verdict::Warning | Verdict::Critical => Err(CliError::Reported),
    }
}

fn print(diagnosis: &Diagnosis) -> Result<(), CliError> {
    diagnosis.findings.iter().chain(&diagnosis.advice).try_for_each(print_finding)?;
    diagnosis.losses().iter().try_for_each(|loss| output::field("restore: would lose ", loss))?;
    for check in &diagnosis.checks {
        let Some(first) = check.unknown.first() else { continue };
        let more = match check.unknown.len() - 1 {
            0 => String::new(),
            more => format!(" ({more} more in --json)"),
        };
        output::field("unknown: ", format!("{}: {first}{more}", check.name))?;
    }
    let count = |outcome| diagnosis.checks.iter().filter(|check| check.outcome == outcome).count();
    let findings = match diagnosis.findings.len() {
        0 => "no findings".to_owned(),
        1 => "1 finding".to_owned(),
        count => format!("{count} findings"),
    };
    let unknown = match count(Outcome::Unknown) {
        0 => String::new(),
        count => format!(", {count} unknown"),
    };
    output::line(&format!(
        "{findings}; {} of {} checks passed{unknown}",
        count(Outcome::Passed),
        diagnosis.checks.len()
    ))
}

fn print_finding(finding: &Finding) -> Result<(), CliError> {
    output::field(finding.severity.name(), format!(": {} [{}]", finding.summary, finding.kind))?;
    output::field("  evidence     ", &finding.evidence)?;
    output::field("  consequence  ", &finding.consequence)?;
    output::field("  fix          ", &finding.fix)?;
    if let Some(command) = &finding.command {
        output::field("  command      ", command)?;
    }
    output::line("")
}
