//! `jackdaw user import` from the metadata log of a running Kafka.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::kafka::{CURRENT, Kafka};
use jackdaw_test_support::{Options, PATIENCE, broker};

fn jackdaw(line: &str, input: &str) -> Ended {
    commands::run(Command::new(broker::binary()).args(line.split(' ')), input)
}

#[test]
fn imported_users_authenticate_with_their_passwords_and_existing_ones_are_unchanged() {
    let kafka = Kafka::start(CURRENT, &[]);
    let theirs = kafka.address();
    for (user, password) in [("gone", "first"), ("admin", "theirs"), ("shop", "outdated"), ("shop", "secret")] {
        jackdaw(&format!("user add {user} --iterations 5000 -b {theirs}"), password).expect(0);
    }
    jackdaw(&format!("user remove gone -b {theirs}"), "").expect(0);
    let deadline = Instant::now() + PATIENCE;
    while jackdaw(&format!("user list -b {theirs}"), "").expect(0).out.contains("gone") {
        assert!(Instant::now() < deadline, "Kafka still lists the removed user");
        std::thread::sleep(Duration::from_millis(20));
    }

    let listeners = ["--listen", "PLAINTEXT://127.0.0.1:0", "--listen", "SASL_PLAINTEXT://127.0.0.1:0"];
    let options = listeners.into_iter().fold(Options::new(), Options::argument);
    let broker = options.set("sasl.enabled.mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512").start();
    let (ours, log) = (broker.address(), broker.said());
    jackdaw(&format!("user add admin -b {ours}"), "ours").expect(0);
    let import = format!("user import --from {} --yes -b {ours}", kafka.data_dir().display());
    let said = jackdaw(&import, "").expect(3).out;
    assert!(said.contains("skipped user admin") && said.contains("imported user shop") && !said.contains("gone"));

    let ready = log.lines().find_map(|line| line.strip_prefix("ready: listening on ")).unwrap();
    let secured = ready.split(", ").find_map(|listener| listener.strip_prefix("SASL_PLAINTEXT://")).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let is_admitted = |(user, password)| {
            let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
            let properties = format!(
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n\
                 sasl.jaas.config={module} username={user} password={password};"
            );
            std::fs::write(&file, properties).unwrap();
            jackdaw(&format!("topic list -b {secured} --command-config {}", file.path().display()), "").code == 0
        };
        let attempts = [("shop", "secret"), ("shop", "outdated"), ("admin", "ours"), ("admin", "theirs")];
        assert_eq!(attempts.map(is_admitted), [true, false, true, false], "{mechanism}");
    }
}
