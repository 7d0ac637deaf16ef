//! What applications do: transactions, and consuming in groups.

use jackdaw_client::{Client, topic_name};
use jackdaw_protocol::messages::MetadataRequest;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::records::{BatchBuilder, Codec};

use crate::run::operator::clients::{self, LATE, ORDERS, STATE, Write};
use crate::run::operator::groups::{self, CLASSIC, CONSUMER, SHARE, STREAMS};
use crate::run::operator::ledger::{Records, Site};
use crate::run::operator::shell::{BRIEFLY, Outcome, PATIENCE, sleep_ms, until};
use crate::run::operator::step::{Modifier, Step};
use crate::run::operator::trial::{Trial, within};
use crate::run::workloads::client::late;
use crate::run::workloads::transactional_producer::{Ended, Transactor};

const TRANSACTIONAL_ID: &str = "application";
/// Large enough that a throttled mirror stops in the middle of a transaction.
const LARGE_VALUE_BYTES: usize = 60_000;

pub(super) fn transact(trial: &mut Trial, step: &Step) -> Outcome {
    let (site, topic) = (trial.active, if step.has(Modifier::Compacted) { STATE } else { ORDERS });
    if !trial.clusters[site].is_complete() {
        return Ok(());
    }
    let (bootstrap, first) =
        (trial.clusters[site].bootstrap(), trial.write(site, Write { count: 2, ..Write::one(topic) })?);
    let mut producer = Transactor::new(&bootstrap, TRANSACTIONAL_ID.to_owned(), 0);
    for commits in [false, true] {
        let written = trial.retry(site, "produce in a transaction", |trial, bootstrap| {
            let key = trial.new_keys(1);
            trial.ledger.transact(key, false);
            // This aborts what a failed attempt has written.
            producer.vanish();
            within(PATIENCE, async {
                producer.take_over().await;
                let (id, epoch) = producer.identity().ok_or_else(|| late(PATIENCE))?;
                let builder = BatchBuilder::new(Codec::None).producer(id, epoch, 0).transactional(true);
                Write { transactional_id: Some(TRANSACTIONAL_ID), ..Write::one(topic) }
                    .send(bootstrap, builder, key)
                    .await
            })
        })?;
        let Some(written) = written else { return Ok(()) };
        if topic == STATE {
            trial.write(site, Write { value_bytes: Some(LARGE_VALUE_BYTES), ..Write::one(topic) })?;
            // The marker goes into the next segment.
            sleep_ms(110)?;
        }
        written.iter().for_each(|record| trial.ledger.transact(record.key, commits));
        let ended = within(PATIENCE, async { Ok(producer.end(commits).await) });
        if commits && matches!(ended, Ok(Ended::AsAsked)) {
            trial.ledger.acknowledge(site, written);
        }
    }
    // One key gets a new value, and the other one is deleted.
    for (old, value_bytes) in first.into_iter().zip([Some(50), None]).filter(|_| topic == STATE) {
        let new = Write { value_bytes, ..Write::one(topic) };
        let written = within(BRIEFLY, new.send(&bootstrap, BatchBuilder::new(Codec::None), old.key));
        trial.ledger.replace(site, old, written.unwrap_or_default());
    }
    Ok(())
}

pub(super) fn consume(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.site(step);
    if !trial.is_intact(site) {
        return Ok(());
    }
    let log = trial.retry(site, "consume", |_, bootstrap| within(PATIENCE, clients::scan(bootstrap, &[ORDERS])))?;
    let Some(log) = log.filter(|log| !log.is_empty()) else { return Ok(()) };
    let names: &[&'static str] = match (step.has(Modifier::Share), site == trial.active) {
        (true, _) => &[SHARE],
        (false, true) => &[CLASSIC, CONSUMER, STREAMS, SHARE],
        // Only some applications move early or stay behind.
        (false, false) => &[CONSUMER, SHARE],
    };
    for &group in names {
        let owed = trial.ledger.owed(site).intersection(&log);
        let unread: Records = owed.filter(|record| !trial.ledger.has_received(group, record)).copied().collect();
        let mut read = Records::new();
        let finished = trial.retry(site, &format!("consume in group {group}"), |_, bootstrap| match group {
            SHARE => within(PATIENCE, groups::consume_shared(bootstrap, (&log, &unread), &mut read, PATIENCE / 3)),
            _ => within(PATIENCE, groups::consume(bootstrap, group, &log, &mut read)),
        })?;
        trial.shell.note(&format!("group {group} read {} of {} records", read.len(), log.len()));
        let was_reset = group == CLASSIC && std::mem::take(&mut trial.is_reset)[site];
        trial.ledger.consume(site, group, if finished.is_some() { &log } else { &read }, &read, was_reset)?;
    }
    Ok(())
}

pub(super) fn auto_create(trial: &Trial, site: Site) {
    let topic = MetadataRequestTopic::default().with_name(Some(topic_name(LATE)));
    let request = MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(true);
    let bootstrap = trial.clusters[site].bootstrap();
    if let Err(error) = within(BRIEFLY, async { Client::connect(&bootstrap).await?.ask(&request).await }) {
        trial.shell.note(&error.to_string());
    }
}

/// Lets the classic group read everything again.
pub(super) fn reset_group(trial: &mut Trial, step: &Step) -> Outcome {
    let site = trial.site(step);
    let offsets = |site: Site| within(BRIEFLY, groups::committed(&trial.clusters[site].bootstrap(), CLASSIC)).ok();
    // A group moves only when its last offsets have been copied; a later copy would rightly replace the reset.
    if site != trial.active && !until(BRIEFLY / 2, || Ok(offsets(0).is_some_and(|first| Some(first) == offsets(1))))? {
        return Ok(());
    }
    let reset = trial.perform(site, step, &format!("group reset {CLASSIC} {ORDERS} --offset beginning --yes"))?;
    trial.is_reset[site] |= reset.is_ok;
    Ok(())
}
