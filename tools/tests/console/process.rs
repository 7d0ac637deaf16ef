//! The console of `serve` and `dev` is a child process.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use jackdaw_test_support::Options;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use super::*;

const TOKEN: &str = "secret-token-of-the-console";

/// Empty if the process has ended.
fn proc_file(pid: u32, name: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{name}")).unwrap_or_default()
}

/// The process of a console, once it responds.
fn process_of(console: &Console, parent: u32) -> u32 {
    console.get("/sign-in");
    let mut all = fs::read_dir("/proc").unwrap().filter_map(|it| it.ok()?.file_name().to_str()?.parse::<u32>().ok());
    let is_console =
        |status: String| status.contains("jackdaw-console") && status.contains(&format!("PPid:\t{parent}\n"));
    all.find(|&pid| is_console(proc_file(pid, "status"))).expect("the console has no process of its own")
}

fn signal(pid: u32, signal: Signal) {
    kill_process(Pid::from_raw(pid as i32).unwrap(), signal).unwrap();
}

/// Starts `serve` or `dev` as a shell does, in its own process group.
fn launch(command: &mut Command) -> (Console, u32, BufReader<std::process::ChildStderr>) {
    let mut console = Console { address: String::new(), process: None, cookie: String::new() };
    let process =
        console.process.insert(command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    let lines = BufReader::new(process.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let lines: Vec<String> = lines.take_while(|line| !line.starts_with("ready:")).collect();
    let (pid, log) = (process.id(), BufReader::new(process.stderr.take().unwrap()));
    console.address = between(&lines.join("\n"), "console: http://", "\n")[0].to_owned();
    (console, pid, log)
}

#[test]
fn a_crashed_console_restarts_with_its_port_its_token_and_its_credentials() {
    let directory = tempfile::tempdir().unwrap();
    let [token, properties] = ["token", "properties"].map(|name| directory.path().join(name));
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let text = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nconfig.providers=env\n\
         config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
         sasl.jaas.config={module} username=\"alice\" password=\"${{env:PASSWORD}}\";\n"
    );
    fs::write(&token, TOKEN).unwrap();
    fs::write(&properties, text).unwrap();
    let broker = Options::new()
        .argument("--listen=CLIENTS://127.0.0.1:0")
        .argument("--console=127.0.0.1:0")
        .argument("--console-read-only")
        .argument(format!("--console-token-file={}", token.display()))
        .argument(format!("--console-command-config={}", properties.display()))
        .environment("PASSWORD", "secret")
        .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT")
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", format!("{module} user_alice=\"secret\";"))
        .start();
    drop(directory);
    run(&broker, &["topic", "create", "orders"], "");
    let mut console = Console::of(&broker);
    for (fault, backoff_ms) in [(Signal::ABORT, 100), (Signal::KILL, 200)] {
        signal(process_of(&console, broker.pid()), fault);
        broker.wait_for_log(&format!("restarting the console in {backoff_ms} ms"));
        assert_eq!(console.get("/topics").status, 303);
        console.sign_in(&[("token", TOKEN)]);
        assert!(console.page("/topics").contains("orders"));
        assert_eq!(console.post("/topics/orders/produce", &[("value", "x")]).status, 403);
    }
}

#[test]
fn the_process_has_limited_memory_and_none_of_the_brokers_secrets_or_files() {
    let broker = Options::new()
        .argument("--console=127.0.0.1:0")
        .environment("JACKDAW_CONSOLE_TOKEN", TOKEN)
        .environment("AWS_SECRET_ACCESS_KEY", "secret")
        .start();
    let pid = process_of(&Console::of(&broker), broker.pid());
    for name in ["cmdline", "environ"] {
        let text = proc_file(pid, name);
        assert!(!text.is_empty() && !text.contains("secret"), "{name}");
    }
    let files = |pid: u32| -> BTreeSet<PathBuf> {
        let all = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().filter_map(|it| fs::read_link(it.ok()?.path()).ok());
        all.filter(|it| it.starts_with(broker.data_dir()) || it.to_string_lossy().starts_with("socket:")).collect()
    };
    let shared = &(&files(pid) & &files(broker.pid())) - &files(std::process::id());
    assert_eq!(shared.len(), 1, "only the console's listener is shared: {shared:?}");
    assert_eq!(proc_file(pid, "oom_score_adj"), "1000\n");
    let limits = proc_file(pid, "limits");
    let limits = between(&limits, "Max data size", "bytes")[0];
    assert!(limits.split_whitespace().all(|it| it.parse::<u64>().is_ok_and(|bytes| bytes <= 1 << 30)), "{limits}");
}

#[test]
fn even_a_stopped_console_ends_with_its_broker() {
    for end in [Signal::TERM, Signal::KILL] {
        let broker = Options::new().argument("--console=127.0.0.1:0").start();
        let pid = process_of(&Console::of(&broker), broker.pid());
        signal(pid, Signal::STOP);
        broker.signal(end);
        broker.wait_for("the end of the console", || proc_file(pid, "cmdline").is_empty());
    }
}

#[test]
fn it_restarts_after_the_binary_was_replaced_and_ends_quietly_on_ctrl_c() {
    for arguments in ["serve --listen 127.0.0.1:0 --console 127.0.0.1:0", "dev --port 0"] {
        let (links, data) =
            (tempfile::tempdir_in(broker::binary().parent().unwrap()).unwrap(), tempfile::tempdir().unwrap());
        let binary = links.path().join("renamed");
        fs::hard_link(broker::binary(), &binary).unwrap();
        let mut command = Command::new(&binary);
        command.arg0("another-name").args(arguments.split(' ')).current_dir(data.path()).env("TMPDIR", data.path());
        let (mut console, parent, log) = launch(&mut command);
        fs::remove_file(&binary).unwrap();
        fs::write(&binary, "not a program").unwrap();

        signal(process_of(&console, parent), Signal::KILL);
        let mut log = log.lines().map(Result::unwrap);
        assert!(log.any(|line| line.contains("restarting the console")));
        console.page("/topics");

        kill_process_group(Pid::from_raw(parent as i32).unwrap(), Signal::INT).unwrap();
        // The log ends when both processes have closed it.
        assert_eq!(log.find(|line| line.contains("console")), None);
        assert!(console.process.as_mut().unwrap().wait().unwrap().success());
    }
}

#[test]
fn a_port_in_use_fails_the_brokers_startup() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let output = Options::new().argument(format!("--console={}", taken.local_addr().unwrap())).refused();
    assert!(String::from_utf8_lossy(&output.stderr).contains("the console cannot listen on"), "{output:?}");
    assert_eq!(output.status.code(), Some(98));
}
