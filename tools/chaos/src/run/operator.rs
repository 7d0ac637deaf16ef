//! `jackdaw chaos run --operator`: acts as an operator of two clusters and an object store, with mistakes.
//!
//! Reading order:
//!
//! 1. Pure: `step` is the vocabulary, `plan` draws a sequence from a seed, `ledger` judges, and `shrink` shortens.
//! 2. The edge: `shell` runs commands, `cluster` runs nodes, and `clients` and `groups` produce and consume.
//! 3. `trial` is the state of one sequence with its checks, and `actions` performs the steps. `diagnosis` checks `doctor`.
//! 4. `rehearsal` uses the edge to restore the bucket of a run with faults.
//!
//! Every sequence is valid, so that any step can be removed: a step that does not apply does nothing, and a command may
//! reject a request. Only a `strict` sequence requires its commands to succeed.

mod actions;
pub(super) mod clients;
mod cluster;
mod diagnosis;
mod groups;
pub(super) mod ledger;
mod plan;
pub(super) mod rehearsal;
mod shell;
pub(super) mod shrink;
mod step;
mod trial;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output;
use serde_json::json;

use super::args::RunArgs;
use super::environment::setup;
use super::exit::{RunError, block_on, interruption};
use shell::Failure;
use step::Step;

/// The options of a run with faults, which have no meaning here.
const FAULT_OPTIONS: [&str; 13] = [
    "duration",
    "faults",
    "without",
    "overlap",
    "strict",
    "kafka",
    "settings",
    "topic_configs",
    "acks",
    "rate",
    "back_within",
    "disk",
    "Fixed",
];

#[derive(Debug, Clone, Args)]
pub(super) struct OperatorArgs {
    /// Instead of injecting faults, run an operator's commands and mistakes on two clusters and an object store, on loopback
    #[arg(long, conflicts_with_all = FAULT_OPTIONS)]
    pub(super) operator: bool,
    /// With --operator: run this many consecutive seeds
    #[arg(long, requires = "operator", value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// With --operator: run this many seeds concurrently
    #[arg(long, requires = "operator", value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=64))]
    jobs: u8,
    /// With --operator: run these steps, as a failure or --dry-run prints them
    #[arg(long, requires = "operator", conflicts_with_all = ["seed", "seeds"], value_delimiter = ',', value_name = "STEP")]
    steps: Vec<Step>,
    /// With --operator: how long to search for a shorter sequence that repeats a failure
    #[arg(long, requires = "operator", value_name = "SECONDS", default_value_t = 600, value_parser = Unit::Seconds.whole::<u64>(0..=u64::MAX))]
    shrink_for: u64,
}

