//! The errors that this process keeps logging or returning by its own fault, whatever their cause. `doctor` reports them.
//!
//! - **Only an error that recurs is reported** (`recurrence`), so the short burst of a failover is not.
//! - **Only errors cost time.** A request without one never reaches this module.
//! - **A message may name any topic, group, principal or path.** The caller of [`report`] decides whether it is shown.
//!
//! Like the log, this state belongs to the process.

mod recurrence;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_protocol::messages::{DescribeLogDirsRequest, Request, ResponseError};
use jackdaw_protocol::symptom_report::SymptomReport;
use parking_lot::Mutex;

use recurrence::Recurrence;

/// A request that times out sooner has too short a timeout, or got that code because its client is too old for another.
const MIN_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_MESSAGE_BYTES: usize = 1000;
/// The key of logged errors.
const LOGGED: i16 = 0;

static CLOCK: LazyLock<Clock> = LazyLock::new(Clock::new);
/// By error code.
static SYMPTOMS: Mutex<BTreeMap<i16, Symptom>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Symptom {
    recurrence: Recurrence,
    api: Option<&'static str>,
    message: Option<String>,
}

/// Counts a line that the process has logged as an error. `message` is without its time and level.
pub fn count_logged_error(message: &str) {
    count_with_message(LOGGED, message);
}

/// Counts an error code whose cause is known to be in the broker. `message` is escaped, like a log line.
pub(crate) fn count_with_message(code: i16, message: &str) {
    add(code, 1, None, Some(message[..message.floor_char_boundary(MAX_MESSAGE_BYTES)].to_owned()));
}

/// Counts the occurrences of an error code in a response, if it is the broker's fault.
pub(super) fn count_in_response((key, api): (i16, &'static str), code: i16, count: u64, waited: Duration) {
    if is_brokers_fault(key, code, waited) {
        add(code, count, Some(api), None);
    }
}

/// UNKNOWN_SERVER_ERROR is counted at its source, because some mistakes of clients get that code too.
fn is_brokers_fault(key: i16, code: i16, waited: Duration) -> bool {
    match ResponseError::try_from_code(code) {
        // DescribeLogDirs reports the state of a directory with these codes.
        _ if key == DescribeLogDirsRequest::KEY => false,
        Some(ResponseError::KafkaStorageError) => true,
        Some(ResponseError::RequestTimedOut) => waited >= MIN_TIMEOUT,
        _ => false,
    }
}

fn add(code: i16, count: u64, api: Option<&'static str>, message: Option<String>) {
    let mut symptoms = SYMPTOMS.lock();
    let symptom = symptoms.entry(code).or_default();
    symptom.recurrence.add(count, CLOCK.monotonic());
    (symptom.api, symptom.message) = (api, message);
}

/// The errors that still recur. One that has not occurred for `silence_cap` has ended in any case.
pub(crate) fn report(with_messages: bool, silence_cap: Duration) -> Vec<SymptomReport> {
    let (symptoms, now) = (SYMPTOMS.lock(), CLOCK.monotonic());
    let ms_ago = |time: Duration| u64::try_from(now.saturating_sub(time).as_millis()).unwrap_or(u64::MAX);
    let report = |(code, symptom): (&i16, &Symptom)| SymptomReport {
        error_code: *code,
        count: symptom.recurrence.count,
        first_ms_ago: ms_ago(symptom.recurrence.first),
        last_ms_ago: ms_ago(symptom.recurrence.last),
        api: symptom.api.map(str::to_owned),
        message: symptom.message.clone().filter(|_| with_messages),
    };
    let continues = |it: &Recurrence| it.continues(now) && now.saturating_sub(it.last) < silence_cap;
    symptoms.iter().filter(|(_, symptom)| continues(&symptom.recurrence)).map(report).collect()
}

#[cfg(test)]
mod tests;
