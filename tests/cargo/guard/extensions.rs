//! Our own tagged fields: their recorded bytes, and the guard's check of each.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::LazyLock;

use jackdaw_balancer::status::Status;
use jackdaw_broker_core::controller::balancer::loads;
use jackdaw_broker_core::controller::log_election::ReplicaState::{Corrupt, Intact, Offline, Outdated, Recreated};
use jackdaw_broker_core::controller::log_election::{LogEnd, Report, decode_reports, encode_reports};
use jackdaw_broker_core::controller::registration::Extras;
use jackdaw_broker_core::metadata::write_times::DirTimes;
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::budget_report::BudgetReport;
use jackdaw_protocol::delay_report::{DegradedDirectory, DelayReport};
use jackdaw_protocol::disk_wait_report::DiskWaitReport;
use jackdaw_protocol::extensions::fields::{self, Declaration, Extended, Field, Json, Packed, StructurePath};
use jackdaw_protocol::extensions::values::*;
use jackdaw_protocol::guard::shape::{self, Holds};
use jackdaw_protocol::guard::{self, Fault, Kind};
use jackdaw_protocol::log_facts::LogFacts;
use jackdaw_protocol::messages::{BrokerHeartbeatRequest, BrokerRegistrationRequest, ListOffsetsRequest, Request};
use jackdaw_protocol::problem_report::ProblemReport;
use jackdaw_protocol::store_report::{StoreReport, TopicReport};
use jackdaw_protocol::symptom_report::SymptomReport;
use jackdaw_protocol::task_report::TaskReport;
use jackdaw_protocol::wire::Writer;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use uuid::Uuid;

const P: PartitionId = (Uuid::from_u128(0xf102_0304_0506_0708_090a_0b0c_0d0e_0f10), 3);
const Q: PartitionId = (Uuid::from_u128(7), i32::MAX);

/// The fields that were removed, by structure. Their recorded tags stay reserved.
const REMOVED: &[(StructurePath, &[&str])] = &[
    ((BrokerRegistrationRequest::KEY, Kind::Request, &[]), &["SUCCESSORS", "SUSPEND"]),
    ((BrokerHeartbeatRequest::KEY, Kind::Response, &[]), &["OLD_METADATA_VERSION"]),
    ((ListOffsetsRequest::KEY, Kind::Request, &[]), &["WANTS_LONGER_LOGS"]),
    (
        (ListOffsetsRequest::KEY, Kind::Response, &[]),
        &["COMMITTED_ENDS", "LONGER_LOGS", "RELATIONS", "SUSPENDED", "MISSING_LOGS"],
    ),
];

/// The name, tag and content of each recorded field.
fn recordings() -> impl Iterator<Item = (&'static str, i32, Vec<u8>)> {
    let lines = include_str!("extensions/recorded.txt").lines().filter(|it| !it.is_empty() && !it.starts_with('#'));
    lines.map(|line| {
        let mut words = line.split(' ');
        let [name, tag, hex] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let content = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
        (name, tag.parse().unwrap(), content.collect())
    })
}

fn recorded(name: &str) -> Vec<u8> {
    recordings().find(|it| it.0 == name).unwrap_or_else(|| panic!("{name} has no line in recorded.txt")).2
}

/// The recorded JSON, after it was parsed as `T`.
fn reencoded<T: Serialize + DeserializeOwned, const N: usize>(name: &str) -> Json<N> {
    Json::of(&Json::<N>::unpack(&mut &recorded(name)[..]).unwrap().parse::<T>().unwrap())
}

fn compare<S: Extended + Default, T: Packed + Debug + PartialEq>(name: &str, field: Field<S, T>, value: T) -> &str {
    let (tag, content) = field.encode(&value);
    let line = format!("{name} {tag} {content:x}");
    assert!(recordings().any(|it| it == (name, tag, content.to_vec())), "recorded.txt does not have: {line}");
    assert_eq!(field.decode(&content).as_ref(), Ok(&value), "{name}");
    assert_eq!(*S::default().with_field(field, value).tags(), [(tag, content)].into(), "{name}");
    name
}

