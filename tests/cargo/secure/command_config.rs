//! The commands of `jackdaw` at listeners with TLS or a login, by the client properties that `--command-config` names.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Broker, requests};
use rcgen::SanType;

use crate::support::{Authority, Files, address_of, start};
use crate::tls::with_certificate;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

/// A broker with a listener of each kind, and what a client needs to be let in, but for the protocol.
fn with_all_listeners(files: &Files) -> (Broker, String) {
    with_all_listeners_and(files, &[])
}

fn with_all_listeners_and(files: &Files, more: &[(&str, &str)]) -> (Broker, String) {
    let authority = Authority::new("test");
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let truststore = files.write("truststore.pem", authority.pem());
    let users = format!("{MODULE} required user_alice=\"geheim\";");
    let listeners = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
    ];
    let properties = format!(
        "ssl.truststore.type=PEM\nssl.truststore.location={truststore}\nsasl.mechanism=PLAIN\n\
         sasl.jaas.config={MODULE} required \\\n    username=\"alice\" password=\"geheim\";\n"
    );
    (start(&listeners, &[&settings[..], more].concat()), properties)
}

/// Starts a command with these properties at the broker's listener of that name.
fn spawn(files: &Files, broker: &Broker, listener: &str, properties: &str, arguments: &[&str]) -> Child {
    spawn_at(files, address_of(broker, listener), properties, arguments)
}

