#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::convert::Infallible;

use jackdaw_broker_core::config::alter::Settings;

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn a_boolean_that_was_stored_as_it_was_written_is_stored_as_one() {
    let as_one = |value: &str| Settings::from([("unclean.leader.election.enable".to_owned(), value.to_owned())]);
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let (broker, written) = (test.broker(), as_one("True"));
    written.iter().for_each(|(name, value)| test.configure("t", name, value));
    broker.topics.alter_broker_configs::<Infallible>(None, false, |_| Ok(written.clone())).unwrap();
    store_settings_alike(broker);
    let image = broker.topics.image();
    assert_eq!((&image.topic("t").unwrap().configs, &*image.cluster_configs), (&as_one("true"), &as_one("true")));
}
