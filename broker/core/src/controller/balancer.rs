//! The balancer's decisions on the active controller. Pure.
//!
//! A round builds the planner's input (`model`) from the metadata, the brokers' reports (`loads`) and their recent changes
//! (`brokers`, `offline_logs`). It plans without the command lock, so `decision` starts only the moves whose premises still hold.
//!
//! - A move is an ordinary reassignment that replaces one replica. The old one is removed when the new one has joined the ISR.
//! - A partition moves only while it has a leader with an intact log. Without a full ISR, only a lost replica is replaced.
//! - A replica is lost when its broker has been down, or its log offline, for the timeout. The outages of a broker add up
//!   until it is stable. The replica is rebuilt if its leader and the target are stable, whatever the state of other brokers.
//!   All other moves wait until every broker is stable or lost.
//! - The balancer cancels only its own moves, when their targets are lost, cordoned or full, or the lost replica is in the ISR again.

mod brokers;
mod decision;
pub mod loads;
mod model;
mod offline_logs;
mod settings;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_balancer::plan::{self, Goals, Mobility, Plan, Reason};
use jackdaw_balancer::status::{LISTED_MOVES, MoveStatus, Status};

use super::disks::Offline;
use super::log_election::PartitionId;
use crate::config::balancer::Mode;
use crate::metadata::balancer::{StartedMove, state};
use crate::metadata::image::Image;
use brokers::Brokers;
pub use decision::{Change, Decision};
use loads::Loads;
use model::Model;
use offline_logs::OfflineLogs;
pub use settings::Settings;

/// A partition whose move a user has cancelled or replaced stays where it is for this long, unless it loses a replica.
const OVERRULED_PAUSE: Duration = Duration::from_secs(3600);
/// A move that takes longer is reported.
const SLOW_MOVE: Duration = Duration::from_secs(3600);
/// After a move, its brokers' reports may not show it for this long, because files are deleted with a delay.
pub const DISK_DELAY: Duration = Duration::from_secs(120);

/// What a controller remembers between rounds. All times are monotonic.
#[derive(Default)]
pub struct Balancer {
    brokers: Brokers,
    offline_logs: OfflineLogs,
    /// The brokers with a degraded log directory.
    degraded: BTreeSet<i32>,
    /// With the time at which each is forgotten.
    overruled: BTreeMap<PartitionId, Duration>,
    completed: BTreeMap<PartitionId, (StartedMove, Duration)>,
    /// When each move in progress counts as slow.
    slow_at: BTreeMap<PartitionId, Duration>,
    /// A user may be between two batches of reassignments until then.
    user_active_until: Duration,
    has_user_moves: bool,
    /// When the passing of time alone changes the result of the last round.
    outdated_at: Option<Duration>,
}

impl Balancer {
    /// Notes changes of the brokers. Every controller calls it, so that the next active one knows how long a broker has been down.
    pub fn observe(&mut self, image: &Image, now: Duration) {
        self.brokers.observe(image, now);
    }

    /// Notes the brokers that were replaced as leaders because their followers could not reach them. They are not stable.
    pub fn observe_unreachable(&mut self, brokers: &BTreeSet<i32>, now: Duration) {
        brokers.iter().for_each(|id| self.brokers.unsettle(*id, now));
    }

    /// Notes the brokers with a degraded log directory. They get neither replicas nor leaders, but can be drained.
    pub fn observe_degraded(&mut self, brokers: BTreeSet<i32>, now: Duration) {
        if self.degraded != brokers {
            (self.degraded, self.outdated_at) = (brokers, Some(now));
        }
    }

    /// Notes the offline logs in the brokers' heartbeats, which only the active controller receives.
    pub fn observe_offline_logs(&mut self, image: &Image, offline: &Offline, now: Duration) {
        if self.offline_logs.observe(image, offline, now) {
            self.outdated_at = Some(now);
        }
    }

    /// Whether a round could decide otherwise than the last one, with the same metadata, loads and settings.
    pub fn is_outdated(&self, now: Duration) -> bool {
        self.outdated_at.is_some_and(|at| at <= now)
    }