macro_rules! compare_all {
    ($($($name:ident),+ => $value:expr;)*) => {
        BTreeSet::from([$($(compare(stringify!($name), fields::$name, $value)),+),*])
    };
}

#[test]
fn every_field_decodes_and_encodes_its_recorded_bytes() {
    let end = LogEnd { last_epoch: Some(4), end_offset: 90 };
    let states = [Intact(end), Recreated, Corrupt(end), Offline, Outdated(end)];
    let reports = states.map(|state| Report { partition: P, leader_epoch: 5, state });
    assert_eq!(decode_reports(&encode_reports(&reports)), reports);
    let store = StoreReport::default()
        .with_uptime_ms(9)
        .with_is_suspended(true)
        .with_topics(vec![TopicReport::default().with_name("t".into()).with_downloading(vec![3])]);
    let checked = compare_all! {
        SUSPECTS, OFFLINE, FULL, HUNG, DEGRADED, WANTS_COMMITTED_ENDS, WANTS_LOCAL_LOGS, CATCHING_UP => vec![P, Q];
        WANTS_ELECTIONS, WANTS_BALANCER, START_OVER, WANTS_STORE_REPORT, WANTS_LOG_FACTS, WANTS_SCHEMA_AUDIT, COPIED => ();
        UNDELETION_OFF, HEALING_OFF, IS_DEGRADED, WANTS_DELETED_TOPIC_BYTES, WANTS_FULL_BUDGETS, WANTS_PROBLEMS => ();
        WANTS_ABANDONED, IS_ABANDONED, IS_SYNC_REPORT, READS_SYNCED_OFFSET => ();
        METADATA_END, REPLICATED_OFFSET, REMOVAL_OFFSET, LOCAL_START, METADATA_VERSION, LOG_REPORTS_TERM,
            COPY_IDS_BASE, COPY_IDS_VERSION, REPLICA_COUNT, DELETION_HOLD, UNENFORCED_ACLS, ROLLED_BACK, POSSIBLE_LOSSES,
            CORRUPT_PARTITIONS, DELETED_TOPIC_BYTES, DISCARDED_ACKS, CLOCK => 4711;
        WANTS_DELETED_END, BY_ARRIVAL => ();
        DELETED_END, ARRIVAL, SYNCED_OFFSET => 4711;
        DRILL, IGNORED_CONDITIONS => 1;
        REPLICA, WANTS_REPLICA_COUNT, MIN_ISR, TRANSACTION_VERSION => 2;
        CORDONED, LOAD_IS_STORED, OLD_PASSWORD => true;
        REJECTION, CONTROLLER, ABSENT_DIRS => "höst:9093".to_owned();
        MISSED => vec![2, 3];
        WANTS_RECORD_TIMES, RECORD_TIMES => vec![5, -1, i64::MAX];
        RESUME => vec![Resumption { partition: P, broker: 2, broker_epoch: 30, partition_epoch: 4 }];
        LOG_REPORTS => encode_reports(&reports);
        COPY_IDS => vec![CopyIds { partition: P, id: 5, next: Some(6) }, CopyIds { partition: Q, id: 7, next: None }];
        POINTER_FORMAT => jackdaw_tiered::diskless::FORMAT;
        POINTERS => vec![Pointer { object: P.0, position: 12, len: 300, crc: 0xfedc_ba98 }; 2];
        COPY_SOURCE => CopySource { cleaned_offset: 70, kept_from: Some(20), epochs: vec![(4, 90), (3, 80)] };
        LOCAL_LOGS => vec![None, Some(LocalLog { start: 10, first_recent: 20, is_full: true })];
        STORE_REPORT => store;
        COMPARED => vec![PartitionInEpoch { topic_id: P.0, index: P.1, partition_epoch: 4 }];
        LOG_FACTS => LogFacts { log_end_offset: Some(90), segments: Some(2), ..Default::default() };
        EPOCH_HISTORY => LeaderEpochs { leader_epoch: 5, earlier: vec![(4, 90), (3, 80)] };
        REWIND => Rewind { epoch: 4, expire_timestamp_ms: None };
        IMPORTED_ITERATIONS => 4096;
        EXTRAS => reencoded::<Extras, _>("EXTRAS");
        WRITE_TIMES => reencoded::<DirTimes, _>("WRITE_TIMES");
        RECORDED_WRITE_TIMES => reencoded::<DirTimes, _>("RECORDED_WRITE_TIMES");
        LOAD_REPORT => reencoded::<loads::Report, _>("LOAD_REPORT");
        SCHEMA_AUDIT => reencoded::<Box<RawValue>, _>("SCHEMA_AUDIT");
        FAILED_TASKS => reencoded::<Vec<TaskReport>, _>("FAILED_TASKS");
        SYMPTOMS => reencoded::<Vec<SymptomReport>, _>("SYMPTOMS");
        FULL_BUDGETS => reencoded::<Vec<BudgetReport>, _>("FULL_BUDGETS");
        PROBLEMS => reencoded::<ProblemReport, _>("PROBLEMS");
        DISK_WAITS => reencoded::<DiskWaitReport, _>("DISK_WAITS");
        DELAYS => reencoded::<DelayReport, _>("DELAYS");
        CLUSTER_DELAYS => reencoded::<DelayReport, _>("CLUSTER_DELAYS");
        DEGRADED_DIRS => reencoded::<Vec<DegradedDirectory>, _>("DEGRADED_DIRS");
        RECOVERED_DIRS => reencoded::<Vec<DegradedDirectory>, _>("RECOVERED_DIRS");
        ELECTIONS => reencoded::<Box<RawValue>, _>("ELECTIONS");
        BALANCER => reencoded::<Status, _>("BALANCER");
    };
    let is_removed = |name: &&str| REMOVED.iter().any(|(_, names)| names.contains(name));
    let recorded_names = recordings().map(|it| it.0).filter(|name| !is_removed(name));
    for name in fields::ALL.iter().flat_map(|it| it.1).map(|it| it.name).chain(recorded_names) {
        assert!(checked.contains(name), "{name} needs a value in this test, and a line in recorded.txt");
    }
}

