//! The balancer's decisions on the active controller. Pure, and internal to Jackdaw.
//!
//! A round builds the planner's input (`model`) from the metadata, the brokers' reports (`loads`) and their recent changes
//! (`brokers`). It plans without the command lock, so `decision` starts only the moves whose premises still hold.
//!
//! - A move is an ordinary reassignment that replaces one replica. The old one is removed when the new one has joined the ISR.
//! - A partition moves only while it has a leader with an intact log. Without a full ISR, only a lost replica is replaced.
//! - Nothing starts while a broker has recently changed, while one is down but not lost yet, or while several or a rack are down.
//! - The balancer cancels only its own moves, when their targets are lost, cordoned or full, or the lost replica is in the ISR again.

mod brokers;
mod decision;
pub mod loads;
mod model;
mod settings;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_balancer::plan::{self, Goals, Plan, Reason};
use jackdaw_balancer::status::{LISTED_MOVES, MoveStatus, Status};

use super::log_election::PartitionId;
use crate::metadata::balancer::{StartedMove, state};
use crate::metadata::image::Image;
use brokers::Brokers;
pub use decision::{Change, Decision};
use loads::Loads;
use model::Model;
pub use settings::{Mode, Settings};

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

    /// Whether a round could decide otherwise than the last one, with the same metadata, loads and settings.
    pub fn is_outdated(&self, now: Duration) -> bool {
        self.outdated_at.is_some_and(|at| at <= now)
    }

    /// Plans the next moves.
    pub fn round(&mut self, image: &Image, loads: &Loads, settings: &Settings, now: Duration) -> (Decision, Status) {
        self.observe(image, now);
        self.note_ended_moves(image, settings, now);
        let mut model = Model::new(image, loads, settings, |id| self.brokers.is_lost(id, settings, now));
        if std::mem::replace(&mut self.has_user_moves, model.has_user_moves) || model.has_user_moves {
            self.user_active_until = now + settings.stabilization;
        }
        let yields = model.has_user_moves || now < self.user_active_until;
        let waiting = self.obstacle(&model, now);
        let mut plan = None;
        if waiting.is_none() && settings.mode != Mode::Off {
            self.completed.values().for_each(|(it, _)| model.expect_copy(it.partition, &[it.from], &[it.to]));
            let balanced = match settings.mode {
                _ if yields => BTreeSet::new(),
                Mode::Heal => state(image).new_brokers.clone(),
                _ => image.brokers.keys().copied().collect(),
            };
            plan = Some(self.plan(&model, &balanced, yields));
        }
        let deadlines = self.overruled.values().chain(self.completed.values().map(|(_, at)| at)).copied();
        let deadlines = deadlines
            .chain(self.brokers.deadlines(settings))
            .chain([self.user_active_until])
            .chain(self.slow_at.values().copied());
        self.outdated_at = deadlines.filter(|at| *at > now).min();

        let waiting = waiting.or_else(|| yields.then(|| "a user is reassigning partitions".to_owned()));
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
        (Decision::new(&model, plan, yields), status)
    }

    /// If it `yields` to a user, it only replaces lost replicas and relieves disks.
    fn plan(&self, model: &Model<'_>, balanced: &BTreeSet<i32>, yields: bool) -> Plan {
        let Settings { tolerance, disk_threshold, .. } = *model.settings;
        let goals = Goals { tolerance, disk_threshold, balanced, correction: state(model.image).correction.as_ref() };
        let nodes: Vec<_> = model.nodes.values().cloned().collect();
        let mut plan = plan::next(&nodes, &model.parts(|id| self.overruled.contains_key(&id)), &goals);
        let postponed =
            plan.moves.extract_if(.., |it| yields && !matches!(it.reason, Reason::LostBroker | Reason::DiskSpace));
        let is_drained = |it: &plan::Move| it.from.iter().any(|id| !it.to.contains(id) && model.shedding.contains(id));
        let blocked = postponed.filter(|it| it.reason == Reason::CordonedBroker && !is_drained(it));
        plan.blocked.extend(blocked.map(|it| (it.topic, it.index)));
        plan
    }

    /// Why no move may start.
    fn obstacle(&self, model: &Model<'_>, now: Duration) -> Option<String> {
        let Model { image, loads, settings, .. } = *model;
        if model.nodes.len() < 2 {
            return Some("the cluster has only one broker".to_owned());
        }
        if settings.is_restored {
            return Some("the cluster was restored; run `jackdaw cluster confirm-restore`".to_owned());
        }
        self.brokers.obstacle(image, &model.hosting, settings, now).or_else(|| {
            let silent = image.brokers.keys().find(|id| image.is_active(**id) && loads.disks(image, **id).is_none())?;
            Some(format!("broker {silent} has not reported its load yet, or runs an earlier release"))
        })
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

fn describe(it: &plan::Move) -> MoveStatus {
    let (topic, reason) = (it.topic.to_string(), it.reason.describe().to_owned());
    MoveStatus { topic, partition: it.index, from: it.from.clone(), to: it.to.clone(), bytes: it.bytes, reason }
}
