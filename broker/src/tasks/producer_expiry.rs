//! Every `producer.id.expiration.check.interval.ms`, expires the producers that have been idle for
//! `producer.id.expiration.ms`. Each idempotent producer has its own id, and most are short-lived.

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
    each_log(broker, |log, now_ms| {
        if let Err(error) = log.expire_producers_at_start(now_ms) {
            tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot expire the partition's producer ids; retrying later");
        }
    })
    .await;
    loop {
        // Also after a start: a producer that sends its requests in flight again is known by then.
        tokio::time::sleep(Duration::from_millis(broker.config().producer_id_expiration_check_interval_ms.max(1)))
            .await;
        each_log(broker, Log::expire_producers).await;
    }
}

async fn each_log(broker: &Arc<Broker>, look: fn(&Log, i64)) {
    let on_thread = broker.clone();
    let round = move || {
        let now_ms = on_thread.clock.now_ms();
        for flusher in on_thread.flushers().iter().filter(|flusher| !flusher.is_hung()) {
            flusher.dir().logs().iter().for_each(|log| look(log, now_ms));
        }
    };
    disk_round::run(broker.flushers(), round).await;
}
