//! Draws a sequence from a seed: procedures of the manual, with other work and mistakes between their steps.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::step::{Action, Modifier, Step};

/// A seed that is a multiple of this makes no mistake.
const STRICT_EVERY: u64 = 10;

/// docs/migrate.md
const MIGRATION: &str =
    "mirror copy-acls produce await-mirror verify consume produce promote produce consume delete-mirror";
/// docs/disaster-recovery.md
const FAILBACK: &str = "mirror copy-acls await-mirror verify produce consume outage failover produce consume heal produce \
    failback rewind await-mirror promote produce consume delete-mirror delete-mirror+standby failback";
/// The planned switch of docs/disaster-recovery.md
const DRILL: &str = "mirror await-mirror promote produce consume produce failback rewind await-mirror promote";
/// docs/restore.md
const RESTORE: &str = "tier-on produce consume await-upload produce restore produce consume confirm-restore";
/// The same for a compacted topic.
const BACKUP: &str = "remote-backup-on compact transact+compacted await-backup transact+compacted restore \
    transact+compacted consume confirm-restore";
/// Both, with diskless topics.
const FULL_RESTORE: &str = "tier-on remote-backup-on diskless-on+busy compact transact store-outage consume \
    diskless-off+busy diskless-on+busy await-upload await-backup restore-drill produce restore produce consume confirm-restore";
/// docs/diskless.md
const DISKLESS: &str = "diskless-on produce transact consume diskless-off produce diskless-on transact+compacted";
/// docs/tiered-storage.md
const TIERING: &str = "tier-on produce await-upload produce await-upload tier-off produce";
/// docs/topics.md
const UNDO: &str = "undelete produce transact consume produce undelete transact+compacted consume";
/// docs/cluster.md
const GROWTH: &str = "add-broker reassign elect produce replace-node produce remove-broker";
const RECOVERY: &str = "recover follow-advice produce consume confirm-restore";
/// The export and the import of docs/migrate.md
const EXPORT: &str = "produce export-import produce consume";

// What can happen between two steps. Steps that are joined by a comma stay together.
const ANYWHERE: &str = "produce consume transact wait restart stop-node heal trim expire reassign elect add-broker \
    replace-node follow-advice produce-unsynced,consume+share,power-loss recreate-topic undelete";
const WITH_MIRRORS: &str = "pause produce+standby consume+standby restart+standby restart+standby produce,trim trim \
    expire+standby auto-create+standby,create-topic reset-group reset-group isolate,produce \
    compact,transact+compacted,wait rewind,follow-advice produce-unsynced,consume+share,power-loss \
    produce-unsynced,consume+share+standby,power-loss,produce,follow-advice produce+standby,trim+standby";
const WITH_STORE: &str = "wrong-prefix deny-list recreate-cluster recreate-cluster,follow-advice \
    add-broker,reassign reassign replace-node wait backup,produce,start-backup backup,start-backup recover \
    produce,await-upload await-upload,restore-drill restore-drill undo-restore";
const WITH_REPLICAS: &str = "add-broker,reassign add-broker,reassign replace-node reassign elect-each stop-node";
const WITH_BACKUPS: &str = "store-outage store-outage remote-backup-off remote-backup-off,transact+compacted,wait,remote-backup-on \
    transact+compacted,wait diskless-on tier-on tier-on,await-upload,tier-off replace-node stop-node trim restore-drill undo-restore";
const WITH_DISKLESS: &str = "store-outage store-outage wrong-prefix deny-list remote-backup-on tier-on elect-each \
    add-broker,reassign replace-node stop-node isolate,produce mirror,await-mirror,promote";
const WITH_DELETIONS: &str = "tier-on,produce,await-upload remote-backup-on,await-backup diskless-on trim reassign \
    add-broker,reassign replace-node recreate-topic,produce compact,transact+compacted,wait";
/// What a recreated cluster needs before the checker can demand records from its bucket.
const REFILL: &str = "tier-on produce await-upload";
/// Clients that were not moved with the others.
const FORGOTTEN_CLIENTS: &str = "produce+standby consume+standby";

