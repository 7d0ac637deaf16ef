//! `jackdaw apply` and `jackdaw export` have the same results on both.

use std::net::SocketAddr;
use std::process::Command;

use jackdaw_test_support::kafka::{CURRENT, Kafka};
use jackdaw_test_support::{Options, broker, commands};

const SHOP: &str = include_str!("../../../tools/tests/cli/apply/shop.yaml");
const SECRET: &str = "--- {kind: Secret, metadata: {name: billing}, stringData: {password: hunter2}}";
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

fn run(address: SocketAddr, arguments: &str, input: &str) -> String {
    let mut command = Command::new(broker::binary());
    commands::run(command.args(arguments.split(' ')).arg(format!("-b{address}")), input).expect(0).out
}

#[test]
fn a_second_plan_is_empty_and_exports_are_equal() {
    let kafka = Kafka::start(CURRENT, &[&format!("authorizer.class.name={AUTHORIZER}"), "super.users=User:ANONYMOUS"]);
    let ours = Options::new().set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS").start();
    let changed = SHOP.replace("partitions: 3", "partitions: 4").replace("[Read,", "[Write,").replace("2d", "3d");
    for text in [SHOP, &changed.replace("producerByteRate", "consumerByteRate").replace("preallocate", "#")] {
        run(kafka.address(), "apply -", text);
        assert_eq!(run(kafka.address(), "apply -", text), "no changes\n");
        let exported = run(kafka.address(), "export", "");
        run(ours.address(), "apply -", &format!("{exported}{SECRET}"));
        assert_eq!(run(ours.address(), "export", ""), exported);
        assert_eq!(run(ours.address(), "apply -", text), "no changes\n");
    }
}
