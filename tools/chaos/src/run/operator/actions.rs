//! Performs a sequence, and checks both clusters after each step that changes them.

mod bucket;
mod mirrors;
mod nodes;
mod rehearsals;
mod store_features;
mod topics;
mod traffic;
mod undelete;

use std::path::Path;

use super::clients::SECRET;
use super::diagnosis;
use super::ledger::{Kind, SITE_NAMES, Violation};
use super::plan;
use super::shell::{self, Failure, Outcome, sleep_ms};
use super::step::{Action, Modifier, Step};
use super::trial::Trial;

/// Two periods of the sweeper, and more than the `delete.retention.ms` of `compact`.
const LONG_WAIT_MS: u64 = 2500;
/// Ends every sequence. The elections and the restart show records that only one replica or a cache still has.
const FINAL_STEPS: &str = "heal elect-each reassign elect wait restart produce consume";
/// `doctor` is checked before these steps, and not right after a fault, so that the steps in between still race with the failover.
const ENDS_FAULTS: [Action; 7] = [
    Action::Heal,
    Action::Restart,
    Action::PowerLoss,
    Action::AddBroker,
    Action::Recover,
    Action::Restore,
    Action::RecreateCluster,
];

/// Runs a sequence in a new directory, and returns a summary of what it checked.
pub(super) fn run(program: &Path, directory: &Path, steps: &[Step]) -> Outcome<String> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let _context = runtime.enter();
    let mut trial = Trial::new(program, directory, steps)?;
    let result = play(&mut trial, steps);
    if shell::is_interrupted() {
        return Err(Failure::Interrupted);
    }
    result.inspect_err(|failure| trial.shell.note(&failure.to_string()))?;
    let (records, [rejected, succeeded]) = (trial.ledger.owed(trial.active).len(), trial.commands);
    Ok(format!(
        "{} steps, {succeeded} commands succeeded and {rejected} failed, {records} records at the end",
        steps.len()
    ))
}

fn play(trial: &mut Trial, steps: &[Step]) -> Outcome {
    trial.clusters.iter_mut().try_for_each(|cluster| cluster.start())?;
    nodes::heal(trial)?;
    trial.reset_share_group()?;
    if trial.clusters[0].settings.has_authorizer {
        trial.insist(0, &format!("acl add --topic {SECRET} --deny-principal User:*"))?;
    }
    for (index, step) in steps.iter().chain(&plan::steps(FINAL_STEPS)).enumerate() {
        let place =
            if index < steps.len() { format!("step {}, {step}", index + 1) } else { format!("the final {step}") };
        trial.shell.note(&format!("=== {place}; cluster {} is active", SITE_NAMES[trial.active]));
        trial.is_strict &= index < steps.len();
        perform(trial, step).map_err(|failure| match failure {
            Failure::Violation(Violation { kind, message }) => {
                Failure::Violation(Violation { kind, message: format!("at {place}: {message}") })
            }
            other => Failure::Unchecked(format!("at {place}: {other}")),
        })?;
    }
    if steps.iter().any(|step| matches!(step.action, Action::DisklessOn | Action::RemoteBackupOn)) {
        store_features::check_orphans(trial)?;
    }
    for (site, cluster) in trial.clusters.iter().enumerate() {
        trial.check(site)?;
        if let Some(line) = cluster.logs()?.lines().find(|line| line.contains("panicked")) {
            return Err(
                Violation { kind: Kind::Panic, message: format!("cluster {}: {line}", SITE_NAMES[site]) }.into()
            );
        }
    }
    Ok(())
}

