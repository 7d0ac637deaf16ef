use super::*;

/// Every state, under its name in [`TABLE`]. A retry has the name of the first attempt.
fn states() -> Vec<(&'static str, State)> {
    let error = Arc::<str>::from("the disk is full");
    let mut states = vec![
        ("absent", State::Absent),
        ("withheld", State::Withheld(None)),
        ("failed", State::Failed(error.clone())),
        ("open", State::Open),
    ];
    for last_error in [None, Some(error)] {
        states.push(("awaiting", State::AwaitingCopyId { log: None, last_error: last_error.clone() }));
        states.push(("creating", State::Creating { last_error }));
    }
    states
}

/// States, facts and action. The facts are `is_assigned`, `was_assigned`, `is_replaceable`, `must_withhold` and `at_startup`,
/// each as `y`, `n`, or `-` for both.
const TABLE: &[(&str, &str, Action)] = &[
    ("absent", "n----", Action::Keep),
    ("absent", "yyn--", Action::Keep),
    ("absent", "yyy-n", Action::Open),
    ("absent", "yyy-y", Action::Inspect),
    ("absent", "yn--n", Action::Open),
    ("absent", "yn--y", Action::Inspect),
    ("withheld", "---y-", Action::Keep),
    ("withheld", "y--n-", Action::Open),
    ("withheld", "n--n-", Action::Remove),
    ("awaiting creating failed open", "y----", Action::Keep),
    ("awaiting creating failed open", "n----", Action::Remove),
];

#[test]
fn every_state_and_combination_of_facts_has_exactly_the_action_of_the_table() {
    for (name, state) in states() {
        for bits in 0..32 {
            let values: [bool; 5] = std::array::from_fn(|fact| (bits >> fact) & 1 == 1);
            let [is_assigned, was_assigned, is_replaceable, must_withhold, at_startup] = values;
            let facts = Facts { is_assigned, was_assigned, is_replaceable, must_withhold, at_startup };
            let holds =
                |pattern: &str| pattern.chars().zip(values).all(|(it, value)| it == '-' || (it == 'y') == value);
            let rows = TABLE.iter().filter(|(names, pattern, _)| names.contains(name) && holds(pattern));
            let expected: Vec<Action> = rows.map(|row| row.2).collect();
            assert_eq!(expected, [next_action(&state, facts)], "{name}, {facts:?}");
        }
    }
}

#[test]
fn a_replica_keeps_its_error_during_a_retry_and_reports_it_once() {
    let mut replicas = Replicas::default();
    replicas.grow_to(2);
    replicas.begin_creation(1);
    assert!(replicas.fail(1, "full".into()));
    replicas.await_copy_id(1, None);
    assert_eq!(Vec::from_iter(replicas.errors()), [(1, &Arc::from("full"))]);
    assert!(!replicas.state(1).is_first_attempt());
    replicas.begin_creation(1);
    assert!(!replicas.fail(1, "still full".into()));
}
