//! Parses the stored schemas when `jackdaw doctor` requests it. A request does a slice of that work, and the results are kept.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::config::schemas::TOPIC;
use jackdaw_schemas::registry::audit::Report;

use super::state::BRIEF_TIMEOUT;
use crate::broker::Broker;
use crate::spawn;

const SLICE: Duration = Duration::from_millis(500);

/// `None` if this node keeps no copy of the registry.
pub(crate) async fn report(broker: Arc<Broker>, with_examples: bool) -> Option<Report> {
    let has_copy = broker.schemas.rounds_started.load(Ordering::SeqCst) > 0 && broker.topics.topic(TOPIC).is_some();
    if has_copy { Some(run_slice(broker, with_examples).await) } else { None }
}

async fn run_slice(broker: Arc<Broker>, with_examples: bool) -> Report {
    let snapshot = broker.schemas.current_if_available(BRIEF_TIMEOUT).await?;
    let turn = broker.schemas.auditing.clone().lock_owned().await;
    let work = spawn::blocking(move || {
        let (_turn, deadline) = (turn, broker.clock.monotonic() + SLICE);
        snapshot.registry.audit(&mut || broker.clock.monotonic() < deadline)
    });
    let mut audit = work.await.map_err(|error| error.to_string())?;
    if !with_examples {
        audit.examples.clear();
    }
    Ok(audit)
}
