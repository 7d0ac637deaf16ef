//! The web console over HTTP. `tests/scenarios/console` is the test with a browser.

mod changes;
mod connections;
mod deletions;
mod figures;
mod filters;
mod large_state;
mod messages;
mod mistakes;
mod paging;
mod process;
mod produce;
mod repetitions;
mod request_counts;
mod schemas;
mod security;
mod states;
mod tables;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::{Broker, broker};

/// A console, with its process unless it is part of a broker.
pub(crate) struct Console {
    address: String,
    process: Option<Child>,
    cookie: String,
}

pub(crate) struct Response {
    pub(crate) status: u16,
    head: String,
    body: String,
}

fn jackdaw(broker: &Broker, arguments: &[&str]) -> Command {
    let mut command = Command::new(broker::binary());
    command.args(arguments).env("JACKDAW_BOOTSTRAP_SERVER", broker.address().to_string());
    command
}

fn run(broker: &Broker, arguments: &[&str], input: &str) -> Ended {
    commands::run(&mut jackdaw(broker, arguments), input).expect(0)
}

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// The texts between each `before` and the next `after`.
fn between<'a>(text: &'a str, before: &str, after: &str) -> Vec<&'a str> {
    text.split(before).skip(1).map(|rest| rest.split(after).next().unwrap()).collect()
}

impl Console {
    fn start(broker: &Broker, arguments: &[&str]) -> Console {
        Console::spawn(jackdaw(broker, &["console", "--listen", "127.0.0.1:0"]).args(arguments))
    }

