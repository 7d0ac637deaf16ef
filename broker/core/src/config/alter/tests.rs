#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;

fn change(operation: Operation, name: &str, value: &str) -> Change {
    Change { name: name.to_owned(), operation: operation as i8, value: Some(value.to_owned()) }
}

fn settings(pairs: &[(&str, &str)]) -> Settings {
    pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

#[test]
fn set_and_delete_change_one_setting_and_leave_the_others() {
    let before = settings(&[("retention.ms", "1"), ("segment.ms", "2")]);
    let delete = Change { name: "segment.ms".into(), operation: 1, value: None };
    let after = apply(Kind::Topic, &before, &[change(Operation::Set, "retention.ms", "3"), delete]).unwrap();
    assert_eq!(after, settings(&[("retention.ms", "3")]));
}

#[test]
fn append_and_subtract_edit_lists_starting_from_the_default() {
    let append =
        |before: &Settings, value| apply(Kind::Topic, before, &[change(Operation::Append, "cleanup.policy", value)]);
    let both = append(&Settings::new(), "compact").unwrap();
    assert_eq!(both, settings(&[("cleanup.policy", "delete,compact")]));
    assert_eq!(append(&both, "compact").unwrap(), both);
    let subtract = [change(Operation::Subtract, "cleanup.policy", "delete")];
    assert_eq!(apply(Kind::Topic, &both, &subtract).unwrap(), settings(&[("cleanup.policy", "compact")]));
    assert_eq!(apply(Kind::Topic, &Settings::new(), &subtract).unwrap(), settings(&[("cleanup.policy", "")]));
}

#[test]
fn very_many_settings_and_elements_are_looked_through_at_once() {
    // To compare each with each would take an hour.
    let names: Vec<String> = (0..300_000).map(|number| format!("{number:07}")).collect();
    let changes: Vec<Change> = names.iter().map(|name| change(Operation::Set, name, "1")).collect();
    assert_eq!(check_shape(&changes), Ok(()));
    let all = names.join(",");
    assert_eq!(edit_list(&all, Operation::Append, &all), all);
    assert_eq!(edit_list(&all, Operation::Subtract, &all), "");
    let policy = table::topic()["cleanup.policy"];
    assert!(policy.check(&all).is_err());
}

#[test]
fn a_boolean_is_stored_as_one_whatever_its_case() {
    for (kind, name) in [(Kind::Topic, "preallocate"), (Kind::Broker, "unclean.leader.election.enable")] {
        let after = apply(kind, &Settings::new(), &[change(Operation::Set, name, " True ")]).unwrap();
        assert_eq!(after, settings(&[(name, "true")]));
    }
}

#[test]
fn list_operations_on_other_settings_are_refused() {
    let error = apply(Kind::Topic, &Settings::new(), &[change(Operation::Append, "retention.ms", "1")]).unwrap_err();
    assert_eq!(error.to_string(), "Can't APPEND to key retention.ms because its type is not LIST.");
    assert!(matches!(error, AlterError::Config(_)));
}

#[test]
fn unknown_names_are_refused_with_the_nearest_but_can_be_deleted() {
    for (kind, name, hint) in [
        (Kind::Topic, "retention.mss", "Did you mean retention.ms?"),
        (Kind::Broker, "log.retention.mss", "Did you mean log.retention.ms?"),
        (Kind::Group, "consumer.session.timeout", "Did you mean consumer.session.timeout.ms?"),
    ] {
        let error = apply(kind, &Settings::new(), &[change(Operation::Set, name, "1")]).unwrap_err();
        assert!(matches!(&error, AlterError::Config(_)) && error.to_string().contains(hint), "{error}");
        let delete = Change { name: name.to_owned(), operation: 1, value: None };
        assert_eq!(apply(kind, &settings(&[(name, "1")]), &[delete]), Ok(Settings::new()));
    }
}

#[test]
fn a_broker_setting_that_needs_a_restart_is_a_bad_request() {
    let error = apply(Kind::Broker, &Settings::new(), &[change(Operation::Set, "num.partitions", "3")]).unwrap_err();
    assert!(matches!(&error, AlterError::Request(text) if text.contains("restart")), "{error}");
}

#[test]
fn the_same_name_twice_a_missing_value_and_an_unknown_operation_are_bad_requests() {
    let set = change(Operation::Set, "retention.ms", "1");
    let null = Change { value: None, ..set.clone() };
    let odd = Change { operation: 9, ..set.clone() };
    for (changes, text) in [
        (vec![set.clone(), set.clone()], "Error due to duplicate config keys"),
        (vec![null], "Null value not supported for : retention.ms"),
        (vec![odd], "Unknown operations type 9"),
    ] {
        assert_eq!(apply(Kind::Topic, &Settings::new(), &changes), Err(AlterError::Request(text.to_owned())));
    }
}
