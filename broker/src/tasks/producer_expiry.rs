//! Every `producer.id.expiration.check.interval.ms`, expires the producers that have been idle for
//! `producer.id.expiration.ms`. Each idempotent producer has its own id, and most are short-lived.
//!
//! A replica that forgets an active producer would write its retries twice as the leader. So a clock that jumps ahead counts only
//! after a whole interval, by which the retries from before the jump have ended.

mod eviction;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_storage::Log;

use super::disk_round;
use crate::broker::Broker;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    tokio::join!(expire(&broker), eviction::run(&broker));
}

async fn expire(broker: &Arc<Broker>) {
    let (image, now_ms) = (broker.topics.image(), broker.clock.now_ms());
    each_log(broker, move |log| {
        // A replicated log waits for the first interval, because the clock may have jumped during the restart.
        let partition = image.topic(log.topic()).and_then(|it| it.partitions.get(usize::try_from(log.partition()).ok()?));
        if partition.is_none_or(|partition| partition.replicas.len() == 1)
            && let Err(error) = log.expire_producers_at_start(now_ms)
        {
            tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot expire the partition's producer ids; retrying later");
        }
    })
    .await;
    loop {
        // Also after a start: a producer that sends its requests in flight again is known by then.
        let interval_ms = broker.config().producer_id_expiration_check_interval_ms.max(1);
        let expected_ms = broker.clock.now_ms().saturating_add_unsigned(interval_ms);
        tokio::time::sleep(Duration::from_millis(interval_ms)).await;
        let now_ms = broker.clock.now_ms().min(expected_ms);
        each_log(broker, move |log| log.expire_producers(now_ms)).await;
    }
}

async fn each_log(broker: &Arc<Broker>, expire: impl Fn(&Log) + Send + 'static) {
    let on_thread = broker.clone();
    let round = move || {
        for handle in on_thread.dir_handles().iter().filter(|handle| !handle.health.is_hung()) {
            handle.dir().logs().iter().for_each(|log| expire(log));
        }
    };
    disk_round::run(broker.dir_handles(), round).await;
}
