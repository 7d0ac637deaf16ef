//! Validates the records of produced batches against the registry.
//!
//! A request worker only accepts, and only what is quick. Every other batch is checked again on another thread, where an unknown
//! id also waits for a catch-up.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::schemas::{PROTECTED, SchemaPolicy, SubjectStrategy, Validation};
use jackdaw_broker_core::limits;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::{Batch, Record, records};
use jackdaw_schemas::Budget;
use jackdaw_schemas::framing::{KEY_HEADER, VALUE_HEADER};
use jackdaw_schemas::validation::{Budgets, SubjectRule, Validator, Violation};
use tokio::sync::Semaphore;

use super::state::{BRIEF_TIMEOUT, LOG_TIMEOUT, Snapshot};
use crate::broker::Broker;
use crate::errors::{self, Failure};
use crate::partition::Partition;
use crate::partition::validation::{IntakeError, LARGE, RecordFault};

/// About 2 ms.
const WORKER_STEPS: u64 = 200_000;
/// A batch that decompresses to more gets no larger budget.
const MAX_BUDGETED_BYTES: usize = 8 << 20;
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The budgets for all batches that a request worker appends together.
pub(crate) fn worker_budgets() -> Budgets {
    Budgets { records: Budget::new(WORKER_STEPS), parsing: Budget::new(0) }
}

/// Whether the batch is certainly acceptable.
pub(crate) fn accepts_at_once(broker: &Broker, partition: &Partition, batch: &Batch, budgets: &mut Budgets) -> bool {
    match partition.with_config(|it| it.schema_policy()) {
        None => true,
        Some(SchemaPolicy::Validated(rules)) if batch.size_in_bytes() <= limits::UNPACKED_INLINE_BYTES => {
            let check = BatchCheck { broker, partition, rules, snapshot: &broker.schemas.snapshot.load() };
            let decoded = records(batch, limits::UNPACKED_INLINE_BYTES);
            decoded.is_ok_and(|it| check.scan(it.body(), budgets, 1).count == 0)
        }
        Some(_) => false,
    }
}

/// The validation of batches that arrived together. They share one catch-up.
#[derive(Default)]
pub(crate) struct FullValidation {
    caught_up: Option<Result<Arc<Snapshot>, String>>,
}

impl FullValidation {
    /// Must run on its own task.
    pub(crate) async fn check(&mut self, broker: &Broker, partition: &Partition, batch: &Batch) -> Result<(), Failure> {
        let rules = match partition.with_config(|it| it.schema_policy()) {
            None => return Ok(()),
            Some(SchemaPolicy::Managed) => return Err(Failure::with(ResponseError::InvalidTopicException, PROTECTED)),
            Some(SchemaPolicy::Validated(rules)) => rules,
        };
        let (schemas, known) = (&broker.schemas, broker.schemas.snapshot.load_full());
        let check = BatchCheck { broker, partition, rules, snapshot: &known };
        let mut findings = check.off_worker(batch).await;
        if findings.has_unregistered {
            let current = match &self.caught_up {
                Some(result) => result.clone(),
                None if rules.rejects => self.caught_up.insert(schemas.current_if_available(LOG_TIMEOUT).await).clone(),
                None => schemas.current_if_available(BRIEF_TIMEOUT).await,
            };
            match current {
                Ok(current) if Arc::ptr_eq(&current, &known) => {}
                Ok(current) => findings = BatchCheck { snapshot: &current, ..check }.off_worker(batch).await,
                // Every client retries this error.
                Err(reason) if rules.rejects => return Err(Failure::with(ResponseError::NotEnoughReplicas, reason)),
                Err(_) => return Ok(()),
            }
        }
        check.report(&findings);
        let Findings { faults, count, .. } = findings;
        if count == 0 || !rules.rejects {
            return Ok(());
        }
        Err(errors::intake(&IntakeError::Records { faults, count, timestamps: false }))
    }
}

#[derive(Default)]
struct Findings {
    /// The first of `count`.
    faults: Vec<RecordFault>,
    count: usize,
    has_unregistered: bool,
}

impl Findings {
    #[cold]
    fn add(&mut self, index: usize, part: &str, violation: &Violation) {
        self.count += 1;
        self.has_unregistered |= matches!(violation, Violation::Unregistered(_));
        if self.faults.len() < limits::RECORD_FAULTS {
            let reason = match violation {
                Violation::Invalid(reason) | Violation::Unregistered(reason) => reason,
                Violation::TooExpensive => "takes too long to validate: send smaller batches, or simplify the schema",
            };
            self.faults.push(RecordFault { index, reason: format!("the {part} of record {index} {reason}") });
        }
    }
}

#[derive(Clone, Copy)]
struct BatchCheck<'a> {
    broker: &'a Broker,
    partition: &'a Partition,
    rules: Validation,
    snapshot: &'a Snapshot,
}

