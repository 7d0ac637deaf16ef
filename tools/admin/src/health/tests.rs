use jackdaw_client::ClientError;

use super::*;
use crate::disks::Disk;

fn kinds(status: &Status) -> Vec<ProblemKind> {
    problems(status).iter().map(|problem| problem.kind).collect()
}

#[test]
fn each_state_of_a_node_has_its_problem() {
    let good = Node { broker: Some("active"), quorum: Some("follower"), lag: Some(1), ..Node::default() };
    let offline = Disk { offline: true, ..Disk::default() };
    for (node, expected) in [
        (good.clone(), None),
        (Node { broker: Some("fenced"), ..good.clone() }, Some(ProblemKind::DeadNode)),
        (Node { silent: Some("timeout".to_owned()), ..good.clone() }, Some(ProblemKind::DeadNode)),
        (Node { broker: None, heard_ms_ago: Some(9_000), ..good.clone() }, Some(ProblemKind::DeadNode)),
        (Node { lag: Some(5_000), ..good.clone() }, Some(ProblemKind::LaggingVoter)),
        (Node { disks: Some(vec![offline]), ..good.clone() }, Some(ProblemKind::OfflineLogDirectory)),
    ] {
        assert_eq!(kinds(&Status { nodes: vec![node], ..Status::default() }), Vec::from_iter(expected));
    }
}

#[test]
fn a_replica_that_a_reassignment_adds_is_not_a_problem() {
    let of = |leader, in_sync: &[i32], adding: &[i32]| {
        let (replicas, in_sync, adding) = (vec![1, 2, 3], in_sync.to_vec(), adding.to_vec());
        let partition = Troubled { leader, replicas, in_sync, adding, min_in_sync: Some(2), ..Troubled::default() };
        kinds(&Status {
            nodes: (1..=3).map(|id| Node { id, ..Node::default() }).collect(),
            troubled: vec![partition],
            ..Status::default()
        })
    };
    assert!(of(1, &[1, 2], &[3]).is_empty());
    assert_eq!(of(1, &[1, 2], &[]), [ProblemKind::UnderReplicated]);
    assert_eq!(of(1, &[1], &[]), [ProblemKind::UnderMinIsr, ProblemKind::UnderReplicated]);
    assert_eq!(of(-1, &[], &[]), [ProblemKind::OfflinePartitions]);
}

#[test]
fn a_broker_that_only_replica_lists_name_is_dead() {
    let partition = Troubled { leader: 1, replicas: vec![1, 2], in_sync: vec![1], ..Troubled::default() };
    let found = problems(&Status { troubled: vec![partition], ..Status::default() });
    assert_eq!((found[0].kind, found[0].node), (ProblemKind::DeadNode, Some(2)));
}

#[test]
fn a_denied_request_does_not_mean_that_there_is_no_controller() {
    let of = |code| kinds(&Status { controller_error: Some(ClientError::kafka("", code, None)), ..Status::default() });
    assert!(of(31).is_empty());
    assert_eq!(of(41), [ProblemKind::NoController]);
}

#[test]
fn voter_that_was_never_added_again_gets_a_warning() {
    let warnings = |nodes: &[(&'static str, bool)]| {
        let node = |(id, &(role, is_controller)): (i32, &(&'static str, bool))| {
            let stats = Some(NodeStats { is_controller, ..NodeStats::default() });
            Node { id, quorum: Some(role), stats, ..Node::default() }
        };
        quorum_warnings(&Status { nodes: (1..).zip(nodes).map(node).collect(), ..Status::default() }).concat()
    };
    let (leader, follower) = (("leader", true), ("follower", true));
    assert_eq!(warnings(&[leader, follower, follower, ("observer", false)]), "");
    assert!(
        warnings(&[leader, follower, ("observer", true)]).starts_with("node 3 is a controller, but not one of the 2")
    );
    assert!(warnings(&[leader, follower, ("observer", false)]).starts_with("the quorum has 2 voters"));
}
