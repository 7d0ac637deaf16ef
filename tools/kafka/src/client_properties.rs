//! The producer and consumer properties of the tools that write and read records.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use jackdaw_client::consumer::start::Start;
use jackdaw_client::consumer::subscription::{Matcher, Subscription, partitions_of};
use jackdaw_client::{Client, READ_COMMITTED, READ_UNCOMMITTED, Topic, human};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_records::consume::session::{Mode, OnOutage, PARTITION_MAX_BYTES, Plan};
use jackdaw_records::produce::batches::Settings;
use jackdaw_records::produce::{self, Compression};
use jackdaw_terminal::output::CliError;

use crate::exception;
use crate::options::{Options, retry, usage};
use crate::printing::print_error;

/// A response must stay below the client's limit.
const MAX_FETCH_BYTES: i32 = 128 << 20;
/// Ignoring one of these would change which records are written or read, so they are rejected.
const UNSUPPORTED: [&str; 3] = ["group.instance.id", "interceptor.classes", "partitioner.class"];

/// Properties of Kafka's Java clients. Those that only tune them are ignored.
pub(crate) struct ClientProperties(BTreeMap<String, String>);

impl ClientProperties {
    /// Reads `--command-config` and `--command-property`.
    pub(crate) fn read(options: &Options, client_id: &str) -> Result<ClientProperties, CliError> {
        let mut properties = ClientProperties(options.properties("command-config", "command-property")?);
        UNSUPPORTED.into_iter().try_for_each(|key| properties.reject(key))?;
        properties.set_default("client.id", client_id);
        Ok(properties)
    }