fn message((key, kind, _): StructurePath) -> &'static shape::Message {
    guard::api(key).map(|api| if kind == Kind::Request { &api.request } else { &api.response }).unwrap()
}

fn structure(path: StructurePath) -> &'static [shape::Field] {
    path.2.iter().fold(message(path).fields, |outer, name| match outer.iter().find(|it| it.name == *name) {
        Some(shape::Field { holds: Holds::Array { fields, .. }, .. }) => fields,
        _ => panic!("{path:?} has no array {name}"),
    })
}

fn paths() -> impl Iterator<Item = (StructurePath, &'static [Declaration])> {
    fields::ALL.iter().flat_map(|(paths, declared)| paths.iter().map(|path| (*path, *declared)))
}

/// Our own fields in a structure of the guard's tables.
pub(crate) fn declared_in(wanted: &[shape::Field]) -> &'static [Declaration] {
    static ALL: LazyLock<Vec<(&[shape::Field], &[Declaration])>> =
        LazyLock::new(|| paths().map(|(path, declared)| (structure(path), declared)).collect());
    ALL.iter().find(|it| std::ptr::eq(it.0, wanted)).map_or(&[], |it| it.1)
}

/// Writes a structure of zeros and empty values, with one element along `path`, and `tags` at its end.
fn write(out: &mut Writer, structure: &[shape::Field], version: i16, path: &[&str], tags: &[(u32, &[u8])]) {
    for field in structure.iter().filter(|it| it.tag < 0 && it.is_in(version)) {
        match field.holds {
            Holds::Scalar(scalar) => (0..scalar.width()).for_each(|_| out.i8(0)),
            Holds::Array { fields, .. } if path.first() == Some(&field.name) => {
                out.count(Some(1));
                write(out, fields, version, &path[1..], tags);
            }
            _ => out.count(Some(0)),
        }
    }
    out.tags(if path.is_empty() { tags } else { &[] });
}

