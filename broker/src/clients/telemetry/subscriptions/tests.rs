use super::*;

pub(crate) fn client(client_id: &str) -> Client {
    Client {
        instance_id: Uuid::from_u128(7),
        principal: "User:ann".into(),
        client_id: client_id.into(),
        software: Some(Software::new("librdkafka", "2.16.1")),
        address: "10.0.0.1:5000".parse().unwrap(),
    }
}

/// Subscriptions by their `match`, `metrics` and `interval.ms`.
fn stored(subscriptions: &[[&str; 3]]) -> Arc<NamedConfigs> {
    let mut stored = NamedConfigs::new();
    for (number, values) in subscriptions.iter().enumerate() {
        let configs = ["match", "metrics", "interval.ms"].into_iter().zip(values);
        stored.insert(number.to_string(), configs.map(|(key, value)| (key.to_owned(), (*value).to_owned())).collect());
    }
    Arc::new(stored)
}

#[test]
fn a_client_gets_the_union_and_the_shortest_interval_of_the_subscriptions_that_it_matches() {
    let mut subscriptions = Subscriptions::default();
    subscriptions.follow(&stored(&[
        ["", "b., a.", "60000"],
        ["client_id=app|web, client_software_name = librd.*", "c.,a.", "5000"],
        ["client_id=app,client_source_address=10\\.0\\.0\\.2", "never.", "100"],
        ["client_id=all,client_instance_id=A+Bw,client_source_port=5000", "*", "3600000"],
        ["client_id=(?!java).*", "never.", "100"],
    ]));
    let of = |client_id| {
        let subscription = subscriptions.of(&client(client_id));
        (subscription.metrics.join(" "), subscription.interval_ms)
    };
    assert_eq!(of("app"), ("a. b. c.".to_owned(), 5_000));
    assert_eq!(of("application"), ("a. b.".to_owned(), 60_000));
    assert_eq!(of("all"), ("*".to_owned(), 60_000));
}

#[test]
fn the_subscription_id_changes_only_with_what_the_client_is_to_push() {
    let mut subscriptions = Subscriptions::default();
    let mut id = |rules: &[[&str; 3]]| {
        subscriptions.follow(&stored(rules));
        subscriptions.of(&client("app")).id
    };
    let (none, first) = (id(&[]), id(&[["", "a.", "1000"]]));
    assert_eq!(id(&[["", "a.", "1000"], ["client_id=web", "b.", "100"]]), first);
    assert_ne!(id(&[["", "a.", "2000"]]), first);
    assert_ne!(id(&[["", "b.", "1000"]]), first);
    assert_eq!(id(&[]), none);
}
