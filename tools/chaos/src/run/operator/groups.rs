//! A group of each kind. Its only member joins, reads `orders` to the end, commits, and leaves.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_client::consumer::member::Member;
use jackdaw_client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use jackdaw_client::{Client, ClientError, Offsets, group_id, text, topic_name};
use jackdaw_protocol::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use jackdaw_protocol::messages::{ConsumerGroupHeartbeatRequest, StreamsGroupHeartbeatRequest};

use super::clients::{ORDERS, ORDERS_PARTITIONS, decode};
use super::ledger::Records;
use crate::run::workloads::client::late;
use crate::run::workloads::consumer::Consumer;
use crate::run::workloads::load::{Key, key_name};

pub(super) const CLASSIC: &str = "classic";
pub(super) const CONSUMER: &str = "consumer";
pub(super) const STREAMS: &str = "streams";
pub(super) const SHARE: &str = "share";

const MEMBER: &str = "member";
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
const REBALANCE_TIMEOUT_MS: i32 = 10_000;
/// How long a share group that seems finished is polled for unread records. A leader corrects its state at a fetch.
const SHARE_GRACE: Duration = Duration::from_secs(6);

fn key(partition: i32) -> Key {
    Key { name: key_name(ORDERS, partition), topic: ORDERS.to_owned(), partition }
}

/// The offset after the last record of each partition.
fn ends(log: &Records) -> Offsets {
    log.iter().map(|record| ((ORDERS.to_owned(), record.partition), record.offset + 1)).collect()
}

/// The committed offsets of a group, by the name of the partition.
pub(super) async fn committed(bootstrap: &[String], group: &str) -> Result<BTreeMap<String, Option<i64>>, ClientError> {
    Consumer::new(bootstrap, 0, (0..ORDERS_PARTITIONS).map(key).collect()).committed(group).await
}

/// Adds the records of `log` from the committed offsets on to `read`, and commits the end.
pub(super) async fn consume(
    bootstrap: &[String],
    group: &str,
    log: &Records,
    read: &mut Records,
) -> Result<(), ClientError> {
    let (client, ends) = (Arc::new(Client::connect(bootstrap).await?), ends(log));
    let starts = committed(bootstrap, group).await?;
    read.extend(
        log.iter().filter(|it| Some(it.offset) >= starts.get(&key_name(ORDERS, it.partition)).copied().flatten()),
    );
    if group == CLASSIC {
        let mut member = Member::new(&client, group, [ORDERS.to_owned()].into());
        member.join().await?;
        let committed = member.commit_last(&ends).await;
        return member.leave().await.and(committed);
    }
    let epoch = heartbeat(&client, group, JOIN_EPOCH).await?;
    let mut consumer = Consumer::new(bootstrap, 0, Vec::new());
    consumer.take(ends.keys().map(|(_, partition)| key(*partition)).collect(), text(MEMBER), epoch);
    consumer.positions = ends.into_values().collect();
    let committed = consumer.commit(group).await;
    heartbeat(&client, group, LEAVE_EPOCH).await.and(committed)
}

/// Joins or leaves a consumer group or a Streams group, and returns the member epoch.
async fn heartbeat(client: &Client, group: &str, epoch: i32) -> Result<i32, ClientError> {
    let (coordinator, joins) = (client.coordinator(group).await?, epoch == JOIN_EPOCH);
    if group == CONSUMER {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(group))
            .with_member_id(text(MEMBER))
            .with_member_epoch(epoch)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_subscribed_topic_names(joins.then(|| vec![topic_name(ORDERS)]))
            .with_topic_partitions(joins.then(Vec::new));
        let response = coordinator.send(&request).await?;
        return ClientError::check(group, response.error_code, response.error_message.as_deref())
            .map(|()| response.member_epoch);
    }
    let subtopology =
        Subtopology::default().with_subtopology_id(text("0")).with_source_topics(vec![topic_name(ORDERS)]);
    let request = StreamsGroupHeartbeatRequest::default()
        .with_group_id(group_id(group))
        .with_member_id(text(MEMBER))
        .with_member_epoch(epoch)
        .with_process_id(Some(text(MEMBER)))
        .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
        .with_topology(joins.then(|| Topology::default().with_subtopologies(vec![subtopology])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()));
    let response = coordinator.send(&request).await?;
    ClientError::check(group, response.error_code, response.error_message.as_deref()).map(|()| response.member_epoch)
}

/// Accepts records, and adds them to `read`, until the share group has passed the end of `log` or `limit` is over.
/// `unread` are the records that the group has never received.
pub(super) async fn consume_shared(
    bootstrap: &[String],
    (log, unread): (&Records, &Records),
    read: &mut Records,
    limit: Duration,
) -> Result<(), ClientError> {
    let (client, started) = (Arc::new(Client::connect(bootstrap).await?), Instant::now());
    let options = ShareOptions { max_wait: Duration::from_millis(50), ..ShareOptions::default() };
    let mut consumer = ShareConsumer::start(&client, SHARE, client.topic(ORDERS).await?, options);
    let drain = async {
        loop {
            for delivery in consumer.poll(None).await?.deliveries {
                for batch in delivery.batches.iter().filter(|batch| !batch.header().is_control()) {
                    let records = decode(ORDERS, delivery.partition, batch)?;
                    for record in records.into_iter().filter(|it| delivery.delivery_count(it.offset).is_some()) {
                        consumer.acknowledge(&delivery, record.offset..=record.offset, AcknowledgeType::Accept);
                        read.insert(record);
                    }
                }
            }
            consumer.commit().await;
            let is_due = unread.is_subset(read) || started.elapsed() > SHARE_GRACE && consumer.failure().is_none();
            if is_due && let Ok(offsets) = client.share_offsets(SHARE).await {
                // The stored start offset may trail the last acknowledgement.
                if ends(log)
                    .iter()
                    .all(|(at, end)| offsets.starts.get(at) >= Some(end) || offsets.lags.get(at) == Some(&0))
                {
                    return Ok::<(), ClientError>(());
                }
            }
        }
    };
    let drained = tokio::time::timeout(limit, drain).await;
    // A member that did not leave would keep its partitions until its session expires.
    let (_, left) = consumer.close().await;
    drained.unwrap_or_else(|_| Err(late(limit))).and(left)
}
