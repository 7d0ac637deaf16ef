use jackdaw_admin::groups::lag::PartitionLag;
use jackdaw_admin::survey::Cause;

use super::*;

fn value<'a>(sheet: &'a Sheet, row: usize, key: &str) -> &'a Value {
    &sheet.rows[row].values[sheet.subject.columns().iter().position(|column| column.key == key).unwrap()]
}

#[test]
fn a_dead_broker_is_marked_and_its_rates_are_unknown() {
    let alive = Node { id: 1, broker: Some("active"), ..Node::default() };
    let dead = Node { id: 2, silent: Some("timed out".to_owned()), ..alive.clone() };
    let status = Status { nodes: vec![alive, dead], ..Status::default() };
    let sheet = broker_sheet(&status, &health::problems(&status), &Rates::default(), &[]);
    assert_eq!([sheet.rows[0].has_trouble, sheet.rows[1].has_trouble], [false, true]);
    assert_eq!(value(&sheet, 1, "state"), "unreachable");
    assert!(value(&sheet, 1, "bytes_in_per_second").is_null());
}

#[test]
fn the_clients_of_apache_kafka_are_unknown() {
    let error = ClientError::Unsupported { address: String::new(), api: "DescribeClients", ours: 0..=0, theirs: None };
    let sheet = client_sheet(&Clients { unknown: vec![Unknown::new("the clients", &error)], ..Clients::default() });
    assert!(!sheet.is_known && sheet.notes[0].contains("does not support DescribeClients"));
}

#[test]
fn the_connections_of_a_client_are_summed_and_nodes_are_left_out() {
    let app = Connected { client_id: "app".to_owned(), requests_per_second: 2.0, ..Connected::default() };
    let connections = vec![app.clone(), app, Connected { is_node: true, ..Connected::default() }];
    let sheet = client_sheet(&Clients { brokers: vec![1], connections, ..Clients::default() });
    assert_eq!(sheet.rows.len(), 1);
    assert_eq!((value(&sheet, 0, "requests_per_second"), value(&sheet, 0, "connections")), (&json!(4.0), &json!(2)));
}

#[test]
fn no_disk_wait_is_zero_only_if_every_broker_reports_them() {
    let mut clients = Clients { brokers: vec![1], connections: vec![Connected::default()], ..Clients::default() };
    assert_eq!(value(&client_sheet(&clients), 0, "disk_wait_share"), &json!(0.0));
    let (what, reason) = ("the disk waits".to_owned(), "an earlier release".to_owned());
    clients.disk_waits.unknown.push(Unknown { what, cause: Cause::Unsupported, reason });
    let sheet = client_sheet(&clients);
    assert!(value(&sheet, 0, "disk_wait_share").is_null() && sheet.notes[0].contains("an earlier release"));
}

#[test]
fn a_group_with_an_unknown_partition_is_not_caught_up() {
    let group = |lags: [Option<i64>; 2]| GroupLag {
        offsets: lags.map(|lag| PartitionLag { lag, ..PartitionLag::default() }).to_vec(),
        ..GroupLag::default()
    };
    let sheet = group_sheet(&Groups { groups: vec![group([Some(0), None]), group([Some(0); 2])], unknown: Vec::new() });
    assert_eq!((value(&sheet, 0, "lag"), value(&sheet, 1, "lag")), (&Value::Null, &json!(0)));
}

#[test]
fn a_partial_lag_is_shown_as_a_bound() {
    let offsets = [Some(2988), None].map(|lag| PartitionLag { lag, ..PartitionLag::default() }).to_vec();
    let sheet = group_sheet(&Groups { groups: vec![GroupLag { offsets, ..GroupLag::default() }], unknown: Vec::new() });
    assert_eq!(sheet.rows[0].text(1, &sheet.subject.columns()[1]), ">=2,988");
}