const PROCEDURES: [(&str, &str, u32); 13] = [
    (MIGRATION, WITH_MIRRORS, 4),
    (FAILBACK, WITH_MIRRORS, 3),
    (DRILL, WITH_MIRRORS, 3),
    (RESTORE, WITH_STORE, 5),
    (BACKUP, WITH_BACKUPS, 3),
    (FULL_RESTORE, WITH_STORE, 2),
    (DISKLESS, WITH_DISKLESS, 3),
    (TIERING, WITH_STORE, 3),
    (TIERING, WITH_REPLICAS, 2),
    (UNDO, WITH_DELETIONS, 3),
    (GROWTH, ANYWHERE, 1),
    (RECOVERY, ANYWHERE, 1),
    (EXPORT, ANYWHERE, 1),
];

pub(super) fn draw(seed: u64) -> Vec<Step> {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut plan = steps("produce transact+compacted consume produce");
    if seed.is_multiple_of(STRICT_EVERY) {
        plan.extend(steps([MIGRATION, FAILBACK, FULL_RESTORE][(seed / STRICT_EVERY % 3) as usize]));
        return [vec![Action::Strict.into()], setup(&plan, random), plan].concat();
    }
    for _ in 0..if random.random_bool(0.2) { 2 } else { 1 } {
        let (procedure, related, _) = PROCEDURES.choose_weighted(random, |it| it.2).expect("the weights are positive");
        // A few kinds of events that recur interact more often than many kinds that occur once.
        let events = [*related, *related, *related, ANYWHERE].map(|pool| one_of(pool, random));
        for step in steps(procedure) {
            plan.extend(disturb(step, &events, random).into_iter().map(|step| vary(step, random)));
        }
    }
    [setup(&plan, random), plan].concat()
}

/// Surrounds a step of a procedure with events, or skips it.
fn disturb(step: Step, events: &[&str], random: &mut StdRng) -> Vec<Step> {
    use Action as A;
    let moves_clients = matches!(step.action, A::Promote | A::Failover);
    // Events matter most before a command that changes where the records are.
    let is_decisive = moves_clients
        || matches!(step.action, A::Failback | A::Restore | A::TierOn | A::TierOff | A::DisklessOff | A::Undelete);
    let count = if is_decisive { random.random_range(0..=3) } else { usize::from(random.random_bool(0.2)) };
    let chosen: Vec<&str> = events.sample(random, count).copied().collect();
    let mut result: Vec<Step> = chosen.into_iter().flat_map(|event| in_context(steps(event), random)).collect();
    if !random.random_bool(0.05) {
        result.push(step);
    }
    if moves_clients && random.random_bool(0.6) {
        result.extend(steps(FORGOTTEN_CLIENTS));
    }
    result
}

/// Adds to an event what independent draws would rarely put next to it: a fault of the store while a cluster starts, and a
/// restart of the cluster that the event has changed.
fn in_context(mut event: Vec<Step>, random: &mut StdRng) -> Vec<Step> {
    use Action as A;
    let has = |actions: &[Action]| event.iter().any(|step| actions.contains(&step.action));
    let (recreates, starts_cluster) = (has(&[A::RecreateCluster]), has(&[A::RecreateCluster, A::StartBackup]));
    // Deleted records take along state that only memory still has.
    let restart_probability = if has(&[A::Trim, A::Expire, A::Compact]) { 0.5 } else { 0.05 };
    let is_standby = event.last().is_some_and(|step| step.has(Modifier::Standby));
    if starts_cluster && random.random_bool(0.3) {
        event.insert(0, A::DenyList.into());
    }
    if recreates {
        event.extend(steps(REFILL));
    }
    if random.random_bool(restart_probability) {
        event.extend(steps(if is_standby { "restart+standby" } else { "restart" }));
    }
    event
}

