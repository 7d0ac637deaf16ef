//! Starting: what it takes, what it prints, and what it refuses, saying what to do.

use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::PATIENCE;
use jackdaw_test_support::messages::MetadataRequest;
use jackdaw_test_support::{Broker, Client, Options, ports, requests};
use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// The output names all of these.
fn says(output: &Output, words: &[&str]) {
    let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    for word in words {
        assert!(text.contains(word), "{text:?} should name {word:?}");
    }
    assert!(!text.contains("panicked"), "{text}");
}

#[test]
fn other_local_users_cannot_read_records_or_the_store() {
    let scratch = TempDir::new().unwrap();
    let (data, store) = (scratch.path().join("data"), scratch.path().join("store"));
    // As a mount point would, the log directory exists, and is open to all.
    std::fs::create_dir(&data).unwrap();
    let broker =
        Options::new().data_dir(&data).set("remote.log.storage.url", format!("file://{}", store.display())).start();
    requests::create_topic(&mut broker.client(), "payroll", 1);
    let (partition, file) = (data.join("payroll-0"), data.join("meta.properties"));
    broker.wait_for("the log and the store", || partition.exists() && store.exists());
    for path in [partition, file, store] {
        assert_eq!(path.metadata().unwrap().mode() & 0o007, 0, "{}", path.display());
    }
}

#[test]
fn sigterm_and_sigint_stop_it_cleanly() {
    for signal in [rustix::process::Signal::TERM, rustix::process::Signal::INT] {
        let mut broker = Broker::start();
        requests::create_topic(&mut broker.client(), "before", 1);
        broker.signal(signal);
        assert!(broker.stop().success());
        assert!(broker.data_dir().join(".kafka_cleanshutdown").exists(), "marked as stopped cleanly");
    }
}