/// Runs all sequences, and returns whether they passed. It is an error if none failed but one could not be checked.
pub(super) fn run(args: &RunArgs) -> Result<bool, RunError> {
    let OperatorArgs { seeds, jobs, .. } = args.operator;
    if args.dry_run {
        for (name, steps) in (0..seeds).map(|index| sequence(args, index)) {
            let steps = step::join(&steps);
            print(args, &format!("{name}: {steps}"), &json!({ "name": name, "steps": steps }))?;
        }
        return Ok(true);
    }
    let program = match &args.broker {
        Some(program) => setup::absolute(program)?,
        None => std::env::current_exe().map_err(|error| RunError::system("cannot find this binary", error))?,
    };
    std::fs::create_dir_all(&args.out).map_err(|error| RunError::system(&args.out.display().to_string(), error))?;
    let out = setup::absolute(&args.out)?;
    std::thread::spawn(|| block_on(async { Ok(interruption().await.map(|()| shell::interrupt())) }));

    let [next, passed, failed] = [0; 3].map(AtomicU64::new);
    let work = || -> Result<(), RunError> {
        for index in std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|index| *index < seeds)
        {
            match run_one(args, &program, &out, index)? {
                None => passed.fetch_add(1, Ordering::Relaxed),
                Some(Failure::Violation(_)) => failed.fetch_add(1, Ordering::Relaxed),
                Some(_) => continue,
            };
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .try_for_each(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    let (passed, failed) = (passed.into_inner(), failed.into_inner());
    let unchecked = seeds - passed - failed;
    let summary = format!("{passed} passed, {failed} failed, {unchecked} not checked");
    print(args, &summary, &json!({ "passed": passed, "failed": failed, "not_checked": unchecked }))?;
    if failed == 0 && unchecked > 0 {
        return Err(RunError::Broken(format!("{unchecked} of {seeds} sequences could not be checked")));
    }
    Ok(failed == 0)
}

/// The name and the steps of a sequence of this run.
fn sequence(args: &RunArgs, index: u64) -> (String, Vec<Step>) {
    if !args.operator.steps.is_empty() {
        return ("steps".to_owned(), args.operator.steps.clone());
    }
    let seed = setup::seed(args).wrapping_add(index);
    (format!("seed-{seed}"), plan::draw(seed))
}

/// Runs and reports one sequence, and shrinks it if it fails.
fn run_one(args: &RunArgs, program: &Path, out: &Path, index: u64) -> Result<Option<Failure>, RunError> {
    let ((name, steps), started) = (sequence(args, index), Instant::now());
    // A directory is deleted when its sequence passes, so it must be a new one.
    let new_directory = || -> PathBuf { out.join(format!("{name}-{:08x}", rand::random::<u32>())) };
    let mut directory = new_directory();
    let failure = match actions::run(program, &directory, &steps) {
        Ok(checked) => {
            let _ = std::fs::remove_dir_all(&directory);
            let line = format!("{name}: passed in {} s: {checked}", started.elapsed().as_secs());
            return print(args, &line, &json!({ "name": name, "result": "passed" })).map(|()| None);
        }
        Err(Failure::Interrupted) => return Err(RunError::Interrupted),
        Err(failure) => failure,
    };
    let mut reason = failure.to_string();
    let report = |result: &str, reason: &str, steps: &[Step], directory: &Path| {
        let (steps, logs) = (step::join(steps), directory.display().to_string());
        let text = format!("{name}: {result}: {reason}\n  Again: --operator --steps {steps}\n  Logs: {logs}");
        print(args, &text, &json!({ "name": name, "result": result, "reason": reason, "steps": steps, "logs": logs }))
    };
    let Failure::Violation(violation) = &failure else {
        report("not checked", &reason, &steps, &directory)?;
        return Ok(Some(failure));
    };
    report("FAILED", &reason, &steps, &directory)?;
    if args.operator.shrink_for > 0 {
        let (started, limit) = (Instant::now(), Duration::from_secs(args.operator.shrink_for));
        let (shortest, is_minimal) = shrink::shrink(steps, |candidate| {
            let mut attempt = (started.elapsed() < limit && !shell::is_interrupted()).then(new_directory)?;
            let result = actions::run(program, &attempt, candidate);
            let repeats = matches!(&result, Err(Failure::Violation(found)) if found.kind == violation.kind);
            if repeats && let Err(found) = result {
                reason = found.to_string();
                std::mem::swap(&mut directory, &mut attempt);
            }
            let _ = std::fs::remove_dir_all(attempt);
            Some(repeats)
        });
        report(
            if is_minimal { "shortest sequence" } else { "shortest sequence so far" },
            &reason,
            &shortest,
            &directory,
        )?;
    }
    Ok(Some(failure))
}

fn print(args: &RunArgs, text: &str, json: &serde_json::Value) -> Result<(), RunError> {
    // Keeps the lines of one report together.
    let _stdout = std::io::stdout().lock();
    let written = if args.output.is_json() {
        output::write_json_line(json)
    } else {
        text.lines().try_for_each(output::write_line)
    };
    written.map_err(|error| RunError::system("cannot write the report", error))
}