    /// Fails if a property is set.
    pub(crate) fn reject(&self, key: &str) -> Result<(), CliError> {
        match self.get(key) {
            None | Some("") => Ok(()),
            Some(_) => Err(self.invalid(key, &"Jackdaw's version of this tool does not support the property")),
        }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.trim())
    }

    pub(crate) fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.to_owned(), value.to_owned());
    }

    pub(crate) fn set_default(&mut self, key: &str, value: &str) {
        self.0.entry(key.to_owned()).or_insert_with(|| value.to_owned());
    }

    /// Overrides a property with the value of a flag, if that is given.
    pub(crate) fn set_from(&mut self, key: &str, options: &Options, flag: &str) -> Result<(), CliError> {
        if let Some(value) = options.value(flag)? {
            self.set(key, value);
        }
        Ok(())
    }

    pub(crate) fn parsed<T: FromStr<Err: Display>>(&self, key: &str, default: T) -> Result<T, CliError> {
        let parse = |value: &str| value.to_ascii_lowercase().parse::<T>().map_err(|error| self.invalid(key, &error));
        self.get(key).map_or(Ok(default), parse)
    }

    fn invalid(&self, key: &str, reason: &dyn Display) -> CliError {
        usage(format!("Invalid value {} for configuration {key}: {reason}", self.get(key).unwrap_or_default()))
    }

    async fn connect(&self, options: &Options) -> Result<Arc<Client>, CliError> {
        exception::name_in_all_messages();
        let client = options.client_with(&self.0).await?;
        Ok(Arc::new(client.with_client_id(self.get("client.id").unwrap_or_default())))
    }

    /// How a producer with these properties sends its records.
    pub(crate) fn producer_settings(&self) -> Result<Settings, CliError> {
        let acks = produce::acks(&self.get("acks").unwrap_or("all").to_ascii_lowercase());
        let compression = Compression::from_str(self.get("compression.type").unwrap_or("none"), true)
            .map_err(|_| self.invalid("compression.type", &"choose none, gzip, snappy, lz4 or zstd"))?;
        let batch_bytes: usize = self.parsed("batch.size", 16384)?;
        Ok(Settings {
            acks: acks.map_err(|reason| self.invalid("acks", &reason))?,
            codec: compression.codec(),
            batch_bytes,
            linger: Duration::from_millis(self.parsed::<u32>("linger.ms", 5)?.into()),
            timeout: Duration::from_millis(self.parsed("delivery.timeout.ms", 120_000)?),
            partition: None,
            // A full batch is slightly smaller than the limit.
            sticky_bytes: batch_bytes / 2,
            is_synchronous: false,
            observer: None,
            transactions: None,
        })
    }

    /// Connects a producer. It waits for the brokers and the topic for `max.block.ms`.
    pub(crate) async fn producer(&self, options: &Options, topic: &str) -> Result<(Arc<Client>, Topic), CliError> {
        let timeout = Duration::from_millis(self.parsed("max.block.ms", 60_000)?);
        retry(Some(timeout), async || {
            let client = self.connect(options).await?;
            let topic = client.ready_topic(topic, true).await?;
            Ok((client, topic))
        })
        .await
        .map_err(|error| match error {
            CliError::Client(error) if error.is_retriable() => {
                let message =
                    format!("Topic {topic} not present in metadata after {} ms. {error}", timeout.as_millis());
                exception::failure(ResponseError::RequestTimedOut, &message)
            }
            error => error,
        })
    }

    /// Connects a consumer of `--topic` or `--include`. It waits for the brokers for `idle_timeout`, or without limit.
    pub(crate) async fn consumer(
        &self,
        options: &Options,
        idle_timeout: Option<Duration>,
    ) -> Result<(Arc<Client>, Plan), CliError> {
        let mode = match self.get("group.id") {
            Some(id) => Mode::Group { id: id.to_owned(), commits: self.parsed("enable.auto.commit", true)? },
            None => Mode::Subscribed,
        };
        let isolation = match self.get("isolation.level") {
            None | Some("read_uncommitted") => READ_UNCOMMITTED,
            Some("read_committed") => READ_COMMITTED,
            Some(_) => return Err(self.invalid("isolation.level", &"choose read_committed or read_uncommitted")),
        };
        let mut plan = Plan {
            subscription: self.subscription(options)?,
            partitions: BTreeSet::new(),
            mode,
            start: self.start()?,
            end: None,
            isolation,
            partition_max_bytes: self
                .parsed("max.partition.fetch.bytes", PARTITION_MAX_BYTES)?
                .clamp(1, MAX_FETCH_BYTES),
            idle_timeout,
            on_outage: OnOutage::Retry,
        };
        let creates = self.parsed("allow.auto.create.topics", true)?;
        let (client, topics) = retry(idle_timeout, async || {
            let client = self.connect(options).await?;
            let Some(name) = plan.subscription.names.first() else {
                let topics = plan.subscription.topics(&client).await?;
                return Ok((client, topics));
            };
            let mut topics = BTreeMap::new();
            match client.ready_topic(name, creates).await {
                Ok(topic) => drop(topics.insert(name.clone(), topic)),
                Err(error) if error.is_unknown_topic() => print_error(&format!("Waiting for {error}")),
                Err(error) => return Err(error.into()),
            }
            Ok((client, topics))
        })
        .await?;
        plan.partitions = partitions_of(&topics).collect();
        Ok((client, plan))
    }

    fn subscription(&self, options: &Options) -> Result<Subscription, CliError> {
        match (options.value("topic")?, options.value("include")?) {
            (Some(topic), None) => Ok(Subscription { names: vec![topic.to_owned()], matcher: None }),
            (None, Some(pattern)) => {
                let regex = fancy_regex::Regex::new(&format!("^(?:{pattern})$"))
                    .map_err(|error| usage(format!("--include {pattern} is not a regular expression: {error}")))?;
                let excludes_internal = self.parsed("exclude.internal.topics", true)?;
                let matcher: Matcher = Arc::new(move |topic: &Topic| {
                    !(topic.internal && excludes_internal) && regex.is_match(&topic.name).unwrap_or(false)
                });
                Ok(Subscription { names: Vec::new(), matcher: Some(matcher) })
            }
            _ => Err(usage("Exactly one of the following arguments is required: [topic], [include]")),
        }
    }

    fn start(&self) -> Result<Start, CliError> {
        let reset = self.get("auto.offset.reset").unwrap_or("latest");
        let age = reset.strip_prefix("by_duration:").and_then(|duration| human::length(duration).ok());
        match (reset, age) {
            ("earliest", _) => Ok(Start::Beginning),
            ("latest", _) => Ok(Start::End),
            (_, Some(age)) => Ok(Start::Time(human::now_ms().saturating_sub(age).max(0))),
            _ => Err(self
                .invalid("auto.offset.reset", &"Jackdaw's tools support earliest, latest and by_duration:PnDTnHnMnS")),
        }
    }
}

/// Whether a property of a formatter or a reader is `true`. As in Kafka, every other value is false.
pub(crate) fn is_true(properties: &BTreeMap<String, String>, key: &str) -> bool {
    properties.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
