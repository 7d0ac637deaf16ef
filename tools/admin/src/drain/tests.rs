use super::*;

/// Voters 1 to 3, and broker 4.
fn cluster(fenced: &[i32]) -> Status {
    let node = |id| Node {
        id,
        broker: Some(if fenced.contains(&id) { "fenced" } else { "active" }),
        quorum: Some(if id < 4 { "follower" } else { "observer" }),
        lag: Some(0),
        ..Node::default()
    };
    Status { nodes: (1..=4).map(node).collect(), ..Status::default() }
}

#[test]
fn a_broker_is_safe_to_stop_only_without_replicas_and_if_the_quorum_survives() {
    for (id, fenced, left, is_moving, expected) in [
        (4, &[][..], 6, true, Some("Draining, 6 replicas left")),
        (4, &[], 1, false, Some("Cordoned, 1 replica left")),
        (4, &[2], 0, false, Some("Drained, safe to stop")),
        (3, &[], 0, false, Some("Drained, safe to stop")),
        (3, &[2], 0, false, Some("Drained, but the metadata quorum needs it")),
        (4, &[4], 0, false, Some("Down, no replicas left")),
        (4, &[4], 6, false, None),
    ] {
        let status = cluster(fenced);
        let drain = Drain::new(&status, &status.nodes[id - 1], left, is_moving);
        assert_eq!(drain.map(|it| it.to_string()).as_deref(), expected, "{id} {fenced:?}");
        if let Some(Drain { state, .. }) = drain {
            assert_eq!(serde_json::json!(state), state.name());
        }
    }
}
