//! `jackdaw dev`, with a temporary directory of the test's own as TMPDIR.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::{ports, scrape};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::console::Console;

struct Dev(TempDir);

/// Kills `jackdaw dev` if a test fails before it has stopped.
struct Running(Child);

impl Running {
    fn send(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).unwrap();
    }

    fn exit_code(mut self) -> Option<i32> {
        self.0.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Dev {
    fn new() -> Dev {
        Dev(tempfile::tempdir().unwrap())
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("setsid");
        command.arg("--wait").arg(binary()).arg("dev").args(arguments);
        command.env("TMPDIR", self.0.path()).env("JACKDAW", binary());
        command
    }

    /// Runs a shell script under `jackdaw dev`.
    fn script(&self, arguments: &[&str], script: &str) -> Ended {
        commands::run(self.command(arguments).args(["--port", "0", "--", "sh", "-ec", script]), "")
    }

    /// Starts it, and returns its output up to the line that begins with `ready`.
    fn start(&self, arguments: &[&str]) -> (Running, Vec<String>) {
        let mut child = Running(self.command(arguments).stdout(Stdio::piped()).spawn().unwrap());
        let (mut lines, mut seen) = (BufReader::new(child.0.stdout.as_mut().unwrap()).lines(), Vec::<String>::new());
        while !seen.last().is_some_and(|line| line.starts_with("ready")) {
            seen.push(lines.next().expect("it exited before it was ready").unwrap());
        }
        (child, seen)
    }

    fn files_left(&self) -> usize {
        std::fs::read_dir(self.0.path()).unwrap().count()
    }
}

fn after<'a>(lines: &'a [String], prefix: &str) -> &'a str {
    lines.iter().find_map(|line| line.strip_prefix(prefix)).unwrap_or_else(|| panic!("no {prefix:?} in {lines:?}"))
}

#[test]
fn a_command_gets_a_broker_with_its_topics_and_its_exit_code_is_returned() {
    let dev = Dev::new();
    let script = r#"echo one | "$JACKDAW" produce orders -p 2 -b "$KAFKA_BOOTSTRAP_SERVERS"
        "$JACKDAW" consume orders --group billing --from-beginning --exit; "$JACKDAW" topic list; exit 7"#;
    let ended = dev.script(&["--topic", "orders:3", "--topic", "payments"], script).expect(7);
    assert_eq!(ended.out, "one\nNAME      PARTITIONS  REPLICAS\norders    3           1\npayments  1           1\n");
    assert_eq!(ended.err.lines().count(), 1, "{}", ended.err);
    assert_eq!(dev.files_left(), 0);
}

#[test]
fn a_cluster_replicates_its_topics_and_survives_a_killed_node() {
    let dev = Dev::new();
    let (child, lines) = dev.start(&["--nodes", "3", "--port", "0", "--topic", "orders:3"]);
    let bootstrap = after(&lines, "ready: KAFKA_BOOTSTRAP_SERVERS=");
    let run = |arguments: &[&str], input| {
        commands::run(Command::new(binary()).args(arguments).args(["-b", bootstrap]), input).expect(0).out
    };
    assert!(run(&["topic", "list"], "").ends_with("orders  3           3\n"));
    run(&["produce", "orders"], "a\nb\n");
    let node = after(&lines, "node 2: ").rsplit(' ').next().unwrap();
    kill_process(Pid::from_raw(node.parse().unwrap()).unwrap(), Signal::KILL).unwrap();
    run(&["produce", "orders"], "c\n");
    assert_eq!(run(&["consume", "orders", "--from-beginning", "-n", "3"], "").lines().count(), 3);
    TcpStream::connect(after(&lines, "console: http://")).unwrap();
    child.send(Signal::INT);
    assert_eq!(child.exit_code(), Some(0));
    assert_eq!(dev.files_left(), 0);
}