impl BatchCheck<'_> {
    async fn off_worker(&self, batch: &Batch) -> Findings {
        let threads = || Semaphore::new(tokio::runtime::Handle::current().metrics().num_workers());
        let _permit = self.broker.schemas.validation_threads.get_or_init(threads).acquire().await;
        self.broker.blocking(|| {
            let mut alone = None;
            let decoded = records(batch, limits::UNPACKED_AT_ONCE_BYTES).or_else(|_| {
                alone = Some(LARGE.lock());
                records(batch, limits::UNPACKED_BATCH_BYTES.max(self.partition.with_config(|it| it.max_message_bytes)))
            });
            let body = decoded.map(|it| it.body().clone());
            let records = Budget::for_bytes(body.as_ref().map_or(0, |it| it.len().min(MAX_BUDGETED_BYTES)));
            match body {
                Ok(body) => self.scan(&body, &mut Budgets { records, parsing: Budget::for_comparisons() }, usize::MAX),
                Err(error) => malformed(0, &error),
            }
        })
    }

    fn validator(&self, part: &str, strategy: Option<SubjectStrategy>) -> Option<Validator<'_>> {
        let topic = &**self.partition.topic();
        let subject = match strategy? {
            SubjectStrategy::Topic => SubjectRule::Exactly([topic, "-", part].concat()),
            SubjectStrategy::Record => SubjectRule::RecordName(String::new()),
            SubjectStrategy::TopicAndRecord => SubjectRule::RecordName([topic, "-"].concat()),
        };
        Some(Validator::new(&self.snapshot.registry, &self.broker.schemas.cache, subject, self.rules.checks_payload))
    }

    /// Checks the uncompressed records, until `max_count` have failed. A tombstone passes with any key, so that it can
    /// delete an invalid one.
    fn scan(&self, mut body: &[u8], budgets: &mut Budgets, max_count: usize) -> Findings {
        let (mut keys, mut values) = (self.validator("key", self.rules.key), self.validator("value", self.rules.value));
        let (mut findings, mut index) = (Findings::default(), 0);
        while !body.is_empty() {
            let record = match Record::take(&mut body) {
                Ok(record) => record,
                Err(error) => return malformed(index, &error),
            };
            let key = record.value.and(record.key);
            let failed = match check_part(&mut keys, key, &record, KEY_HEADER, budgets) {
                Ok(()) => {
                    check_part(&mut values, record.value, &record, VALUE_HEADER, budgets).err().map(|it| ("value", it))
                }
                Err(violation) => Some(("key", violation)),
            };
            if let Some((part, violation)) = failed {
                findings.add(index, part, &violation);
                if findings.count >= max_count || violation == Violation::TooExpensive {
                    break;
                }
            }
            index += 1;
        }
        findings
    }

    /// Counts the invalid records, and logs the first of each interval.
    fn report(&self, findings: &Findings) {
        let Some(RecordFault { reason, .. }) = findings.faults.first() else { return };
        let (now, mut topics) = (self.broker.clock.monotonic(), self.broker.schemas.violations.lock());
        if topics.len() == topics.capacity() {
            topics.retain(|id, _| self.broker.topics.topic_by_id(*id).is_some());
            topics.reserve(1);
        }
        let violations = topics.entry(self.partition.topic_id()).or_default();
        violations.records += findings.count as u64;
        if now >= violations.quiet_until {
            violations.quiet_until = now + LOG_INTERVAL;
            let (topic, total, rejected) = (&**self.partition.topic(), violations.records, self.rules.rejects);
            drop(topics);
            tracing::warn!(topic, reason, rejected, total, "records have failed the schema validation");
        }
    }
}

#[inline(always)]
fn check_part(
    validator: &mut Option<Validator<'_>>,
    data: Option<&[u8]>,
    record: &Record<'_>,
    header_key: &str,
    budgets: &mut Budgets,
) -> Result<(), Violation> {
    let (Some(validator), Some(data)) = (validator, data) else { return Ok(()) };
    let mut header = None;
    if record.headers().len() > 0 {
        let mut named = record.headers().filter(|it| it.key == header_key.as_bytes()).map(|it| it.value);
        header = named.next().flatten();
        // Some deserializers use the first, and some the last.
        if named.any(|it| it != header) {
            return Err(Violation::Invalid(format!("has several {header_key} headers that differ")));
        }
    }
    if header.is_none() && validator.has_accepted_prefix(data) {
        Ok(())
    } else {
        validator.check(data, header, budgets)
    }
}

fn malformed(index: usize, error: &dyn std::error::Error) -> Findings {
    let mut findings = Findings::default();
    findings.add(index, "batch", &Violation::Invalid(format!("is malformed: {error}")));
    findings
}