/// A broker that is ready, started by a program that changes what a process inherits. Its log is in `DIR/log`.
fn started_by(program: &[&str], dir: &Path) -> (Child, SocketAddr) {
    let mut child = Command::new(program[0])
        .args(&program[1..])
        .arg(jackdaw_test_support::broker::binary())
        .args(["serve", "--listen", "127.0.0.1:0", "--data-dir"])
        .arg(dir.join("data"))
        .stdout(Stdio::piped())
        .stderr(std::fs::File::create(dir.join("log")).unwrap())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let ready =
        lines.find_map(|line| Some(line.unwrap().strip_prefix("ready: listening on PLAINTEXT://")?.parse().unwrap()));
    (child, ready.unwrap_or_else(|| panic!("{:?}", std::fs::read_to_string(dir.join("log")))))
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

#[test]
fn a_terminal_that_goes_away_stops_it_cleanly_unless_it_was_started_to_outlive_it() {
    let dir = TempDir::new().unwrap();
    // Neither can it say anything there.
    let deaf = "exec \"$@\" 2>&-";
    let (mut child, _) = started_by(&["env", "--default-signal=HUP", "sh", "-c", deaf, "sh"], dir.path());
    signal(&child, Signal::HUP);
    assert!(child.wait().unwrap().success());
    assert!(dir.path().join("data/.kafka_cleanshutdown").exists(), "marked as stopped cleanly");
    let (mut child, _) = started_by(&["env", "--ignore-signal=HUP"], dir.path());
    signal(&child, Signal::HUP);
    signal(&child, Signal::TERM);
    assert!(child.wait().unwrap().success());
    let status = std::fs::read_to_string(dir.path().join("log")).unwrap();
    assert!(status.contains("stopped"), "{status}");
}

#[test]
fn a_signal_ends_a_start_that_takes_long() {
    let dir = TempDir::new().unwrap();
    // A pipe in the place of what is read first: the start waits for its end.
    let pipe = dir.path().join("meta.properties");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut child = Command::new(jackdaw_test_support::broker::binary())
        .args(["serve", "--listen", "127.0.0.1:0", "--data-dir"])
        .arg(dir.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + PATIENCE;
    let wait = |child: &mut Child| {
        if Instant::now() > deadline {
            child.kill().unwrap();
            panic!("it is deaf");
        }
        std::thread::sleep(Duration::from_millis(5));
        child.try_wait().unwrap()
    };
    // There is somebody to write to from when it reads.
    let _writer = loop {
        match rustix::fs::open(pipe.as_path(), OFlags::WRONLY | OFlags::NONBLOCK, Mode::empty()) {
            Ok(writer) => break writer,
            Err(_) => assert_eq!(wait(&mut child), None),
        }
    };
    signal(&child, Signal::TERM);
    let ended = loop {
        if let Some(status) = wait(&mut child) {
            break status;
        }
    };
    assert!(ended.success());
}

#[test]
fn it_takes_all_the_open_files_that_it_may_have_and_does_with_few_but_says_so() {
    let dir = TempDir::new().unwrap();
    let limits = "ulimit -Sn 100 && ulimit -Hn 120 && exec \"$@\"";
    let (mut child, address) = started_by(&["sh", "-c", limits, "sh"], dir.path());
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", child.id())).unwrap();
    let files = limits.lines().find(|line| line.starts_with("Max open files")).unwrap();
    assert_eq!(files.split_whitespace().collect::<Vec<_>>()[3..5], ["120", "120"]);

    let mut client = Client::connect(address);
    requests::create_topic(&mut client, "many", 150);
    for partition in 0..150 {
        requests::produce(&mut client, "many", partition, &Batch::of(["more partitions than files"]));
    }
    requests::topic_id(&mut Client::connect(address), "many");
    signal(&child, Signal::TERM);
    child.wait().unwrap();
    let log = std::fs::read_to_string(dir.path().join("log")).unwrap();
    assert!(log.contains("limit=120") && log.contains("LimitNOFILE"), "{log}");
}

#[test]
fn a_port_that_is_taken_is_named_with_the_way_to_change_it() {
    for host in ["127.0.0.1", "[::1]"] {
        let taken = TcpListener::bind(format!("{host}:0")).unwrap();
        let port = taken.local_addr().unwrap().port();
        let output = Options::new().argument("--listen").argument(format!("{host}:{port}")).refused();
        says(&output, &[&port.to_string(), "in use", &format!("--listen {host}:PORT")]);
        assert_eq!(output.status.code(), Some(98), "the systemd unit must not restart the broker");
    }
}

#[test]
fn a_taken_metrics_port_is_reported_with_its_own_setting() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let output = Options::new().set("metrics.listener", taken.local_addr().unwrap()).refused();
    says(&output, &["in use", "listen elsewhere: metrics.listener=127.0.0.1:PORT"]);
    assert_eq!(output.status.code(), Some(98));
}

#[test]
fn an_initial_scram_user_whose_name_cannot_authenticate_fails_startup() {
    let user = format!("SCRAM-SHA-256=[name={},password=secret]", "x".repeat(1_100));
    says(&Options::new().environment("JACKDAW_ADD_SCRAM", &user).refused(), &["too long to authenticate", "960 bytes"]);
}

#[test]
fn a_node_that_is_only_a_controller_says_where_it_listens() {
    let dir = TempDir::new().unwrap();
    let free = SocketAddr::from(([127, 0, 0, 1], ports::reserve()));
    let file = dir.path().join("server.properties");
    let text = format!(
        "process.roles=controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://{free}\n\
         controller.quorum.voters=1@{free}\n"
    );
    std::fs::write(&file, text).unwrap();
    let mut child = Command::new(jackdaw_test_support::broker::binary())
        .args(["serve", "--config"])
        .arg(&file)
        .arg("--data-dir")
        .arg(dir.path().join("data"))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let ready = lines.find(|line| line.starts_with("ready: "));
    signal(&child, Signal::TERM);
    assert!(child.wait().unwrap().success());
    assert_eq!(ready, Some(format!("ready: listening on CONTROLLER://{free}")));
}

#[test]
fn a_data_directory_serves_one_broker_at_a_time() {
    let dir = TempDir::new().unwrap();
    let mut first = Options::new().data_dir(dir.path()).start();
    let output = Options::new().data_dir(dir.path()).refused();
    says(&output, &[&dir.path().display().to_string(), "in use by another broker"]);
    requests::create_topic(&mut first.client(), "unharmed", 1);
    first.kill();
    first.start_again(); // a lock dies with its process
}

#[test]
fn a_data_directory_of_another_node_is_refused() {
    let dir = TempDir::new().unwrap();
    Options::new().set("node.id", 3).data_dir(dir.path()).start().stop();
    let output = Options::new().set("node.id", 4).data_dir(dir.path()).refused();
    says(&output, &["node.id 3", "node.id 4", &dir.path().display().to_string()]);
}

#[test]
fn a_data_directory_that_is_a_file_is_refused() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("not-a-directory");
    std::fs::write(&path, "a file").unwrap();
    says(&Options::new().data_dir(&path).refused(), &[&path.display().to_string()]);
}

