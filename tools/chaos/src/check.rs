//! `jackdaw chaos check`: checks a history and prints the report.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use jackdaw_checker::{Finding, Kind, Limits, Report, Summary, Weight};
use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output::{self, CliError, OutputArgs};

/// Check a client history for the anomalies of Jepsen's Kafka workload, and a few more
///
/// A history is a file with one JSON object per line: the invocation and the result of each client operation.
/// tools/checker/HISTORY.md describes the format. Each anomaly is printed with the operations that show it, followed by a summary
/// table. Anomalies that Kafka's guarantees allow are listed too, but do not fail the check.
///
/// Exit codes: 0 no anomalies; 1 anomalies found; 2 the history cannot be read.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// History file, or - for standard input
    #[arg(value_name = "HISTORY")]
    history: PathBuf,
    /// Maximum number of anomalies to print for each kind; all are counted
    #[arg(long, value_name = "N", default_value_t = Limits::default().shown_max)]
    limit: usize,
    /// Fail if a poll missed records that had been acknowledged for longer than this [default: only report the worst lag]
    #[arg(long, value_name = "MS", value_parser = Unit::Milliseconds.whole::<i64>(0..=(i64::MAX / NANOS_PER_MILLI) as u64))]
    max_lag_ms: Option<i64>,
    /// Fail if a last stable offset stalled below the high watermark for longer than this. Allow for the producers' transaction
    /// timeout plus the time that the coordinator needs to detect it [default: 75000]
    #[arg(long, value_name = "MS", value_parser = Unit::Milliseconds.whole::<i64>(0..=(i64::MAX / NANOS_PER_MILLI) as u64))]
    max_lso_wait_ms: Option<i64>,
    #[command(flatten)]
    output: OutputArgs,
}

const NANOS_PER_MILLI: i64 = 1_000_000;

/// No anomaly.
const CLEAN: u8 = 0;
/// At least one.
const ANOMALIES: u8 = 1;
/// It cannot be judged.
const UNREADABLE: u8 = 2;

/// Runs the command.
pub(crate) fn run(args: &CheckArgs) -> ExitCode {
    let name = if args.history == Path::new("-") { "standard input".into() } else { args.history.to_string_lossy() };
    let report = match judge(args) {
        Ok(report) => report,
        Err(why) => {
            output::complain(&format!("{name}: {why}"));
            return ExitCode::from(UNREADABLE);
        }
    };
    let printed = if args.output.is_json() { output::json(&report) } else { print(&name, &report) };
    match printed {
        // The reader has seen enough; the verdict stands.
        Err(CliError::Io { error, .. }) if error.kind() == io::ErrorKind::BrokenPipe => {}
        Err(error) => {
            output::complain(&error);
            return ExitCode::from(UNREADABLE);
        }
        Ok(()) => {}
    }
    ExitCode::from(if report.valid { CLEAN } else { ANOMALIES })
}

fn judge(args: &CheckArgs) -> Result<Report, String> {
    let mut limits = Limits { shown_max: args.limit, ..Limits::default() };
    limits.realtime_lag_max = args.max_lag_ms.map(|ms| ms * NANOS_PER_MILLI);
    limits.lso_wait_max = args.max_lso_wait_ms.map_or(limits.lso_wait_max, |ms| ms * NANOS_PER_MILLI);
    let input: Box<dyn BufRead> = if args.history == Path::new("-") {
        Box::new(io::stdin().lock())
    } else {
        let file = File::open(&args.history)
            .map_err(|error| format!("{error}. Specify the history file of a run, such as chaos/history.jsonl"))?;
        Box::new(BufReader::with_capacity(1 << 20, file))
    };
    let history = jackdaw_checker::read(input).map_err(|error| error.to_string())?;
    jackdaw_checker::check(&history, &limits).map_err(|error| error.to_string())
}

/// Prints a report for people.
pub(crate) fn print(name: &str, report: &Report) -> Result<(), CliError> {
    for finding in &report.findings {
        print_finding(finding)?;
    }
    let rows: Vec<Vec<String>> = report.findings.iter().map(row).collect();
    if !rows.is_empty() {
        output::table(&["ANOMALY", "COUNT", "VERDICT", "MEANS"], &rows)?;
        output::line("")?;
    }
    summary(name, report).iter().try_for_each(|line| output::line(&output::visible(line)))?;
    for missing in &report.not_exercised {
        let kinds: Vec<&str> = missing.kinds.iter().map(|kind| kind.name()).collect();
        output::line(&format!("not exercised: {} cannot be detected without {}", kinds.join(", "), missing.what))?;
    }
    let unjudged = if report.summary.has_final_phase {
        ""
    } else {
        " The history has no final phase: acknowledged records that were not read are reported but do not fail the check."
    };
    let verdict = if report.valid { "no anomalies." } else { "ANOMALIES." };
    output::line(&format!("{verdict}{unjudged}"))
}

fn print_finding(finding: &Finding) -> Result<(), CliError> {
    let Finding { kind, weight, count, shown } = finding;
    for (at, anomaly) in (1..).zip(shown) {
        let allowed = if *weight == Weight::Allowed { ", allowed" } else { "" };
        output::line(&format!("{} ({at} of {count}{allowed}): {}", kind.name(), anomaly.what))?;
        for operation in &anomaly.shown_by {
            output::line(&format!("    {operation}"))?;
        }
    }
    if !shown.is_empty() { output::line("") } else { Ok(()) }
}

fn row(finding: &Finding) -> Vec<String> {
    let verdict = match finding.weight {
        Weight::Error => "anomaly",
        Weight::Allowed => "allowed",
    };
    let kind: Kind = finding.kind;
    vec![kind.name().to_owned(), finding.count.to_string(), verdict.to_owned(), kind.means().to_owned()]
}

fn summary(name: &str, report: &Report) -> [String; 2] {
    let Summary { operations, ok, failed, unknown, processes, keys, groups, faults, .. } = &report.summary;
    let Summary { acknowledged_sends, polled, .. } = &report.summary;
    let duration = std::time::Duration::from_millis(report.summary.duration_ms);
    let some = |count: &u64| if *count == 0 { "no".to_owned() } else { count.to_string() };
    let measured = |kind: Kind, ms: u64| match report.is_exercised(kind) {
        true => format!("{ms} ms"),
        false => "not measured".to_owned(),
    };
    let history = format!(
        "{name}: {operations} operations in {duration:?} ({ok} ok, {failed} failed, {unknown} unknown) by {processes} processes \
         on {keys} keys in {} groups, {} faults",
        some(groups),
        some(faults),
    );
    let records = format!(
        "{acknowledged_sends} records acknowledged, {polled} polled; worst poll lag {}, longest \
         last stable offset stall {}",
        measured(Kind::RealtimeLag, report.summary.worst_realtime_lag_ms),
        measured(Kind::LsoStall, report.summary.longest_lso_wait_ms),
    );
    [history, records]
}
