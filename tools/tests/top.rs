//! `jackdaw top`, in a pipe and on a pseudo-terminal.

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};

use jackdaw_test_support::Broker;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands;
use serde_json::Value;

fn jackdaw(broker: &Broker, arguments: &str, input: &str) -> String {
    let mut command = Command::new(binary());
    command.args(arguments.split(' ')).env("JACKDAW_BOOTSTRAP_SERVER", broker.address().to_string());
    commands::run(&mut command, input).expect(0).out
}

#[test]
fn without_a_terminal_it_prints_one_snapshot() {
    let broker = Broker::start();
    jackdaw(&broker, "topic create orders", "");
    jackdaw(&broker, "produce orders", "a\nb\nc\n");
    jackdaw(&broker, "group reset billing orders --offset beginning --yes", "");
    let snapshot: Value = serde_json::from_str(&jackdaw(&broker, "top --json --interval 100ms", "")).unwrap();
    let orders = snapshot["topics"].as_array().unwrap().iter().find(|topic| topic["name"] == "orders").unwrap();
    assert!(orders["records"] == 3 && orders["messages_in_per_second"] == 0.0, "{snapshot:#}");
    assert!(snapshot["groups"][0]["name"] == "billing" && snapshot["groups"][0]["lag"] == 3, "{snapshot:#}");
    assert!(snapshot["brokers"][0]["state"] == "active" && snapshot["clients"][0].is_object(), "{snapshot:#}");
    let text = jackdaw(&broker, "top --interval 100ms", "");
    assert!(text.contains("Healthy") && text.contains("\nbilling ") && !text.contains('\u{1b}'), "{text}");
}

/// `top` on a pseudo-terminal. Its shell prints its process id before it, and the terminal's settings after it.
struct Session {
    script: Child,
    shown: Vec<u8>,
}

impl Session {
    fn start(broker: &Broker) -> Session {
        let top = format!("sh -c 'echo pid $$; exec \"$JACKDAW\" top -b {}'", broker.address());
        let mut script = Command::new("timeout");
        script.args([
            "60",
            "script",
            "-qec",
            &format!("stty rows 30 cols 100; {top}; echo exit $?; stty -a"),
            "/dev/null",
        ]);
        script.env("JACKDAW", binary()).env("TERM", "xterm").stdin(Stdio::piped()).stdout(Stdio::piped());
        Session { script: script.spawn().unwrap(), shown: Vec::new() }
    }

    /// Returns all output, once it contains `wanted`.
    fn wait_for(&mut self, wanted: &str) -> String {
        loop {
            let text = String::from_utf8_lossy(&self.shown).into_owned();
            if text.contains(wanted) {
                return text;
            }
            let mut buffer = [0; 8192];
            let count = self.script.stdout.as_mut().unwrap().read(&mut buffer).unwrap();
            assert!(count > 0, "no {wanted:?} in {text:?}");
            self.shown.extend_from_slice(&buffer[..count]);
        }
    }

    fn press(&mut self, keys: &str) {
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }
}

#[test]
fn the_terminal_is_restored_after_q_ctrl_c_and_sigterm() {
    let broker = Broker::shared();
    for keys in [Some("q"), Some("\u{3}"), None] {
        let mut session = Session::start(&broker);
        session.wait_for("BROKER");
        session.press("p");
        let shown = session.wait_for("PAUSED");
        match keys {
            Some(keys) => session.press(keys),
            None => {
                let pid = shown.split_whitespace().skip_while(|word| *word != "pid").nth(1).unwrap();
                commands::run(Command::new("sh").args(["-c", &format!("kill {pid}")]), "").expect(0);
            }
        }
        let shown = session.wait_for("icanon");
        let (_, after) = shown.split_once("\u{1b}[?1049l").expect("it leaves the alternate screen");
        assert!(after.contains("exit 0") && after.contains(" icanon"), "{keys:?}: {after:?}");
        assert!(shown.rfind("\u{1b}[?25h") > shown.rfind("\u{1b}[?25l"), "the cursor is visible");
        session.script.wait().unwrap();
    }
}