#[test]
fn a_broken_meta_properties_is_refused_and_left_alone() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("meta.properties");
    std::fs::write(&path, "version=1\nnode.id=what\n").unwrap();
    says(&Options::new().data_dir(dir.path()).refused(), &["meta.properties", "what"]);
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "version=1\nnode.id=what\n");
}

#[test]
fn a_wrong_value_is_refused_with_key_value_and_range() {
    says(&Options::new().set("num.partitions", "many").refused(), &["num.partitions", "many"]);
    says(&Options::new().set("num.partitions", "0").refused(), &["num.partitions", "0", "1"]);
    says(&Options::new().set("log.segment.bytes", "5").refused(), &["log.segment.bytes", "5", "1048576"]);
    says(&Options::new().set("advertised.listeners", "nowhere").refused(), &["advertised.listeners", "nowhere"]);
}

#[test]
fn an_unknown_key_is_warned_about_with_the_nearest_known_one() {
    let broker = Options::new().set("num.partition", 4).start();
    broker.wait_for_log("num.partitions");
    assert!(broker.said().contains("num.partition"), "{}", broker.said());
}

#[test]
fn settings_come_from_the_file_the_environment_and_overrides_in_that_order() {
    let dir = TempDir::new().unwrap();
    let file = dir.path().join("server.properties");
    std::fs::write(&file, "num.partitions=2\nlog.segment.bytes=2000000\nlisteners=PLAINTEXT://127.0.0.1:0\n").unwrap();
    let broker = Options::default()
        .argument("--config")
        .argument(file.display())
        .environment("KAFKA_NUM_PARTITIONS", "3")
        .environment("KAFKA_LOG_SEGMENT_BYTES", "3000000")
        .set("num.partitions", 4)
        .start();
    let mut client = broker.client();
    let all = MetadataRequest::default().with_topics(Some(vec![]));
    let node = client.call(9, &all).brokers[0].node_id.0.to_string();
    assert_eq!(crate::configs::broker_config(&mut client, &node, "num.partitions"), "4");
    assert_eq!(crate::configs::broker_config(&mut client, &node, "log.segment.bytes"), "3000000");
}

#[test]
fn the_server_properties_of_a_plain_kafka_start_it_unchanged() {
    let dir = TempDir::new().unwrap();
    let [port, controller] = free_ports();
    let file = dir.path().join("server.properties");
    let properties = format!(
        "process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
advertised.listeners=PLAINTEXT://127.0.0.1:{port}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
log.dirs={logs}
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
",
        logs = dir.path().join("kafka-logs").display()
    );
    std::fs::write(&file, properties).unwrap();
    let broker = Options::default()
        .argument("--config")
        .argument(file.display())
        .data_dir(&dir.path().join("kafka-logs"))
        .start();
    assert_eq!(broker.port(), port);
    let mut client = broker.client();
    requests::create_topic(&mut client, "as-in-kafka", 1);
    assert_eq!(requests::produce(&mut client, "as-in-kafka", 0, &Batch::of(["works"])), 0);
    assert!(dir.path().join("kafka-logs/as-in-kafka-0/00000000000000000000.log").exists());
}

/// Two free ports, for clients and for controllers.
fn free_ports() -> [u16; 2] {
    [ports::reserve(), ports::reserve()]
}

