//! `jackdaw chaos run`: starts a temporary cluster, injects faults under load, and checks what the clients observed.
//!
//! Reading order:
//!
//! 1. `session`: one run, from startup to the verdict. `store_checks` has what an object store adds to it.
//! 2. `random_config`: the cluster size, settings and load that the seed selects.
//! 3. `environment`: the broker processes, their network and their disks.
//! 4. `workloads`: the clients, and the history that they record.
//! 5. `faults`: the schedule, and how each fault is injected, verified and healed. `admin` sends the admin requests for this.
//! 6. `report`: the replica comparison, the availability timeline and the verdict.
//!
//! `operator` is the run of `--operator`, which has its own clusters and checker. `external` lends the workloads to the simulator.
//!
//! With `--tiered`, `--diskless` or `--backup`, the store is a mock in the harness, which each node reaches on its own
//! 127.0.0.1. The final check of the bucket is that of `log verify --remote` (`tools/src/log/audit.rs`): it judges by
//! the newest checkpoint, as a restore does.

mod admin;
mod args;
mod environment;
mod exit;
pub mod external;
mod faults;
mod node_settings;
mod operator;
mod random_config;
mod report;
mod session;
mod store_checks;
mod workloads;

use std::process::ExitCode;

use jackdaw_log_tools::bucket::AuditBucket;

pub(crate) use args::RunArgs;
pub(crate) use environment::store::{RelayArgs, relay};
use environment::{namespaces, setup};
use exit::{RunError, block_on, finish, interruption};

/// Runs the command.
pub(crate) fn run(args: &RunArgs, audit: AuditBucket) -> ExitCode {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let args = &RunArgs { seed: Some(seed), drawn: args.fixed.draw(seed), ..args.clone() };
    if args.operator.operator {
        return finish(operator::run(args));
    }
    let means = setup::Means::find(args);
    if args.dry_run {
        return finish(setup::print_schedule(args, &means).map(|()| true));
    }
    if means.namespaces && !namespaces::is_inside() {
        let ended = block_on(async {
            namespaces::enter().await.map_err(|error| RunError::system("cannot run unshare", error))
        });
        return ended.map_or_else(|error| finish(Err(error)), ExitCode::from);
    }
    finish(block_on(interruptible(args, &means, audit)))
}

/// The run, which ends at once on Ctrl-C or SIGTERM: dropping it kills the nodes, and the namespaces end with this process.
async fn interruptible(args: &RunArgs, means: &setup::Means, audit: AuditBucket) -> Result<bool, RunError> {
    tokio::select! {
        // Signals first: much is done before the run waits for anything.
        biased;
        signal = interruption() => {
            signal.map_err(|error| RunError::system("cannot install the signal handlers", error))?;
            Err(RunError::Interrupted)
        }
        () = namespaces::outside_ends(), if namespaces::is_inside() => Err(RunError::Interrupted),
        result = session::run(args, means, audit) => result,
    }
}