#[test]
fn an_interrupted_command_can_use_the_broker_while_it_cleans_up() {
    let dev = Dev::new();
    let script =
        r#"trap '"$JACKDAW" topic delete orders --yes && exit 42' INT; echo ready; while :; do sleep 0.05; done"#;
    let (child, _) = dev.start(&["--port", "0", "--topic", "orders", "--", "sh", "-c", script]);
    child.send(Signal::INT);
    assert_eq!(child.exit_code(), Some(42));
    assert_eq!(dev.files_left(), 0);
}

#[test]
fn a_second_signal_kills_a_command_that_ignores_the_first() {
    let dev = Dev::new();
    let (child, _) = dev.start(&["--port", "0", "--", "sh", "-c", "trap '' INT TERM; echo ready; sleep 600"]);
    child.send(Signal::INT);
    child.send(Signal::TERM);
    assert_eq!(child.exit_code(), Some(128 + 9));
    assert_eq!(dev.files_left(), 0);
}

#[test]
fn after_sigkill_the_broker_exits_and_the_next_run_deletes_its_data() {
    let dev = Dev::new();
    let (child, lines) = dev.start(&["--port", "0"]);
    dev.script(&[], "true").expect(0);
    assert_eq!(dev.files_left(), 1, "the directory of a running broker stays");
    drop(child);
    let status = format!("/proc/{}/status", after(&lines, "node 1: ").rsplit(' ').next().unwrap());
    let deadline = Instant::now() + Duration::from_secs(30);
    while std::fs::read_to_string(&status).is_ok_and(|status| !status.contains("(zombie)")) {
        assert!(Instant::now() < deadline, "the broker still runs");
        std::thread::sleep(Duration::from_millis(10));
    }
    dev.script(&[], "true").expect(0);
    assert_eq!(dev.files_left(), 0);
}

#[test]
fn kafka_variables_are_ignored_and_overrides_apply() {
    let dev = Dev::new();
    let mut command = dev.command(&["--port", "0", "--override", "num.partitions=4", "--"]);
    command.arg(binary()).args(["topic", "create", "orders"]).env("KAFKA_DEFAULT_REPLICATION_FACTOR", "3");
    assert!(commands::run(&mut command, "").expect(0).out.contains("4 partitions, replication factor 1"));
}

#[test]
fn concurrent_runs_each_get_their_own_registry() {
    let script = r#"echo '"int"' | "$JACKDAW" schema register s -"#;
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                let (dev, port) = (Dev::new(), ports::reserve().to_string());
                let mut command = dev.command(&["--port", &port, "--no-console", "--", "sh", "-ec", script]);
                assert_eq!(commands::run(&mut command, "").expect(0).out, "registered s version 1 with id 1\n");
            });
        }
    });
}

#[test]
fn a_selected_profile_of_another_cluster_is_reported_at_startup() {
    let (dev, home) = (Dev::new(), TempDir::new().unwrap());
    for line in ["profile create prod -b 127.0.0.1:1", "profile use prod"] {
        commands::run(Command::new(binary()).args(line.split(' ')).env("XDG_CONFIG_HOME", home.path()), "").expect(0);
    }
    let (mut command, (reader, writer)) = (dev.command(&["--port", "0", "--no-console"]), std::io::pipe().unwrap());
    command.env("XDG_CONFIG_HOME", home.path()).env_remove("JACKDAW_PROFILE").env_remove("JACKDAW_BOOTSTRAP_SERVER");
    let child = Running(command.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap());
    drop(command);
    let lines = BufReader::new(&reader).lines().map(Result::unwrap);
    let lines = Vec::from_iter(lines.take_while(|line| !line.starts_with("ready")));
    assert!(after(&lines, "jackdaw: warning: ").contains("profile prod (127.0.0.1:1): pass -b 127.0.0.1:"));
    child.send(Signal::INT);
    assert_eq!(child.exit_code(), Some(0));
}