fn perform(trial: &mut Trial, step: &Step) -> Outcome {
    use Action as A;
    sleep_ms(0)?;
    if step.action != A::PowerLoss && !(step.action == A::Consume && step.has(Modifier::Share)) {
        // Any other step may sync the records.
        trial.unsynced.clear();
    }
    if ENDS_FAULTS.contains(&step.action) {
        (0..2).try_for_each(|site| diagnosis::check(trial, site))?;
    }
    let site = trial.site(step);
    match step.action {
        A::Strict | A::Pair | A::Dedicated | A::Triple => return Ok(()),
        A::UnlimitedRetention | A::ShortRetention | A::Authorizer | A::SkipTiered => return Ok(()),
        A::Produce => return trial.produce(site, -1),
        A::ProduceUnsynced => return nodes::produce_unsynced(trial),
        A::Consume => return traffic::consume(trial, step),
        A::Transact => traffic::transact(trial, step)?,
        A::AutoCreate => traffic::auto_create(trial, site),
        A::ResetGroup => traffic::reset_group(trial, step)?,
        A::CreateTopic => topics::create(trial, step)?,
        A::RecreateTopic => topics::recreate(trial, step)?,
        A::Undelete => undelete::run(trial, step)?,
        A::Trim => topics::trim(trial, step)?,
        A::Expire => topics::expire(trial, step)?,
        A::Compact => topics::compact(trial, step)?,
        A::Reassign => topics::reassign(trial, step)?,
        A::Elect => drop(trial.perform(site, step, "topic elect --yes")?),
        A::ElectEach => return topics::elect_each(trial, site),
        A::Mirror | A::Failback => mirrors::create(trial, step)?,
        A::CopyAcls => mirrors::copy_acls(trial, step)?,
        A::AwaitMirror => mirrors::catch_up(trial)?,
        A::Verify => drop(trial.perform(trial.standby(), step, "mirror verify other")?),
        A::Pause => drop(trial.perform(trial.standby(), step, "mirror pause other")?),
        A::Promote | A::Failover => mirrors::switch(trial, step)?,
        A::Rewind => mirrors::rewind(trial, step)?,
        A::DeleteMirror => drop(trial.perform(site, step, "mirror delete other --yes")?),
        A::TierOn => bucket::enable(trial, step)?,
        A::TierOff => bucket::disable(trial, step)?,
        A::AwaitUpload => bucket::await_upload(trial)?,
        A::DisklessOn | A::DisklessOff => store_features::switch_diskless(trial, step)?,
        A::RemoteBackupOn | A::RemoteBackupOff => store_features::switch_backups(trial, step)?,
        A::AwaitBackup => store_features::await_backup(trial)?,
        A::StoreOutage => store_features::outage(trial)?,
        A::Restore => bucket::restore(trial, step)?,
        A::ConfirmRestore => bucket::confirm_restore(trial, step)?,
        A::RestoreDrill => rehearsals::drill(trial)?,
        A::UndoRestore => rehearsals::restore_and_undo(trial)?,
        A::RecreateCluster => bucket::recreate_cluster(trial, step)?,
        A::WrongPrefix => bucket::wrong_prefix(trial, step)?,
        A::DenyList => bucket::deny_list(trial),
        A::Backup => nodes::back_up(trial, step)?,
        A::StartBackup => nodes::start_backup(trial)?,
        A::Restart => nodes::restart(trial, site)?,
        A::StopNode => nodes::stop(trial, step),
        A::Isolate => nodes::isolate(trial, step)?,
        A::Outage => trial.clusters[site].kill(),
        A::PowerLoss => nodes::lose_power(trial)?,
        A::AddBroker => nodes::add_broker(trial, site)?,
        A::RemoveBroker => nodes::remove_broker(trial, step)?,
        A::ReplaceNode => nodes::replace(trial, step)?,
        A::Recover => nodes::recover(trial, step)?,
        A::ExportImport => nodes::export_and_import(trial, step)?,
        A::Wait => sleep_ms(LONG_WAIT_MS)?,
        A::FollowAdvice => mirrors::follow_advice(trial).and_then(|()| bucket::follow_advice(trial))?,
        A::Heal => nodes::heal(trial)?,
    }
    (0..2).try_for_each(|site| trial.check(site))
}
