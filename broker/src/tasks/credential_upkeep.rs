//! Credential maintenance on the active controller: writes the bootstrap SCRAM users to the metadata, and removes
//! expired delegation tokens.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::metadata::access::Access;
use jackdaw_broker_core::metadata::record::Record;

use crate::authentication::{scram_users, tokens};
use crate::broker::Broker;

/// The pause after a change that failed.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs until the task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let every = Duration::from_millis(broker.config().sasl.delegation_tokens.check_interval_ms);
    let mut leadership = broker.cluster.leadership();
    loop {
        let pause = if keep_up(&broker) { every } else { PAUSE };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            changed = leadership.changed() => if changed.is_err() { return },
        }
    }
}

/// Whether nothing is left to do for now.
fn keep_up(broker: &Broker) -> bool {
    let due = |access: &Access| -> Vec<Record> {
        let mut records = scram_users::first(access, broker.authentication.first_users());
        records.extend(tokens::sweep(access, broker.clock.now_ms()));
        records
    };
    if !broker.channel.is_active() || due(&broker.topics.image().access).is_empty() {
        return true;
    }
    let changed = broker.blocking(|| broker.topics.change(|catalog| (due(&catalog.image().access), ())));
    if let Err(error) = &changed {
        tracing::debug!(%error, "cannot update SCRAM users or delegation tokens yet");
    }
    changed.is_ok()
}

#[cfg(test)]
mod tests;