#[test]
fn the_registry_has_the_chosen_port_or_is_off() {
    let (dev, port) = (Dev::new(), ports::reserve().to_string());
    let url = |arguments: &[&str]| dev.script(arguments, "printf %s \"$SCHEMA_REGISTRY_URL\"").expect(0).out;
    assert_eq!(url(&["--schema-registry-port", &port]), format!("http://127.0.0.1:{port}"));
    assert_eq!(url(&["--nodes", "2"]).split(',').count(), 2);
    let inherited = std::env::var("SCHEMA_REGISTRY_URL").unwrap_or_default();
    assert_eq!(url(&["--no-schema-registry"]), inherited);
    assert_eq!(url(&["--topic", "_schemas"]), inherited);
}

#[test]
fn the_console_has_the_registry_and_standard_output_has_no_line_for_it() {
    let dev = Dev::new();
    let (_child, lines) = dev.start(&["--port", "0"]);
    assert_eq!(lines.len(), 4, "{lines:?}");
    let mut console = TcpStream::connect(after(&lines, "console: http://")).unwrap();
    console.write_all(b"GET /schemas HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
    assert!(std::io::read_to_string(console).unwrap().contains("No subjects yet"));
}

#[test]
fn mistakes_are_explained_and_leave_nothing_behind() {
    let dev = Dev::new();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    for (arguments, code, message) in [
        (&["--port", &port][..], 1, "pass --port 0"),
        (&["--port", "0", "--schema-registry-port", &port], 1, "pass --schema-registry-port 0"),
        (&["--port", "0", "--topic", "orders:many"], 2, "\"many\" is not a number of partitions"),
        (&["--port", "0", "--topic", "no spaces"], 1, "topic no spaces"),
        (&["--port", "0", "--override", "log.dirs=/data"], 2, "sets log.dirs itself"),
        (&["--port", "0", "--override", "num.partitions=many"], 1, "num.partitions"),
        (&["--port", "0", "--", "no-such-program"], 127, "cannot run no-such-program"),
    ] {
        let ended = commands::run(&mut dev.command(arguments), "").expect(code);
        assert!(ended.err.contains(message), "{arguments:?}: {}", ended.err);
        assert_eq!(dev.files_left(), 0, "{arguments:?}");
    }
}

/// 127.0.0.2 stands for the container's address: a listener on 127.0.0.1 does not accept connections to it.
#[test]
fn only_in_the_image_are_broker_console_and_registry_reachable_on_other_addresses() {
    for (is_in_image, options, is_reachable) in
        [(true, "--nodes=1", true), (true, "--host=127.0.0.1", false), (false, "--nodes=1", false)]
    {
        let (dev, [broker, console, registry]) = (Dev::new(), [(); 3].map(|()| ports::reserve()));
        let line = format!("{options} --port={broker} --console-port={console} --schema-registry-port={registry}");
        let mut command = dev.command(&line.split(' ').collect::<Vec<_>>());
        command.envs(is_in_image.then_some(("JACKDAW_IMAGE_ROOT", dev.0.path())));
        let (reader, writer) = std::io::pipe().unwrap();
        let _running = Running(command.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap());
        drop(command);
        let lines = BufReader::new(&reader).lines().map(Result::unwrap);
        let lines: Vec<_> = lines.take_while(|line| !line.starts_with("ready")).collect();
        for port in [broker, console, registry] {
            assert!(TcpStream::connect(("127.0.0.1", port)).is_ok(), "{lines:?}");
            assert_eq!(TcpStream::connect(("127.0.0.2", port)).is_ok(), is_reachable, "{line}: {port}");
        }
        if is_reachable {
            let status = ["cluster", "status", "-b", &format!("127.0.0.2:{broker}")];
            let status = commands::run(Command::new(binary()).args(status), "").expect(0).out;
            assert!(status.contains(&format!(" 127.0.0.1:{broker} ")), "{status}");
            assert_eq!(scrape::get(&format!("127.0.0.2:{registry}"), "/subjects").0, 200);
            let mut console = Console::at(format!("127.0.0.2:{console}"));
            assert_ne!(console.get("/brokers").status, 200);
            console.sign_in(&[("token", after(&lines, "jackdaw: console token: "))]);
            console.page("/brokers");
        }
    }
}