    /// Plans the next moves.
    pub fn round(&mut self, image: &Image, loads: &Loads, settings: &Settings, now: Duration) -> (Decision, Status) {
        self.brokers.stabilization = settings.stabilization;
        self.observe(image, now);
        self.note_ended_moves(image, settings, now);
        let lost_logs = self.offline_logs.lost(image, settings, now);
        let mut model = Model::new(image, loads, settings, lost_logs, |id| self.brokers.is_lost(id, settings, now));
        if std::mem::replace(&mut self.has_user_moves, model.has_user_moves) || model.has_user_moves {
            self.user_active_until = now + settings.stabilization;
        }
        let yields = model.has_user_moves || now < self.user_active_until;
        let (obstacle, unstable) = (obstacle(&model), self.brokers.unstable(image, loads, settings, now));
        let is_partial = yields || !unstable.is_empty();
        let mut plan = None;
        if obstacle.is_none() && settings.mode != Mode::Off && (unstable.is_empty() || model.lost_replicas() > 0) {
            self.completed.values().for_each(|(it, _)| model.expect_copy(it.partition, &[it.from], &[it.to]));
            let balanced = match settings.mode {
                _ if is_partial => BTreeSet::new(),
                Mode::Heal => state(image).new_brokers.clone(),
                _ => image.brokers.keys().copied().collect(),
            };
            plan = Some(self.plan(&model, &balanced, &unstable, yields));
        }
        let deadlines = self.overruled.values().chain(self.completed.values().map(|(_, at)| at)).copied();
        let deadlines = deadlines
            .chain(self.brokers.deadlines(settings))
            .chain(self.offline_logs.deadlines(settings))
            .chain([self.user_active_until])
            .chain(self.slow_at.values().copied());
        self.outdated_at = deadlines.filter(|at| *at > now).min();

        // A broker that is down explains more than one that has just started.
        let cause = unstable.iter().min_by_key(|(id, _)| image.is_active(**id));
        let waiting = obstacle
            .map(str::to_owned)
            .or_else(|| cause.map(|(id, cause)| format!("broker {id} {cause}")))
            .or_else(|| yields.then(|| "a user is reassigning partitions".to_owned()));
        let mut status = model.status(waiting.filter(|_| settings.mode != Mode::Off));
        let slow: Vec<_> = self.slow_at.iter().filter(|(_, at)| **at <= now).map(|(id, _)| *id).collect();
        status.warnings = warnings::of_cluster(&model, &slow);
        if let Some(plan) = &plan {
            status.planned = plan.moves.iter().take(LISTED_MOVES).map(describe).collect();
            status.planned_bytes = plan.moves.iter().filter_map(|it| it.bytes).sum();
            status.planned_count = plan.moves.len();
            if settings.may_move() {
                status.blocked_replicas = plan.blocked.len();
                status.warnings.extend(warnings::blocked(&plan.blocked));
            }
        }
        (Decision::new(&model, plan, is_partial), status)
    }

    /// With `unstable` brokers, it only replaces lost replicas. If it `yields` to a user, it only does that and relieves disks.
    fn plan(&self, model: &Model<'_>, balanced: &BTreeSet<i32>, unstable: &BTreeMap<i32, &str>, yields: bool) -> Plan {
        let Settings { tolerance, disk_threshold, .. } = *model.settings;
        let goals = Goals { tolerance, disk_threshold, balanced, correction: state(model.image).correction.as_ref() };
        let mut nodes: Vec<_> = model.nodes.values().cloned().collect();
        for node in &mut nodes {
            node.open &= !unstable.contains_key(&node.id) && !self.degraded.contains(&node.id);
            node.evacuation = node.evacuation.filter(|reason| reason.is_rebuild() || unstable.is_empty());
        }
        let limit = |id, leader| {
            if unstable.contains_key(&leader) {
                Mobility::Fixed
            } else if !unstable.is_empty() || self.overruled.contains_key(&id) {
                Mobility::LostReplica
            } else {
                Mobility::Free
            }
        };
        let mut plan = plan::next(&nodes, &model.parts(limit), &goals);
        let postponed =
            plan.moves.extract_if(.., |it| yields && !it.reason.is_rebuild() && it.reason != Reason::DiskSpace);
        let is_drained = |it: &plan::Move| it.from.iter().any(|id| !it.to.contains(id) && model.shedding.contains(id));
        let blocked = postponed.filter(|it| it.reason == Reason::CordonedBroker && !is_drained(it));
        plan.blocked.extend(blocked.map(|it| (it.topic, it.index)));
        plan
    }

    fn note_ended_moves(&mut self, image: &Image, settings: &Settings, now: Duration) {
        self.overruled.retain(|_, until| *until > now && settings.may_move());
        let running = state(image).moves.iter().filter(|it| it.is_in_progress(image)).map(|it| it.partition);
        self.slow_at = running.map(|id| (id, self.slow_at.get(&id).copied().unwrap_or(now + SLOW_MOVE))).collect();
        self.completed.retain(|_, (_, until)| *until > now);
        for ended in state(image).moves.iter().filter(|it| !it.is_in_progress(image)) {
            let Some(partition) = ended.partition_in(image) else { continue };
            if partition.replicas.contains(&ended.to) && !partition.replicas.contains(&ended.from) {
                self.completed.insert(ended.partition, (*ended, now + DISK_DELAY + settings.report_interval));
            } else if settings.may_move() {
                self.overruled.insert(ended.partition, now + OVERRULED_PAUSE);
                self.user_active_until = now + settings.stabilization;
            }
        }
    }
}

/// Why no move may start.
fn obstacle(model: &Model<'_>) -> Option<&'static str> {
    if model.nodes.len() < 2 {
        return Some("the cluster has only one broker");
    }
    model.settings.is_restored.then_some("the cluster was restored; run `jackdaw cluster confirm-restore`")
}

fn describe(it: &plan::Move) -> MoveStatus {
    let (topic, reason) = (it.topic.to_string(), it.reason.describe().to_owned());
    MoveStatus { topic, partition: it.index, from: it.from.clone(), to: it.to.clone(), bytes: it.bytes, reason }
}
