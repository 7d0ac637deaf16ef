//! `jackdaw consume --share-group`: acknowledges each record after it has been written and flushed, and releases the others.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::share::{AcknowledgeType, Delivery, Outcome, ShareConsumer, ShareOptions};
use jackdaw_client::{Client, ClientError, LATEST, READ_UNCOMMITTED, RESOURCE_BROKER, RESOURCE_GROUP, Topic, escape};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::stop::Stop;
use tokio::time::Instant;

use super::sink::{Origin, Sink};

const AUTO_OFFSET_RESET: &str = "share.auto.offset.reset";
/// With this cluster-wide setting, the default is the beginning of a restored topic.
const REPLAY_RESTORED: &str = "group.share.replay.restored.topics";
/// With `--exit`, the command ends when no record has been available for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an error is retried before it is reported.
const RETRY_PERIOD: Duration = Duration::from_secs(30);

/// The command that sets a config of the group.
pub(super) fn config_command(group: &str, setting: &str) -> String {
    format!("`jackdaw config set {setting} --group={}`", escape::shell_word(group))
}

/// Consumes until the limit of `sink`, a signal, or with `until_end` the current end of the topic.
pub(super) async fn run(
    client: &Arc<Client>,
    group: &str,
    topic: Topic,
    sink: Sink<'_>,
    kind: AcknowledgeType,
    until_end: bool,
    stop: &mut Stop,
) -> Result<(), CliError> {
    let unfinished = tokio::select! {
        prepared = prepare(client, group, &topic, until_end) => prepared?,
        () = stop.asked() => return Ok(()),
    };
    // With a limit, a fetch must not acquire the rest of a batch: that would count as a delivery of those records.
    let options = ShareOptions { is_exact: sink.left.is_some(), ..ShareOptions::default() };
    let name = topic.name.clone();
    let consumer = ShareConsumer::start(client, group, topic, options);
    let mut reader = Reader { client, group, topic: &name, consumer, sink, kind, unfinished };
    let consumed = tokio::select! {
        consumed = reader.consume() => consumed,
        () = stop.asked() => Ok(()),
    };
    let (outcomes, left) = tokio::select! {
        closed = reader.consumer.close() => closed,
        () = stop.asked() => {
            let text = format!("stopped immediately: group {group} may receive the last printed records again");
            return Err(CliError::Failed(text));
        }
    };
    let acknowledged = check(&outcomes);
    consumed.and(acknowledged).and(left.map_err(CliError::from))
}

/// Prints a hint if the group will skip the existing records. With `until_end`, returns the partitions' end offsets.
async fn prepare(
    client: &Client,
    group: &str,
    topic: &Topic,
    until_end: bool,
) -> Result<Option<BTreeMap<i32, i64>>, CliError> {
    let is_new = match client.share_offsets(group).await {
        Err(ClientError::Unsupported { address, .. }) => {
            let text = format!("{address} does not support share groups: upgrade the cluster, or use --group");
            return Err(CliError::Failed(text));
        }
        Ok(offsets) => offsets.errors.is_empty() && offsets.starts.keys().all(|(name, _)| *name != topic.name),
        // The heartbeat reports any error that matters.
        Err(error) => error.code() == Some(ResponseError::GroupIdNotFound),
    };
    if is_new && starts_at_end(client, group).await {
        output::complain(&format_args!(
            "share group {group} has no start offsets in topic {}, so it starts at the end. To start new partitions at \
             the beginning, run {}; to read the skipped records, use `jackdaw group reset`",
            topic.name,
            config_command(group, &format!("{AUTO_OFFSET_RESET}=earliest"))
        ));
    }
    if !until_end {
        return Ok(None);
    }
    let wanted: Vec<(i32, i64)> = topic.partitions.keys().map(|&partition| (partition, LATEST)).collect();
    Ok(Some(client.list_offsets(&topic.name, &wanted, READ_UNCOMMITTED).await?))
}

/// False also if the principal may not describe the group's configs.
async fn starts_at_end(client: &Client, group: &str) -> bool {
    let has = async |kind, resource: &str, name: &str, value: &str| {
        let configs = client.configs(kind, resource, Some(&[name])).await.unwrap_or_default();
        configs.iter().any(|config| config.name.as_str() == name && config.value.as_deref() == Some(value))
    };
    has(RESOURCE_GROUP, group, AUTO_OFFSET_RESET, "latest").await
        && !has(RESOURCE_BROKER, "", REPLAY_RESTORED, "true").await
}