fn spawn_at(files: &Files, address: SocketAddr, properties: &str, arguments: &[&str]) -> Child {
    let path = files.write("client.properties", properties);
    let address = address.to_string();
    let mut command = Command::new(binary());
    command.args(arguments).args(["--bootstrap-server", &address, "--command-config", &path]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// The same, to its end.
fn run(files: &Files, broker: &Broker, listener: &str, properties: &str, arguments: &[&str], input: &str) -> Output {
    let mut child = spawn(files, broker, listener, properties, arguments);
    // A command that reads nothing may have ended.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

#[test]
fn a_command_is_let_in_by_every_security_protocol() {
    let files = Files::new();
    let (broker, properties) = with_all_listeners(&files);
    for protocol in ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "sasl_ssl"] {
        let properties = format!("security.protocol={protocol}\n{properties}");
        let said = |arguments: &[&str], input: &str| {
            let output = run(&files, &broker, &protocol.to_uppercase(), &properties, arguments, input);
            assert!(output.status.success(), "{protocol}: {arguments:?}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        said(&["topic", "create", protocol], "");
        said(&["produce", protocol], "one\ntwo\n");
        assert_eq!(said(&["consume", protocol, "--from-beginning", "--exit"], ""), "one\ntwo\n");
        let report = said(&["bench", "produce", "--requests", "10"], "");
        assert!(!report.is_empty());
    }
}

#[test]
fn a_command_that_is_not_let_in_says_why_and_what_to_write() {
    let files = Files::new();
    let (broker, properties) = with_all_listeners(&files);
    let wrong = properties.replace("geheim", "falsch");
    let untrusted = properties.replace("ssl.truststore.", "no.");
    let nobody = properties.replace("sasl.jaas.config", "no");
    for (protocol, listener, properties, code, words) in [
        ("TLS", "SSL", &properties, 2, "security.protocol=TLS: set it to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"),
        ("SASL_SSL", "SASL_SSL", &nobody, 2, "sasl.jaas.config is not set: write sasl.jaas.config="),
        ("SASL_SSL", "SASL_SSL", &wrong, 1, "failed: SASL_AUTHENTICATION_FAILED"),
        ("SASL_SSL", "SSL", &properties, 1, "authentication with "),
        ("SSL", "SSL", &untrusted, 1, "not signed by a trusted CA"),
        ("SSL", "PLAINTEXT", &properties, 1, "set security.protocol to PLAINTEXT or SASL_PLAINTEXT"),
    ] {
        let properties = format!("security.protocol={protocol}\n{properties}");
        let output = run(&files, &broker, listener, &properties, &["topic", "list"], "");
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{said}");
        assert!(said.contains(words) && !said.contains("falsch"), "{protocol} at {listener}: {said}");
    }
}

#[test]
fn a_command_shows_its_certificate_and_takes_one_of_another_host_only_if_hosts_are_not_checked() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let of_elsewhere = authority.issue_with("broker", |params| {
        params.subject_alt_names = vec![SanType::DnsName("elsewhere".try_into().unwrap())];
    });
    let keystore = files.write("elsewhere.pem", of_elsewhere.pem());
    let settings = [("ssl.keystore.location", keystore.as_str()), ("ssl.client.auth", "required")];
    let broker = with_certificate(&files, &authority, &settings);
    let own = files.write("alice.pem", authority.issue("alice").pem());
    let trusted = files.write("trusted.pem", authority.pem());
    let checked = format!(
        "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.location={own}\n\
         ssl.truststore.type=PEM\nssl.truststore.location={trusted}\n"
    );
    let unchecked = format!("{checked}ssl.endpoint.identification.algorithm=\n");
    let list = |properties: &str| run(&files, &broker, "SSL", properties, &["topic", "list"], "");
    let refused = list(&checked);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(said.contains("certificate does not match its host name"), "{refused:?}");
    let taken = list(&unchecked);
    assert!(taken.status.success(), "{taken:?}");
}

#[test]
fn a_command_that_stays_logs_in_again_before_its_login_ends() {
    let files = Files::new();
    let users = format!("{MODULE} required user_alice=\"geheim\";");
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("connections.max.reauth.ms", "1500"),
    ];
    let (sasl, plain) = ("SASL_PLAINTEXT", "PLAINTEXT");
    let broker = start(&[plain, sasl], &settings);
    requests::create_topic(&mut broker.client(), "t", 1);
    let login = format!("sasl.jaas.config={MODULE} required username=alice password=geheim;");
    let properties = format!("security.protocol={sasl}\nsasl.mechanism=PLAIN\n{login}\n");
    // Records sent without acknowledgement behind the end of a login are lost, and nobody hears of it.
    let mut producer = spawn(&files, &broker, sasl, &properties, &["produce", "t", "--acks", "0"]);
    let mut input = producer.stdin.take().unwrap();
    input.write_all(b"one\n").unwrap();
    std::thread::sleep(Duration::from_secs(2));
    input.write_all(b"two\n").unwrap();
    drop(input);
    let output = producer.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    broker.wait_for("the record behind the end of the login", || {
        requests::read_all(&mut broker.client(), "t", 0).len() >= 2
    });
}

/// A TCP relay that behaves like a restarting broker on demand.
#[derive(Default)]
struct Relay {
    /// How many of the next connections are closed after their first bytes.
    to_interrupt: AtomicU32,
    open: Mutex<Vec<TcpStream>>,
}

impl Relay {
    fn start(listener: TcpListener, broker: SocketAddr) -> Arc<Relay> {
        let relay = Arc::new(Relay::default());
        let shared = Arc::clone(&relay);
        std::thread::spawn(move || listener.incoming().for_each(|client| shared.accept(client.unwrap(), broker)));
        relay
    }

    fn accept(&self, mut client: TcpStream, broker: SocketAddr) {
        if self.to_interrupt.try_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok() {
            let _ = client.read_exact(&mut [0; 4]);
            return;
        }
        let Ok(broker) = TcpStream::connect(broker) else { return };
        self.open.lock().unwrap().push(client.try_clone().unwrap());
        for (mut from, mut to) in [(client.try_clone().unwrap(), broker.try_clone().unwrap()), (broker, client)] {
            std::thread::spawn(move || {
                let _ = std::io::copy(&mut from, &mut to);
                let _ = to.shutdown(Shutdown::Both);
            });
        }
    }

    fn restart(&self, interruptions: u32) {
        self.to_interrupt.store(interruptions, SeqCst);
        for client in self.open.lock().unwrap().drain(..) {
            let _ = client.shutdown(Shutdown::Both);
        }
    }
}

fn commands_survive_a_restart(protocol: &str) {
    let (files, listener) = (Files::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let front = listener.local_addr().unwrap();
    let advertised = format!("PLAINTEXT://127.0.0.1:0,{protocol}://{front}");
    let (broker, properties) = with_all_listeners_and(&files, &[("advertised.listeners", &advertised)]);
    requests::create_topic(&mut broker.client(), "t", 1);
    let relay = Relay::start(listener, address_of(&broker, protocol));
    let properties = format!("security.protocol={protocol}\n{properties}");
    let spawn = |arguments: &[&str]| spawn_at(&files, front, &properties, arguments);
    let succeeds = |child: Child| {
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let (mut producer, mut consumer) =
        (spawn(&["produce", "t"]), spawn(&["consume", "t", "--from-beginning", "-n", "2"]));
    let (mut input, mut lines) =
        (producer.stdin.take().unwrap(), BufReader::new(consumer.stdout.take().unwrap()).lines());
    input.write_all(b"one\n").unwrap();
    assert_eq!(lines.next().unwrap().unwrap(), "one");
    relay.restart(8);
    input.write_all(b"two\n").unwrap();
    drop(input);
    succeeds(producer);
    succeeds(consumer);
    assert_eq!(lines.next().unwrap().unwrap(), "two");

    // The first connection of a command is retried too.
    relay.restart(1);
    succeeds(spawn(&["topic", "list"]));
}

#[test]
fn a_connection_that_ends_during_the_tls_handshake_is_retried() {
    commands_survive_a_restart("SSL");
}

#[test]
fn a_connection_that_ends_during_authentication_is_retried() {
    commands_survive_a_restart("SASL_PLAINTEXT");
}
