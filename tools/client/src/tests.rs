use super::*;

#[test]
fn a_client_that_stays_dials_no_broker_that_it_has_only_heard_of() {
    let [first, second] = ["a:9092", "b:9092"].map(str::to_owned);
    let state = State { addresses: [(1, first.clone()), (2, second.clone())].into(), ..State::default() };
    let (security, unused) = (Arc::default(), Mutex::default());
    let client = Client {
        bootstrap: vec![first.clone()],
        roams: true,
        security,
        client_id: CLIENT_ID.into(),
        state: unused,
        denials: None,
        api_timeout: Duration::MAX,
    };
    assert_eq!(client.known(&state), [first.clone(), second]);
    assert_eq!(client.stay().known(&state), [first]);
}