/// Prefers a first cluster to which the steps apply.
fn setup(plan: &[Step], random: &mut StdRng) -> Vec<Step> {
    let several_nodes = plan.iter().find_map(|step| match step.action {
        Action::Isolate | Action::WrongPrefix | Action::ReplaceNode | Action::StopNode => Some(0.9),
        Action::Undelete if step.has(Modifier::BrokerDown) => Some(0.9),
        // A single replica uploads nothing.
        Action::DisklessOn => Some(1.0),
        Action::PowerLoss | Action::Backup | Action::ExportImport => Some(0.1),
        _ => None,
    });
    let choices = [
        ("pair pair dedicated triple", several_nodes.unwrap_or(0.35)),
        ("pair+standby dedicated+standby dedicated+standby triple+standby", 0.35),
        ("unlimited-retention", 0.5),
        ("short-retention", 0.4),
        ("authorizer", 0.25),
        ("skip-tiered", 0.5),
    ];
    let chosen = choices.map(|(pool, probability)| random.random_bool(probability).then(|| one_of(pool, random)));
    chosen.into_iter().flatten().flat_map(steps).collect()
}

/// Adds some of the modifiers that apply to a step.
fn vary(mut step: Step, random: &mut StdRng) -> Step {
    use {Action as A, Modifier as M};
    let variants: &[(Modifier, f64)] = match step.action {
        A::Mirror | A::Failback => &[(M::Throttled, 0.3), (M::OneAddress, 0.3), (M::NoGroups, 0.25)],
        A::Restore => &[
            (M::DefaultSettings, 0.4),
            (M::MissingObject, 0.2),
            (M::Earlier, 0.15),
            (M::OldRunning, 0.2),
            (M::SecondAttempt, 0.3),
        ],
        A::RecreateCluster | A::Backup => &[(M::OldRunning, 0.5)],
        A::TierOn => &[(M::KeepTail, 0.6), (M::Busy, 0.2)],
        A::DisklessOn | A::DisklessOff | A::RemoteBackupOn | A::RemoteBackupOff => &[(M::Busy, 0.7)],
        A::Undelete => &[
            (M::Compacted, 0.25),
            (M::BrokerDown, 0.4),
            (M::First, 0.3),
            (M::Restarted, 0.2),
            (M::Killed, 0.25),
            (M::NameReused, 0.4),
            (M::Repeated, 0.12),
            (M::Interrupted, 0.12),
        ],
        A::Trim => &[(M::KeepTail, 0.5), (M::Standby, 0.25)],
        A::Reassign => &[(M::First, 0.5), (M::OneReplica, 0.3), (M::Busy, 0.3)],
        A::WrongPrefix | A::Isolate => &[(M::First, 0.4)],
        A::StopNode | A::ReplaceNode => &[(M::First, 0.4), (M::Standby, 0.3)],
        A::ResetGroup => &[(M::Standby, 0.5)],
        A::Promote | A::Failover | A::Rewind | A::Elect | A::RemoveBroker => &[(M::Busy, 0.2)],
        _ => &[],
    };
    let is_command = matches!(step.action, A::Mirror | A::Failback | A::Promote | A::Failover | A::Rewind)
        || matches!(
            step.action,
            A::Restore | A::Recover | A::ExportImport | A::TierOff | A::Reassign | A::RemoveBroker
        );
    let slips = [(M::Repeated, 0.12), (M::Interrupted, 0.12)].into_iter().filter(|_| is_command);
    let chosen = variants.iter().copied().chain(slips).filter(|(_, probability)| random.random_bool(*probability));
    step.modifiers.extend(chosen.map(|(modifier, _)| modifier));
    step
}

fn one_of(pool: &'static str, random: &mut StdRng) -> &'static str {
    pool.split(' ').collect::<Vec<_>>().choose(random).copied().unwrap_or_default()
}

/// Parses steps that are constants of this program.
pub(super) fn steps(text: &str) -> Vec<Step> {
    text.split([' ', ',']).map(|step| step.parse().expect("the tests parse every constant")).collect()
}

#[cfg(test)]
mod tests;
