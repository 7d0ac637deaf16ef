//! What settings demand of each other, and what a broker must refuse because it could not keep its word.

pub(super) mod classes;

use super::authorization;
use super::definition::Update;
use super::diskless;
use super::error::ConfigError;
use super::group;
use super::listener::http_address;
use super::remote;
use super::size_rule;
use super::table;
use super::values::Values;

/// Checks that hold at start and for changes at run time alike.
pub(super) fn check(values: &Values, errors: &mut Vec<ConfigError>) {
    check_order(values, errors);
    check_retention(values, errors);
    check_memory(values, errors);
    check_cordoned(values, errors);
    check_connections(values, errors);
    check_metrics(values, errors);
    errors.extend(diskless::contradiction(values).map(|(key, message)| fault(values, key, message)));
    errors.extend(size_rule::check_broker(values).err().map(|error| placed(values, error)));
}

/// The same for another broker, of whose file not all is known: only settings that are both given contradict each other.
pub(super) fn check_given(values: &Values, errors: &mut Vec<ConfigError>) {
    let both = |one: &str, other: &str| values.given(one).is_some() && values.given(other).is_some();
    check_pairs(values, errors, both);
    check_retention(values, errors);
    if both(CLEANER_BUFFER, CLEANER_THREADS) {
        check_cleaner_memory(values, errors);
    }
    if both(CORDONED, "log.dir") {
        check_cordoned(values, errors);
    }
    match both(PER_IP, PER_IP_OVERRIDES) {
        true => check_connections(values, errors),
        false => check_overrides(values, errors),
    }
}

/// What a file may say against settings made at run time: all that stands in a rule with one of them. The size rule has fields
/// of its own in a registration. The controller also needs those of elections, deleted topics and deletion protection.
pub(super) fn tied_to_dynamic() -> impl Iterator<Item = &'static str> {
    let pairs = ORDERED.iter().filter(|(less, more)| is_for_all(less) || is_for_all(more));
    let others = [CLEANER_BUFFER, CLEANER_THREADS, CORDONED, "log.dir", "log.dirs", PER_IP, PER_IP_OVERRIDES];
    let others = others.into_iter().chain(super::protection::inherited_settings());
    let for_controller = ["crash.leader.election.wait.ms", "delete.topic.undo.enable", "log.discarded.retention.ms"];
    pairs.flat_map(|(less, more)| [*less, *more]).chain(others).chain(for_controller)
}

fn is_for_all(name: &str) -> bool {
    table::broker().get(name).is_some_and(|def| matches!(def.update, Update::ClusterWide))
}