    fn spawn(command: &mut Command) -> Console {
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut ready = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut ready).unwrap();
        Console {
            address: between(&ready, "http://", "\n")[0].to_owned(),
            process: Some(process),
            cookie: String::new(),
        }
    }

    pub(crate) fn of(broker: &Broker) -> Console {
        Console::at(between(&broker.said(), "console: http://", "\n")[0].to_owned())
    }

    pub(crate) fn at(address: String) -> Console {
        Console { address, process: None, cookie: String::new() }
    }

    /// Sends a request with exactly these header lines, and those that frame its body.
    fn send(&self, method: &str, path: &str, headers: &[&str], body: &str) -> Response {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let headers: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
        let request = format!(
            "{method} {path} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Length: {}\r\n\
             Content-Type: application/x-www-form-urlencoded\r\n\r\n{body}",
            body.len()
        );
        // The console may respond and close the connection before it has read everything.
        let _ = stream.write_all(request.as_bytes());
        let mut response = Vec::new();
        let _ = stream.read_to_end(&mut response);
        let response = String::from_utf8_lossy(&response);
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        Response { status: head[9..12].parse().unwrap(), head: format!("{head}\r\n"), body: body.to_owned() }
    }

    pub(crate) fn get(&self, path: &str) -> Response {
        self.send("GET", path, &[&format!("Host: {}", self.address), &format!("Cookie: {}", self.cookie)], "")
    }

    /// The body of a page that must exist.
    pub(crate) fn page(&self, path: &str) -> String {
        let response = self.get(path);
        assert_eq!(response.status, 200, "{path}: {}", response.body);
        response.body
    }

    fn post(&self, path: &str, form: &[(&str, &str)]) -> Response {
        let form: Vec<String> = form.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect();
        let (host, origin) = (format!("Host: {}", self.address), format!("Origin: http://{}", self.address));
        self.send("POST", path, &[&host, &origin, &format!("Cookie: {}", self.cookie)], &form.join("&"))
    }

    /// Submits the sign-in form, and keeps the cookie if there is one.
    pub(crate) fn sign_in(&mut self, form: &[(&str, &str)]) -> Response {
        let response = self.post("/sign-in", form);
        self.cookie = response.header("set-cookie").split(';').next().unwrap().to_owned();
        response
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Response {
    /// Empty if the header is missing.
    fn header(&self, name: &str) -> &str {
        between(&self.head, &format!("\n{name}: "), "\r").first().copied().unwrap_or_default()
    }
}

#[test]
fn a_long_list_of_topics_is_searched_and_paged() {
    let broker = Broker::start();
    let names: Vec<String> = (0..60).map(|index| format!("topic-{index:02}")).collect();
    assert!(Console::start(&broker, &[]).page("/topics").contains("No topics yet"));
    run(&broker, &[vec!["topic", "create"], names.iter().map(String::as_str).collect()].concat(), "");
    let console = Console::start(&broker, &[]);
    let listed = |path: &str| between(&console.page(path), "<a href=\"/topics/", "\"").join(" ");
    assert_eq!(listed("/topics"), names[..50].join(" "));
    assert_eq!(listed("/topics?page=2"), names[50..].join(" "));
    assert_eq!(listed("/topics?q=PIC-1&page=99"), names[10..20].join(" "));
}

#[test]
fn a_tiered_topic_shows_its_remote_size_and_upload_lag() {
    let bucket = tempfile::tempdir().unwrap();
    let url = format!("file://{}", bucket.path().display());
    let options = jackdaw_test_support::Options::new().set("remote.log.storage.url", url);
    let broker = options.set("remote.log.manager.task.interval.ms", "20").start();
    run(&broker, &["topic", "create", "plain"], "");
    run(&broker, &["produce", "plain"], "a\n");
    let tiered = ["-c", "remote.storage.enable=true", "-c", "remote.upload.max.age.ms=100"];
    run(&broker, &[&["topic", "create", "events", "-p", "1"], &tiered[..]].concat(), "");
    run(&broker, &["produce", "events"], "a\n");
    let console = Console::start(&broker, &[]);
    let value = |label: &str| between(&console.page("/topics/events"), &format!("{label}</dt><dd>"), "<").concat();
    broker.wait_for("the upload", || value("Not uploaded") == "0 B");
    assert_eq!(value("Remote size"), value("Local size"));
    assert!(value("Remote size") != "0 B" && value("Upload lag").ends_with('s'));
    assert_eq!(between(&console.page("/topics"), ">Tiered: ", "<").len(), 1);
    assert!(!console.page("/topics/plain").contains("Remote size"));
    assert!(console.page("/topics/plain").contains("A restore would lose</dt><dd>everything<"));
    assert!(console.page("/topics").contains("Restore loses everything"));
    assert!(console.page("/doctor").contains("everything of "));
}

#[test]
fn the_overview_identifies_a_restore_drill() {
    let [bucket, dir] = [(); 2].map(|()| tempfile::TempDir::new().unwrap());
    let url = format!("file://{}", bucket.path().display());
    let options = || jackdaw_test_support::Options::new().set("remote.log.storage.url", &url);
    let live = options().start();
    let restore = ["cluster", "restore", "--drill", "--from", &url, "--data-dir", dir.path().to_str().unwrap()];
    live.wait_for("a checkpoint", || jackdaw(&live, &restore).output().unwrap().status.success());
    let drill = options().data_dir(dir.path()).start();
    assert_eq!([&live, &drill].map(|it| Console::start(it, &[]).page("/").contains("restore drill")), [false, true]);
}

#[test]
fn a_mirror_is_listed_with_its_topics_and_what_it_skips() {
    let (source, broker) = (Broker::start(), Broker::start());
    assert!(Console::start(&broker, &[]).page("/mirrors").contains("No mirrors"));
    run(&source, &["topic", "create", "orders"], "");
    run(&broker, &["topic", "create", "taken"], "");
    run(&broker, &["mirror", "create", "old", "--from", &source.address().to_string(), "--topics", "*"], "");
    run(&source, &["topic", "create", "taken"], "");
    broker
        .wait_for("the skipped topic", || run(&broker, &["mirror", "describe", "old"], "").out.contains("topic taken"));
    let console = Console::start(&broker, &[]);
    assert_eq!(between(&console.page("/mirrors"), "/mirrors/detail?name=", "\""), ["old"]);
    let page = console.page("/mirrors/detail?name=old");
    assert_eq!(between(&page, "<a href=\"/topics/", "\""), ["orders"]);
    assert!(page.contains("Topic <bdi>taken</bdi>") && page.contains("Mirroring"), "{page}");
    assert!(console.page("/topics/orders").contains("read-only copy in mirror"));
    assert_eq!(console.get("/mirrors/detail?name=absent").status, 404);
}

#[test]
fn the_console_outlives_its_cluster_and_says_that_it_is_unreachable() {
    let mut broker = Broker::start();
    let console = Console::start(&broker, &[]);
    console.page("/");
    broker.kill();
    let response = console.get("/topics");
    assert!(response.status == 502 && response.body.contains("Cannot reach the cluster"), "{}", response.body);
}

#[test]
fn a_group_of_any_name_is_shown_and_reset_after_a_preview() {
    let broker = Broker::start();
    run(&broker, &["produce", "orders"], "a\nb\nc\n");
    let console = Console::start(&broker, &[]);
    for name in ["..", "a/b?c=d&e#f", "line\nbreak \u{202e}<i>"] {
        run(&broker, &["group", "reset", name, "orders", "--offset", "1", "--yes"], "");
        let committed = || {
            let described = run(&broker, &["group", "describe", name, "--json"], "").out;
            serde_json::from_str::<serde_json::Value>(&described).unwrap()[0]["offsets"][0]["current_offset"].as_i64()
        };
        let page = console.page(&format!("/groups/detail?name={}", encoded(name)));
        assert!(!page.contains('\u{202e}') && !page.contains("<i></h1>"), "{page}");

        let path = format!("/groups/reset?name={}", encoded(name));
        let preview = console.post(&path, &[("to", "end")]);
        assert_eq!((preview.status, committed()), (200, Some(1)), "{}", preview.body);
        // What is applied is what the preview showed.
        let end = run(&broker, &["consume", "orders", "--from-beginning", "--exit"], "").out.lines().count();
        run(&broker, &["produce", "orders"], "later\n");
        let plan = between(&preview.body, "name=\"plan\" value=\"", "\"")[0];
        assert_eq!((console.post(&path, &[("plan", plan)]).status, committed()), (303, Some(end as i64)));
    }
}

#[test]
fn a_bootstrap_server_may_have_a_listener_name_and_the_port_of_the_console_is_recognized() {
    let broker = Broker::shared();
    run(&broker, &["topic", "list", "-b", &format!("PLAINTEXT://{}", broker.address())], "");
    let console = Console::start(&broker, &[]);
    let error = commands::run(&mut jackdaw(&broker, &["topic", "list", "-b", &console.address]), "").expect(1).err;
    assert!(error.contains("it sent an HTTP response") && !error.contains("--command-config"), "{error}");
}
