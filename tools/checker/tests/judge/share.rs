//! The rules of share groups.

use jackdaw_checker::entry::{EntryType, Function};
use jackdaw_checker::{Kind, read};
use serde_json::{Value, json};

use crate::script::Script;

/// A log with the values 10 and 11 at offsets 0 and 1.
fn log() -> Script {
    let mut script = Script::new();
    script.send(0, json!([["send", "a", [0, 10]], ["send", "a", [1, 11]]]));
    script.poll(9, json!({"a": [[0, 10], [1, 11]]})).group("g");
    script
}

impl Script {
    fn share(&mut self, process: u32, node: &str, outcome: EntryType, micro: Value) -> &mut Script {
        self.op(process, Function::Poll, outcome, json!([micro]));
        self.entries.last_mut().unwrap().node = Some(node.to_owned());
        self
    }

    /// Acquires offset 0.
    fn acquire(&mut self, process: u32, node: &str, count: u16) -> &mut Script {
        self.share(process, node, EntryType::Ok, json!(["acquire", "a", [[0, 10, count]]]))
    }

    fn acknowledge(&mut self, process: u32, node: &str, verb: &str, outcome: EntryType) -> &mut Script {
        self.share(process, node, outcome, json!([verb, "a", 0, 0]))
    }

    fn finished(&mut self, offset: i64) -> &mut Script {
        self.observe(8, json!([["finished", "a", offset, 5]]))
    }
}

fn acknowledged(verb: &str, outcome: EntryType) -> Script {
    let mut script = log();
    script.acquire(1, "x", 2).acknowledge(1, "x", verb, outcome);
    script
}

#[test]
fn a_record_may_be_released_and_then_accepted() {
    let mut script = acknowledged("release", EntryType::Ok);
    script.acquire(2, "x", 3).acknowledge(2, "x", "accept", EntryType::Ok).finished(1).assert_clean();
    for kind in [Kind::ShareRedelivered, Kind::DeliveryCountRegressed, Kind::ShareLost] {
        assert!(script.report().is_exercised(kind) && !log().report().is_exercised(kind));
    }
}

#[test]
fn a_delivery_after_a_successful_accept_is_found() {
    acknowledged("accept", EntryType::Ok).acquire(2, "x", 3).assert_finds(&[Kind::ShareRedelivered]);
    acknowledged("accept", EntryType::Info).acquire(2, "x", 3).assert_clean();
    acknowledged("accept", EntryType::Ok).group("other").acquire(2, "x", 1).assert_clean();
}

#[test]
fn a_fetch_that_was_sent_before_the_accept_may_return_after_it() {
    let mut script = acknowledged("accept", EntryType::Ok);
    script.share(2, "x", EntryType::Ok, json!(["acquire", "a", [[0, 10, 1]], 0]));
    script.acknowledge(2, "x", "accept", EntryType::Ok).assert_clean();
}

#[test]
fn a_redelivery_by_another_broker_is_an_anomaly_once_that_broker_proves_to_be_the_leader() {
    let mut script = acknowledged("accept", EntryType::Ok);
    script.acquire(2, "y", 1).acknowledge(2, "y", "accept", EntryType::Info).assert_finds(&[Kind::ShareStaleDelivery]);
    assert!(script.report().valid);
    let mut script = acknowledged("accept", EntryType::Ok);
    script.acquire(2, "y", 1).acknowledge(2, "y", "accept", EntryType::Ok).assert_finds(&[Kind::ShareRedelivered]);
}

#[test]
fn an_acknowledgement_belongs_to_the_delivery_from_its_own_broker() {
    let mut script = acknowledged("release", EntryType::Ok);
    script.acquire(1, "x", 3).acquire(1, "y", 1).acknowledge(1, "x", "accept", EntryType::Ok);
    script.assert_finds(&[Kind::ShareStaleDelivery]);
}

#[test]
fn the_delivery_count_must_rise_only_after_a_successful_release() {
    acknowledged("release", EntryType::Ok).acquire(2, "x", 2).assert_finds(&[Kind::DeliveryCountRegressed]);
    acknowledged("release", EntryType::Info).acquire(2, "x", 1).assert_clean();
}

#[test]
fn a_finished_record_needs_an_accept_or_the_delivery_limit() {
    log().finished(0).assert_clean();
    log().finished(1).assert_finds(&[Kind::ShareLost]);
    acknowledged("accept", EntryType::Ok).finished(2).assert_finds(&[Kind::ShareLost]);
    acknowledged("accept", EntryType::Fail).finished(1).assert_finds(&[Kind::ShareLost]);
    acknowledged("release", EntryType::Ok).finished(1).assert_finds(&[Kind::ShareLost]);
    acknowledged("accept", EntryType::Info).finished(1).assert_clean();
    log().acquire(1, "x", 5).finished(1).assert_clean();
}

#[test]
fn an_acquired_record_must_be_the_one_in_the_log() {
    let acquired = |outcome: EntryType, offset: i64, value: i64| {
        let mut script = log();
        script.op(0, Function::Send, outcome, json!([["send", "a", 12]]));
        script.share(1, "x", EntryType::Ok, json!(["acquire", "a", [[offset, value, 1]]]));
        script
    };
    acquired(EntryType::Info, 2, 12).assert_clean();
    acquired(EntryType::Info, 2, 13).assert_finds(&[Kind::PhantomRead]);
    acquired(EntryType::Fail, 2, 12).assert_finds(&[Kind::AbortedRead]);
    acquired(EntryType::Info, 0, 11).assert_finds(&[Kind::InconsistentOffsets]);
    let mut script = acquired(EntryType::Info, 2, 12);
    script.final_phase().poll(7, json!({"a": [[0, 10], [1, 11]]})).assert_finds(&[Kind::LostWrite]);
}

#[test]
fn an_invalid_acknowledgement_is_rejected() {
    for (fields, expected) in [
        (r#""ops":[["accept","a",0,1]]"#, "\"accept\" requires a group"),
        (r#""group":"g","ops":[["release","a",2,1]]"#, "the last offset, 1, is below the first, 2"),
        (r#""group":"g","ops":[["accept","a",0]]"#, "the last offset is missing"),
    ] {
        let line = format!(r#"{{"time":1,"process":0,"type":"invoke","f":"poll",{fields}}}"#);
        let error = read(line.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
