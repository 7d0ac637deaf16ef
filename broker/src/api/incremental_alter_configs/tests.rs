#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_many_topics_are_one_change_of_the_metadata() {
    const TOPICS: usize = 50;
    let test = TestBroker::start(&[]).await;
    let names: Vec<String> = (0..TOPICS).map(|at| format!("t{at}")).collect();
    names.iter().for_each(|name| test.create(name, 1, &[]));
    let published = Arc::new(AtomicUsize::new(0));
    let publishing = published.clone();
    test.broker().topics.on_publish(Arc::new(move |_| {
        publishing.fetch_add(1, Ordering::Relaxed);
    }));
    let before = published.load(Ordering::Relaxed);
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let resource = |name: &str| {
        let config = AlterableConfig::default().with_name(text("retention.ms")).with_value(Some(text("7")));
        let resource = AlterConfigsResource::default().with_resource_type(Resource::Topic as i8);
        resource.with_resource_name(text(name)).with_configs(vec![config])
    };
    let resources = names.iter().map(String::as_str).chain(["nowhere"]).map(resource).collect();
    let answer = test.ask(1, IncrementalAlterConfigsRequest::default().with_resources(resources)).await;
    let codes: Vec<i16> = answer.responses.iter().map(|one| one.error_code).collect();
    assert_eq!(codes[..TOPICS], [0; TOPICS]);
    assert_eq!(
        codes[TOPICS..],
        [ResponseError::UnknownTopicOrPartition.code()],
        "one that fails leaves the others alone"
    );
    let image = test.broker().topics.image();
    assert!(names.iter().all(|name| image.topic(name).unwrap().configs["retention.ms"] == "7"));
    let times = published.load(Ordering::Relaxed) - before;
    assert!(times < TOPICS / 10, "{times} times");
}