/// Where the first setting, a number, must not exceed the second.
const ORDERED: &[(&str, &str)] = &[
    ("broker.heartbeat.interval.ms", "broker.session.timeout.ms"),
    ("group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"),
    ("group.consumer.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"),
    ("group.consumer.min.heartbeat.interval.ms", "group.consumer.heartbeat.interval.ms"),
    ("group.consumer.min.session.timeout.ms", "group.consumer.session.timeout.ms"),
    ("group.consumer.session.timeout.ms", "group.consumer.max.session.timeout.ms"),
    ("group.consumer.min.assignment.interval.ms", "group.consumer.assignment.interval.ms"),
    ("group.consumer.assignment.interval.ms", "group.consumer.max.assignment.interval.ms"),
    ("group.min.session.timeout.ms", "group.max.session.timeout.ms"),
    ("group.share.heartbeat.interval.ms", "group.share.session.timeout.ms"),
    ("group.share.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"),
    ("group.share.min.heartbeat.interval.ms", "group.share.heartbeat.interval.ms"),
    ("group.share.min.session.timeout.ms", "group.share.session.timeout.ms"),
    ("group.share.session.timeout.ms", "group.share.max.session.timeout.ms"),
    ("group.share.min.assignment.interval.ms", "group.share.assignment.interval.ms"),
    ("group.share.assignment.interval.ms", "group.share.max.assignment.interval.ms"),
    ("group.share.min.delivery.count.limit", "group.share.delivery.count.limit"),
    ("group.share.delivery.count.limit", "group.share.max.delivery.count.limit"),
    ("group.share.min.partition.max.record.locks", "group.share.partition.max.record.locks"),
    ("group.share.partition.max.record.locks", "group.share.max.partition.max.record.locks"),
    ("group.share.min.record.lock.duration.ms", "group.share.record.lock.duration.ms"),
    ("group.share.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"),
    ("group.streams.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"),
    ("group.streams.min.heartbeat.interval.ms", "group.streams.heartbeat.interval.ms"),
    ("group.streams.min.session.timeout.ms", "group.streams.session.timeout.ms"),
    ("group.streams.session.timeout.ms", "group.streams.max.session.timeout.ms"),
    ("group.streams.min.assignment.interval.ms", "group.streams.assignment.interval.ms"),
    ("group.streams.assignment.interval.ms", "group.streams.max.assignment.interval.ms"),
    ("group.streams.num.standby.replicas", "group.streams.max.standby.replicas"),
    ("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
    ("replica.fetch.wait.max.ms", "replica.lag.time.max.ms"),
    ("replica.fetch.wait.max.ms", "replica.socket.timeout.ms"),
];

fn check_order(values: &Values, errors: &mut Vec<ConfigError>) {
    // Two defaults agree.
    check_pairs(values, errors, |less, more| values.given(less).is_some() || values.given(more).is_some());
}

fn check_pairs(values: &Values, errors: &mut Vec<ConfigError>, is_concerned: impl Fn(&str, &str) -> bool) {
    for (less, more) in ORDERED {
        let (low, high) = (values.long(less), values.long(more));
        // A value that is no number was reported already and reads as the default.
        if low > high && is_concerned(less, more) {
            let key = if values.given(less).is_some() { less } else { more };
            let message =
                format!("{less}={low} must not be more than {more}={high}: lower the first or raise the second.");
            errors.push(fault(values, key, message));
        }
    }
}

fn check_metrics(values: &Values, errors: &mut Vec<ConfigError>) {
    let key = table::METRICS_LISTENER;
    if let Some(value) = values.given(key).filter(|value| !value.is_empty() && http_address(value).is_none()) {
        errors.push(fault(
            values,
            key,
            format!("{key}={value} must be HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:9404, or empty."),
        ));
    }
}

/// The retention times that are given. The first one overrides the others.
fn retention_times(values: &Values) -> impl Iterator<Item = (&'static str, i64)> {
    let keys = table::broker_synonyms("log.retention.ms").iter();
    keys.filter_map(move |key| Some((*key, values.given(key)?.parse().ok()?)))
}

fn is_invalid_retention((_, value): &(&str, i64)) -> bool {
    *value == 0 || *value < -1
}

fn warn_of_overridden_retention(values: &Values, warnings: &mut Vec<String>) {
    let mut times = retention_times(values);
    let Some((applied, _)) = times.next() else { return };
    for (key, value) in times.filter(is_invalid_retention) {
        warnings.push(format!("{key}={value} has no effect, because {applied} overrides it; remove it"));
    }
}

fn check_retention(values: &Values, errors: &mut Vec<ConfigError>) {
    if let Some((key, value)) = retention_times(values).next().filter(is_invalid_retention) {
        errors.push(fault(values, key, format!("{key}={value} must be at least 1, or -1 to keep records forever.")));
    }
    for (key, least) in [("log.roll.ms", 1), ("log.roll.jitter.ms", 0), ("log.retention.bytes", -1)] {
        if let Some(value) = values.given(key).and_then(|v| v.parse::<i64>().ok()).filter(|v| *v < least) {
            errors.push(fault(values, key, format!("{key}={value} must be at least {least}.")));
        }
    }
}

const CLEANER_BUFFER: &str = "log.cleaner.dedupe.buffer.size";
const CLEANER_THREADS: &str = "log.cleaner.threads";

fn check_cleaner_memory(values: &Values, errors: &mut Vec<ConfigError>) {
    let (buffer, threads) = (values.long(CLEANER_BUFFER), values.long(CLEANER_THREADS).max(1));
    if buffer / threads <= 1 << 20 {
        let key = CLEANER_BUFFER;
        let message = format!("{key}={buffer} must be more than 1048576 for each of {CLEANER_THREADS}={threads}.");
        errors.push(fault(values, key, message));
    }
}

fn check_memory(values: &Values, errors: &mut Vec<ConfigError>) {
    check_cleaner_memory(values, errors);
    let (queued, request) = (values.long("queued.max.request.bytes"), values.long("socket.request.max.bytes"));
    let key = "queued.max.request.bytes";
    // Kafka's rule, for explicit values. One request at a time may exceed the budget, so a lower default blocks none.
    if queued > 0 && queued < request && super::memory::scaled_default(values, key).is_none() {
        let message = format!(
            "{key}={queued} is less than socket.request.max.bytes={request}, so the largest request never fits: set \
             it to at least {request}, or to -1 for no limit."
        );
        errors.push(fault(values, key, message));
    }
}

const PER_IP: &str = "max.connections.per.ip";
const PER_IP_OVERRIDES: &str = "max.connections.per.ip.overrides";

fn check_overrides(values: &Values, errors: &mut Vec<ConfigError>) {
    for entry in values.list(PER_IP_OVERRIDES) {
        let parsed =
            entry.rsplit_once(':').is_some_and(|(host, limit)| !host.is_empty() && limit.trim().parse::<u32>().is_ok());
        if !parsed {
            let key = PER_IP_OVERRIDES;
            let message = format!("Cannot read {entry:?} in {key}: an entry is address:limit, such as 10.0.0.1:100.");
            errors.push(fault(values, key, message));
        }
    }
}

fn check_connections(values: &Values, errors: &mut Vec<ConfigError>) {
    check_overrides(values, errors);
    if values.long(PER_IP) == 0 && values.list(PER_IP_OVERRIDES).is_empty() {
        let key = PER_IP;
        let message =
            format!("{key}=0 would refuse every connection: raise it, or list addresses in {PER_IP_OVERRIDES}.");
        errors.push(fault(values, key, message));
    }
}

/// Checks of what cannot change at run time: folders, and promises that Jackdaw cannot keep yet.
pub(super) fn check_start(values: &Values, errors: &mut Vec<ConfigError>, warnings: &mut Vec<String>) {
    check_dirs(values, errors);
    check_promises(values, errors);
    warn_of_overridden_retention(values, warnings);
    errors.extend(authorization::check(values, warnings).into_iter().map(|error| placed(values, error)));
    group::assignors::warn_of_unknown(values, warnings);
    errors.extend(classes::check(values, warnings).into_iter().map(|error| placed(values, error)));
    let (message, request) = (values.long("message.max.bytes"), values.long("socket.request.max.bytes"));
    if message > request {
        warnings.push(format!(
            "message.max.bytes={message} is more than socket.request.max.bytes={request}: no larger request is read, so no \
             batch above that size can arrive."
        ));
    }
}

fn check_dirs(values: &Values, errors: &mut Vec<ConfigError>) {
    let key = if values.effective("log.dirs").is_some_and(|dirs| !dirs.is_empty()) { "log.dirs" } else { "log.dir" };
    if values.list(key).iter().all(String::is_empty) {
        errors.push(fault(values, key, format!("{key} is empty: set it to a data directory.")));
    }
}

const CORDONED: &str = "cordoned.log.dirs";

fn check_cordoned(values: &Values, errors: &mut Vec<ConfigError>) {
    let key = if values.effective("log.dirs").is_some_and(|dirs| !dirs.is_empty()) { "log.dirs" } else { "log.dir" };
    let (dirs, cordoned) = (values.list(key), values.list(CORDONED));
    if cordoned == ["*"] {
        return;
    }
    let missing: Vec<&str> = cordoned.iter().filter(|dir| !dirs.contains(dir)).map(String::as_str).collect();
    if !missing.is_empty() {
        let message = format!(
            "All entries in {CORDONED} must be present in {key}, or it must be *. Missing entries: {}; {key}={}",
            missing.join(","),
            dirs.join(",")
        );
        errors.push(fault(values, CORDONED, message));
    }
}

/// Settings whose silent neglect would leave a hole.
fn check_promises(values: &Values, errors: &mut Vec<ConfigError>) {
    errors.extend(remote::contradiction(values).map(|(key, message)| fault(values, key, message)));
}

fn fault(values: &Values, key: &str, message: String) -> ConfigError {
    placed(values, ConfigError::new(key, values.effective(key), message))
}

fn placed(values: &Values, error: ConfigError) -> ConfigError {
    match values.fixed.get(&error.key) {
        Some(given) => error.at(&given.origin),
        None => error,
    }
}
