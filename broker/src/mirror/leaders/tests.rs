use jackdaw_protocol::messages::{AlterMirrorRequest, StrBytes};

use crate::testing::{TestBroker, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_continues_after_a_panic_of_each_of_its_tasks() {
    let (source, target) = (TestBroker::start(&[]).await, TestBroker::start(&[]).await);
    source.create("t", 1, &[("retention.ms", "-1")]);
    source.append("t", &[1]);
    let request = AlterMirrorRequest::default()
        .with_name("m".into())
        .with_action("create".into())
        .with_bootstrap_servers(Some(vec![StrBytes::from_string(format!("127.0.0.1:{}", source.port()))]))
        .with_topic_patterns(Some(vec!["t".into()]));
    let response = target.ask(0, request).await;
    assert_eq!(response.error_code, 0, "{response:?}");
    let has_copied = |end| target.broker().topics.find("t", 0).is_ok_and(|it| it.log().log_end_offset() == end);
    until("the first record is copied", || has_copied(1)).await;

    let supervisor = &target.broker().supervisor;
    for (name, end) in ["mirror-copier", "mirror-leaders", "mirror-poller", "mirror-sources"].into_iter().zip(2..) {
        supervisor.inject_panic(name);
        until(name, || supervisor.reports().iter().any(|it| it.name == name && it.failures == 1)).await;
        source.append("t", &[end]);
        until(&format!("a record is copied after the panic of {name}"), || has_copied(end)).await;
    }
}