fn check(path: StructurePath, tag: i32, content: &[u8]) -> Result<(), Fault> {
    let (message, mut out) = (message(path), Writer::new(true));
    write(&mut out, message.fields, message.newest, path.2, &[(tag.cast_unsigned(), content)]);
    let check = if path.1 == Kind::Request { guard::check_request } else { guard::check_response };
    check(path.0, message.newest, &out.finish()).map_err(|error| error.fault)
}

#[test]
fn the_guard_rejects_a_short_field_and_accepts_a_longer_or_unknown_one() {
    for (path, declared) in paths() {
        assert_eq!(check(path, 30_000, &[]), Ok(()), "{path:?}");
        for &Declaration { name, tag, min_bytes, .. } in declared {
            let content = recorded(name);
            assert_eq!(check(path, tag, &content), Ok(()), "{name}");
            assert_eq!(check(path, tag, &[&content[..], &[7]].concat()), Ok(()), "{name}");
            for remaining in 0..min_bytes {
                let fault = Fault::Truncated { claimed: min_bytes, remaining };
                assert_eq!(check(path, tag, &content[..remaining]), Err(fault), "{name}");
            }
            if let [outer @ .., _] = path.2 {
                assert_eq!(check((path.0, path.1, outer), tag, &[]), Ok(()), "{name} in another structure");
            }
        }
    }
}

#[test]
fn no_structure_has_a_tag_twice() {
    for (paths, declared) in fields::ALL {
        let mut tags: BTreeSet<_> = paths.iter().flat_map(|path| structure(*path)).map(|it| it.tag).collect();
        declared.iter().for_each(|field| assert!(tags.insert(field.tag), "the tag of {} is taken", field.name));
    }
}

#[test]
fn no_field_has_the_tag_of_a_removed_one() {
    for (path, names) in REMOVED {
        for name in *names {
            let (_, tag, _) = recordings().find(|it| it.0 == *name).unwrap();
            let taken = declared_in(structure(*path)).iter().find(|field| field.tag == tag);
            assert_eq!(taken.map(|field| field.name), None, "the tag of {name} is reserved");
        }
    }
}

#[test]
fn a_reader_ignores_what_follows_a_value_or_the_last_whole_entry() {
    let longer = |name| [recorded(name), vec![7]].concat();
    assert_eq!(fields::MIN_ISR.decode(&longer("MIN_ISR")), Ok(2));
    assert_eq!(fields::OFFLINE.decode(&longer("OFFLINE")), Ok(vec![P, Q]));
}

#[test]
fn an_entry_with_a_number_out_of_range_is_left_out() {
    let entries = vec![((P, i64::MAX), (30_i64, 4_i64)), ((Q, 2), (30, 4))].to_packed();
    let in_range = Resumption { partition: Q, broker: 2, broker_epoch: 30, partition_epoch: 4 };
    assert_eq!(fields::RESUME.decode(&entries), Ok(vec![in_range]));
}

#[test]
fn absent_and_default_values_are_not_sent() {
    let request = BrokerHeartbeatRequest::default().with_field(fields::CORDONED, None);
    let request = request.with_nondefault(fields::FULL, Vec::new()).with_nondefault(fields::MISSED, vec![2]);
    assert_eq!((request.tags().len(), request.field(fields::MISSED)), (1, Some(vec![2])));
}

#[test]
fn json_above_its_limit_is_not_parsed() {
    assert_eq!(Json::<3>::of(&999).parse::<i32>().unwrap(), 999);
    let error = Json::<3>::of(&1_000).parse::<i32>().unwrap_err();
    assert_eq!(error.to_string(), "invalid length 4, expected at most 3 bytes");
}