/// Fails if printed records could not be acknowledged.
fn check(outcomes: &[Outcome]) -> Result<(), CliError> {
    let failed = || outcomes.iter().filter(|it| it.acknowledgement.kind != AcknowledgeType::Gap && it.result.is_err());
    let Some(Outcome { result: Err(error), .. }) = failed().next() else { return Ok(()) };
    let count: i64 = failed().map(|it| it.acknowledgement.offsets.end() - it.acknowledgement.offsets.start() + 1).sum();
    Err(CliError::Failed(format!("{count} printed records were not acknowledged and may be delivered again: {error}")))
}

struct Reader<'a, 'b> {
    client: &'a Client,
    group: &'a str,
    topic: &'a str,
    consumer: ShareConsumer,
    sink: Sink<'b>,
    /// The acknowledgement of printed records.
    kind: AcknowledgeType,
    /// With `--exit`: the end offsets at startup of the partitions that have not been delivered up to there.
    unfinished: Option<BTreeMap<i32, i64>>,
}

impl Reader<'_, '_> {
    /// May be cancelled at any await: printing, flushing and queueing the acknowledgements happen between two of them.
    /// The exception is a wait for the Schema Registry, whose cancellation releases the printed records of one delivery.
    async fn consume(&mut self) -> Result<(), CliError> {
        let started = Instant::now();
        let (mut idle_since, mut reported, mut was_assigned) = (started, None, false);
        while !self.sink.is_full() && self.unfinished.as_ref().is_none_or(|unfinished| !unfinished.is_empty()) {
            was_assigned |= !self.consumer.assignment()?.is_empty();
            let polled = self.consumer.poll(self.sink.left).await?;
            if let Err(error) = check(&polled.outcomes) {
                output::complain(&error);
            }
            for delivery in &polled.deliveries {
                self.print(delivery).await?;
            }
            self.sink.check_registry()?;
            let failure = self.consumer.failure();
            if !polled.deliveries.is_empty() || failure.is_some() || !was_assigned {
                idle_since = Instant::now();
            } else if self.unfinished.is_some() {
                self.check_progress().await;
                if idle_since.elapsed() > IDLE_TIMEOUT {
                    break;
                }
            }
            match failure.filter(|failure| failure.since.elapsed() > RETRY_PERIOD) {
                Some(failure) if self.unfinished.is_some() => return Err(failure.error.into()),
                Some(failure) if reported.replace(failure.since) != Some(failure.since) => {
                    output::complain(&format_args!("cannot read topic {}, retrying: {}", self.topic, failure.error));
                }
                None if self.unfinished.is_some() && !was_assigned && started.elapsed() > 2 * RETRY_PERIOD => {
                    let text = format!("share group {} assigned no partitions; check the broker's log", self.group);
                    return Err(CliError::Failed(text));
                }
                _ => {}
            }
        }
        Ok(())
    }

    async fn print(&mut self, delivery: &Delivery) -> Result<(), CliError> {
        let origin = Origin { topic: self.topic, partition: delivery.partition, broker: delivery.broker };
        let is_acquired = |offset| delivery.delivery_count(offset).is_some();
        let (mut printed, mut last_printed) = (Ok(()), -1);
        for batch in &delivery.batches {
            printed = self.sink.print(origin, batch, is_acquired, |at| last_printed = at).await;
            if printed.is_err() {
                break;
            }
        }
        self.sink.flush()?;
        for range in delivery.acquired.iter().take_while(|range| *range.offsets.start() <= last_printed) {
            let offsets = *range.offsets.start()..=last_printed.min(*range.offsets.end());
            self.consumer.acknowledge(delivery, offsets, self.kind);
        }
        // A leader delivers the lowest available offsets first.
        let last = delivery.gaps.last().map_or(last_printed, |gap| last_printed.max(*gap.end()));
        if let Some(unfinished) = &mut self.unfinished {
            unfinished.retain(|&partition, end| partition != delivery.partition || last < *end - 1);
        }
        printed
    }

    /// Finds the partitions that the group has finished without this member. If that fails, the idle timeout applies.
    async fn check_progress(&mut self) {
        let Some(unfinished) = &mut self.unfinished else { return };
        let Ok(offsets) = self.client.share_offsets(self.group).await else { return };
        unfinished.retain(|&partition, &mut end| {
            let key = (self.topic.to_owned(), partition);
            end > 0 && offsets.lags.get(&key) != Some(&0) && offsets.starts.get(&key).is_none_or(|&start| start < end)
        });
    }
}
