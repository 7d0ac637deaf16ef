//! Runs the balancer's rounds on the active controller. A round runs only if its inputs have changed.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_balancer::THROTTLE;
use jackdaw_balancer::status::Status;
use jackdaw_broker_core::config::balancer::Mode;
use jackdaw_broker_core::controller::balancer::{Balancer, Change, Settings};
use jackdaw_broker_core::controller::reassign::in_progress;
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::record::Record;
use parking_lot::Mutex;

use crate::broker::Broker;
use crate::control_plane::handover;
use crate::control_plane::health;
use crate::spawn;
use crate::topics::ChangeError;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a round for each partition, with moves in progress and without. A round takes about 2 µs for each.
const BUSY_PAUSE: Duration = Duration::from_micros(20);
const IDLE_PAUSE: Duration = Duration::from_micros(400);
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// The throttle of an interrupted command is deleted after this time without reassignments.
const THROTTLE_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Rounds {
    balancer: Balancer,
    /// The settings, the version of the metadata and the revision of the loads in the last round.
    inputs: Option<(Settings, u64, u64)>,
    paused_until: Duration,
    /// When the throttle is deleted, if it is set and nothing moves.
    throttle_expiry: Option<Duration>,
}

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let rounds = Arc::new(Mutex::new(Rounds::default()));
    loop {
        broker.pause(CHECK_INTERVAL).await;
        if rounds.lock().is_due(&broker) {
            let (rounds, broker) = (rounds.clone(), broker.clone());
            // The panic hook reports a panic.
            if let Ok(Err(error)) = spawn::blocking(move || rounds.lock().round(&broker)).await
                && !matches!(error, ChangeError::NotController { .. })
            {
                tracing::warn!(%error, "cannot commit the balancer's moves; retrying");
            }
        }
    }
}

/// The status of the last round with the current settings; none unless this node is the active controller.
pub(crate) fn status(broker: &Broker) -> Option<Status> {
    let settings = settings(broker, &broker.topics.image());
    let last = broker.members.balancer_status.lock().clone();
    let waiting = Some("the active controller has not planned yet".to_owned());
    let status = last.map_or_else(|| Status { waiting, ..Status::default() }, Arc::unwrap_or_clone);
    let status = Status { mode: settings.mode.name().to_owned(), paused: settings.is_paused, ..status };
    broker.cluster.is_active_controller().then_some(status)
}

pub(super) fn settings(broker: &Broker, image: &Image) -> Settings {
    Settings::of(&broker.config(), image, broker.clock.now_ms())
}

impl Rounds {
    fn is_due(&mut self, broker: &Broker) -> bool {
        let (image, now) = (broker.topics.image(), broker.clock.monotonic());
        self.balancer.observe(&image, now);
        self.balancer.observe_unreachable(&health::controller::recently_unreachable(broker, &image), now);
        self.balancer.observe_degraded(broker.members.delays.lock().degraded(&image), now);
        self.balancer.observe_offline_logs(&image, &broker.members.offline(), now);
        if !broker.cluster.is_active_controller() {
            (self.inputs, self.throttle_expiry, *broker.members.balancer_status.lock()) = (None, None, None);
            return false;
        }
        let Some((earlier, version, revision)) = self.inputs else { return true };
        let has_changed = image.version > version
            || broker.members.loads.try_lock().is_some_and(|it| it.revision() != revision)
            || self.balancer.is_outdated(now)
            || self.throttle_expiry.is_some_and(|at| at <= now);
        settings(broker, &image) != earlier || (has_changed && now >= self.paused_until)
    }

    fn round(&mut self, broker: &Broker) -> Result<(), ChangeError> {
        self.inputs = None;
        let (image, now) = (broker.topics.store().active_catalog()?.image().clone(), broker.clock.monotonic());
        if image.cluster_configs != broker.topics.image().cluster_configs {
            return Ok(()); // the settings in effect may lack a pause that is committed
        }
        let (settings, term) = (settings(broker, &image), broker.cluster.leadership().borrow().term);
        let mut shared = broker.members.loads.lock();
        shared.enter_term(term, now);
        if settings.mode == Mode::Off {
            shared.forget();
        }
        let loads = shared.clone();
        drop(shared);
        let (decision, status) = self.balancer.round(&image, &loads, &settings, now);
        let planned = decision.change(&image);
        let has_change = planned.is_some();
        let pause = if has_change || status.moving_count > 0 { BUSY_PAUSE } else { IDLE_PAUSE };
        self.paused_until = now + MAX_PAUSE.min(pause * image.partition_count() as u32);
        let is_throttle_unused = image.cluster_configs.contains_key(THROTTLE) && status.moving_count == 0;
        publish(broker, status);
        if let Some(planned) = planned {
            let prepared = handover::prepare_for(broker, handover::PATIENCE, &image, &planned.records);
            if planned.records.iter().any(|record| prepared.is_catching_up(&image, record)) {
                return Ok(()); // the next round plans again
            }
        }
        if has_change && let Some(change) = broker.topics.store().change_balancer(&decision)? {
            log(&change, &image);
            if change.records.is_empty() {
                return Ok(()); // the status is outdated, although the version is the same
            }
        }
        self.throttle_expiry = is_throttle_unused.then(|| self.throttle_expiry.unwrap_or(now + THROTTLE_TIMEOUT));
        if self.throttle_expiry.take_if(|at| *at <= now).is_some() {
            broker.topics.change(|catalog| (Vec::from_iter(delete_throttle(catalog.image())), ()))?;
        }
        self.inputs = Some((settings, image.version, loads.revision()));
        Ok(())
    }
}

fn publish(broker: &Broker, status: Status) {
    let status = Arc::new(status);
    let before = broker.members.balancer_status.lock().replace(status.clone());
    if status.blocked_replicas > 0 && before.is_none_or(|it| it.blocked_replicas == 0) {
        tracing::info!(
            replicas = status.blocked_replicas,
            waiting = status.waiting,
            "the balancer cannot move some replicas of failed disks or of lost or cordoned brokers yet; see `jackdaw cluster balancer status`"
        );
    }
}

fn log(change: &Change, image: &Image) {
    for it in &change.started {
        let (topic, reason) = (&*it.topic, it.reason.describe());
        tracing::info!(topic, partition = it.index, from = ?it.from, to = ?it.to, reason, "the balancer reassigns a partition");
    }
    for it in &change.cancelled {
        tracing::info!(
            topic = image.topic_by_id(it.partition.0).map(|topic| &*topic.name),
            partition = it.partition.1,
            broker = it.to,
            "the balancer cancelled a reassignment: its target is lost, cordoned or full, or the lost replica has returned"
        );
    }
}

fn delete_throttle(image: &Image) -> Option<Record> {
    let mut configs = Configs::clone(&image.cluster_configs);
    configs.remove(THROTTLE).filter(|_| image.topics().all(|topic| in_progress(topic).next().is_none()))?;
    Some(Record::BrokerConfigsChanged { broker: None, configs })
}
