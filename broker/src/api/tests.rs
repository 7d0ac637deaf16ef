mod admin;
mod authorization;
mod envelope;
mod failover;
mod fetch_replica;
mod leader_hints;
mod reassignment;
mod sample_requests;
mod share_requests;

use super::*;

#[test]
fn each_api_has_one_row_in_ascending_order() {
    assert!(TABLE.windows(2).all(|pair| pair[0].key < pair[1].key));
}

#[test]
fn each_key_finds_its_own_row_or_none() {
    for key in i16::MIN..=i16::MAX {
        assert_eq!(find(key).map(|row| row.name), supported().find(|row| row.key == key).map(|row| row.name));
    }
}

#[test]
fn each_row_names_what_the_api_asks_for() {
    let without: Vec<_> = TABLE.iter().filter(|row| row.rights.is_none()).map(|row| row.name).collect();
    assert_eq!(without, [""; 0], "what may who uses them? Add .asks(&[...])");
}

#[test]
fn controllers_tell_and_change_settings() {
    // `kafka-configs.sh --bootstrap-controller` looks at those of a node before it changes them (KIP-919).
    for name in ["DescribeConfigs", "AlterConfigs", "IncrementalAlterConfigs"] {
        let row = TABLE.iter().find(|row| row.name == name);
        assert!(row.is_some_and(|row| row.scope.is_served(Serving::Controller)), "{name}");
    }
}

#[test]
fn no_row_promises_more_than_the_message_codec_decodes() {
    for row in TABLE {
        assert!(row.min <= row.max, "{}", row.name);
    }
}