#[test]
fn the_server_properties_that_kafka_4_ships_make_a_cluster_of_one_which_others_can_join() {
    let dir = TempDir::new().unwrap();
    let [port, controller] = free_ports();
    let file = dir.path().join("server.properties");
    let properties = format!(
        "process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:{controller}
listeners=PLAINTEXT://:{port},CONTROLLER://:{controller}
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:{port},CONTROLLER://localhost:{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT
offsets.topic.replication.factor=1
"
    );
    std::fs::write(&file, properties).unwrap();
    let options = Options::default().argument("--config").argument(file.display()).data_dir(&dir.path().join("logs"));
    let mut broker = options.start();
    requests::create_topic(&mut broker.client(), "kept", 1);
    broker.stop();
    broker.start_again();
    let all = MetadataRequest::default().with_topics(None);
    assert_eq!(broker.client().call(9, &all).topics.len(), 1);
    assert!(std::net::TcpStream::connect(("127.0.0.1", controller)).is_ok(), "the controller's listener is open");
}

#[test]
fn new_controllers_that_name_no_voters_are_refused_with_the_line_to_write() {
    let ports = [free_ports(), free_ports()];
    let refused = std::thread::scope(|scope| {
        let start = |node: usize| {
            let options = Options::default()
                .set("node.id", node + 1)
                .set(
                    "controller.quorum.bootstrap.servers",
                    format!("localhost:{},localhost:{}", ports[0][1], ports[1][1]),
                )
                .set("controller.listener.names", "CONTROLLER")
                .argument("--listen")
                .argument(format!("localhost:{}", ports[node][0]))
                .argument("--listen")
                .argument(format!("CONTROLLER://localhost:{}", ports[node][1]));
            scope.spawn(|| options.refused())
        };
        [start(0), start(1)].map(|refused| refused.join().unwrap())
    });
    let voters = format!("controller.quorum.voters=1@localhost:{},2@localhost:{}", ports[0][1], ports[1][1]);
    refused.iter().for_each(|output| says(output, &[&voters]));
}

#[test]
fn advertised_listeners_are_what_clients_are_told() {
    let broker = Options::new().set("advertised.listeners", "PLAINTEXT://broker.example:1234").start();
    let response = broker.client().call(9, &MetadataRequest::default().with_topics(Some(vec![])));
    assert_eq!((response.brokers[0].host.as_str(), response.brokers[0].port), ("broker.example", 1234));
}

#[test]
fn a_data_directory_that_is_removed_or_replaced_under_it_takes_no_more_records() {
    for is_replaced in [false, true] {
        let broker = Options::new().set("replica.high.watermark.checkpoint.interval.ms", 3_600_000).start();
        let mut client = broker.client();
        requests::create_topic(&mut client, "lost", 1);
        requests::produce(&mut client, "lost", 0, &Batch::of(["once"]));
        // Its creation would fail first, with another message.
        broker.wait_for("the journal", || broker.data_dir().join(".has-journal-b").exists());
        std::fs::remove_dir_all(broker.data_dir()).unwrap();
        if is_replaced {
            std::fs::create_dir(broker.data_dir()).unwrap();
        }
        broker.wait_for_log("removed or replaced while it was in use");
        let answer = requests::produce_bytes(&mut client, "lost", 0, Batch::of(["gone"]).bytes());
        assert_eq!(answer.error_code, 56, "KAFKA_STORAGE_ERROR");
    }
}

#[test]
fn a_record_of_a_partition_whose_folder_was_removed_under_the_broker_is_not_acknowledged() {
    let broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "lost", 1);
    requests::produce(&mut client, "lost", 0, &Batch::of(["once"]));
    std::fs::remove_dir_all(broker.data_dir().join("lost-0")).unwrap();
    let answer = requests::produce_bytes(&mut client, "lost", 0, Batch::of(["gone"]).bytes());
    assert_eq!(answer.error_code, 56, "KAFKA_STORAGE_ERROR");
    broker.wait_for_log("removed while it was in use");
}
