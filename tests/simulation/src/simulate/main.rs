//! Runs seeds of the deterministic simulation.
//!
//! Reading order: `plan` draws a cluster and its faults from a seed. `launcher` starts this program again, inside a new simulation.
//! There, `harness` follows the plan with `cluster`, `settings`, `volume`, the chaos run's workloads and those of `workloads`.
//! The modules named `migration` add a second cluster, a mirror of it, and clients that move between the two.

#![allow(clippy::disallowed_methods, reason = "a test program uses files and clocks")]

mod cluster;
mod harness;
mod launcher;
mod plan;
mod settings;
mod volume;
mod workloads;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

use clap::Parser;
use jackdaw_simulation::THREAD_VARIABLE;

type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// Run the real broker under deterministic simulation
#[derive(Parser)]
struct Args {
    /// The first seed
    seed: u64,
    /// The number of seeds; a single one prints the merged logs of all nodes
    #[arg(default_value_t = 1)]
    count: u64,
    /// A dynamically linked jackdaw binary
    #[arg(long, env = "JACKDAW_BIN")]
    binary: PathBuf,
    /// Directory for the logs and the history of each failed seed
    #[arg(long, default_value = "target/test-logs/simulation")]
    out: PathBuf,
    /// Draw migrations: clients move from a second cluster, through a mirror that forwards their writes
    #[arg(long)]
    migration: bool,
    /// Run each seed twice, and fail unless both runs are identical
    #[arg(long)]
    twice: bool,
    /// Remove the steps that a failure does not need, and print the others
    #[arg(long)]
    shrink: bool,
    /// Follow only the steps with these numbers
    #[arg(long, value_delimiter = ',', value_name = "N,N")]
    steps: Option<Vec<usize>>,
    /// Broker setting for every node (repeatable)
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

/// Writes a line to the log of the harness.
fn log(text: &str) {
    println!("{} {text}", jiff::Timestamp::now());
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    if std::env::var_os(THREAD_VARIABLE).is_some() {
        return harness::run(args.seed, args.migration, &args.settings).map(|()| ExitCode::SUCCESS);
    }
    let (started, failed) = (AtomicU64::new(0), AtomicU64::new(0));
    let run_seeds = |core| {
        let indexes = std::iter::repeat_with(|| started.fetch_add(1, Ordering::Relaxed));
        for seed in indexes.take_while(|index| *index < args.count).map(|index| args.seed + index) {
            match launcher::check(&args, seed, core) {
                Ok(summary) => println!("ok seed-{seed} {summary}"),
                Err(error) => {
                    println!("FAIL seed-{seed} {error}");
                    failed.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for core in launcher::cores() {
            scope.spawn(move || run_seeds(core));
        }
    });
    let failed = failed.into_inner();
    println!("{} passed, {failed} failed", args.count - failed);
    Ok(ExitCode::from(u8::from(failed > 0)))
}
