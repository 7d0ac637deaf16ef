//! Who may use the console, and what another site or a record can do to its user.

use jackdaw_test_support::Options;

use super::*;

const TOKEN: &str = "a-token-of-some-length";
const PAGES: [&str; 21] = [
    "/",
    "/history",
    "/brokers",
    "/brokers/1",
    "/topics",
    "/topics/@deleted",
    "/topics/absent",
    "/topics/absent/settings",
    "/topics/absent/messages",
    "/topics/absent/messages/0/0/value",
    "/topics/absent/produce?value=x",
    "/groups/detail?name=absent",
    "/groups/reset?name=absent&to=end&topic=absent",
    "/clients",
    "/mirrors",
    "/mirrors/detail?name=absent",
    "/doctor",
    "/balance",
    "/security",
    "/security/users",
    "/security/quotas",
];
const CHANGES: [&str; 18] = [
    "/balance/pause",
    "/balance/resume",
    "/brokers/1/drain",
    "/brokers/1/uncordon",
    "/topics/@new",
    "/topics/@deleted/absent/undelete",
    "/topics/@deleted/absent/purge",
    "/topics/absent/alter",
    "/topics/absent/delete",
    "/topics/absent/trim",
    "/groups/delete?name=absent",
    "/schemas/register",
    "/security/acls/add",
    "/security/acls/delete",
    "/security/users/set",
    "/security/users/delete",
    "/security/quotas/set",
    "/security/quotas/delete",
];

#[test]
fn an_address_other_than_loopback_requires_authentication() {
    let broker = Broker::shared();
    let console = || jackdaw(&broker, &["console", "--listen", "0.0.0.0:0"]);
    assert!(commands::run(&mut console(), "").expect(2).err.contains("--token-file"));
    let error = commands::run(console().env("JACKDAW_CONSOLE_TOKEN", "hunter2"), "").expect(2).err;
    assert!(error.contains("fewer than 16") && !error.contains("hunter2"), "{error}");
    let refused = Options::new().argument("--console=0.0.0.0:0").refused();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--console-token-file"));
}

#[test]
fn a_token_opens_a_session_until_sign_out() {
    let broker = Broker::shared();
    let mut console =
        Console::spawn(jackdaw(&broker, &["console", "--listen", "127.0.0.1:0"]).env("JACKDAW_CONSOLE_TOKEN", TOKEN));
    let rejected = console.sign_in(&[("token", &TOKEN[1..])]);
    assert!(rejected.status == 403 && console.cookie.is_empty() && !rejected.body.contains(&TOKEN[1..]));
    for path in PAGES.iter().chain(&CHANGES) {
        assert!(console.get(path).header("location").starts_with("/sign-in?next="), "{path}");
    }
    assert!(console.post("/topics/absent/produce", &[]).header("location").starts_with("/sign-in"));
    for (next, expected) in
        [("/topics?q=a", "/topics?q=a"), ("//other.test", "/"), ("/\\other.test", "/"), ("x:y", "/")]
    {
        let response = console.post(&format!("/sign-in?next={}", encoded(next)), &[("token", TOKEN)]);
        assert_eq!(response.header("location"), expected);
    }
    let accepted = console.sign_in(&[("token", TOKEN)]);
    assert!(accepted.header("set-cookie").ends_with("; HttpOnly; SameSite=Strict") && !accepted.head.contains(TOKEN));
    console.page("/brokers");
    console.post("/sign-out", &[]);
    assert_eq!(console.get("/brokers").status, 303);
    assert_eq!(console.post("/sign-in", &[("token", &"x".repeat(3000))]).status, 413);
}

#[test]
fn kafka_credentials_open_no_session_where_the_cluster_does_not_check_them() {
    let broker = Broker::shared();
    let mut console = Console::start(&broker, &["--kafka-auth"]);
    let rejected = console.sign_in(&[("user", "anyone"), ("password", "anything"), ("mechanism", "PLAIN")]);
    rejected.assert(502, "does not use SASL");
    assert_eq!((console.cookie.as_str(), console.get("/topics").status), ("", 303));
}

#[test]
fn foreign_hosts_and_origins_are_rejected() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "console-origins"], "");
    let console = Console::start(&broker, &["--allow-host", "proxy.test"]);
    let get = |headers: &[&str]| console.send("GET", "/brokers", headers, "").status;
    for host in ["localhost:1", "127.0.0.1", "[::1]:8080", "Proxy.Test"] {
        assert_eq!(get(&[&format!("Host: {host}")]), 200, "{host}");
    }
    for host in ["other.test", "localhost.other.test", "127.0.0.1.other.test", "other.test@localhost", ""] {
        assert_eq!(get(&[&format!("Host: {host}")]), 403, "{host}");
    }
    let host = "Host: localhost:8080";
    assert_eq!(get(&[host, "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"]), 200);
    assert_eq!(get(&[host, "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: script"]), 403);

    let post = |headers: &[&str]| console.send("POST", "/topics/console-origins/produce", headers, "value=x").status;
    assert_eq!(post(&[host]), 403);
    for path in CHANGES {
        assert_eq!(console.send("POST", path, &[host, "Origin: http://other.test"], "").status, 403, "{path}");
    }
    for origin in ["null", "http://other.test", "http://localhost:8081", "https://proxy.test:444"] {
        assert_eq!(post(&[host, &format!("Origin: {origin}")]), 403, "{origin}");
    }
    for origin in ["http://localhost:8080", "https://proxy.test"] {
        assert_eq!(post(&[host, &format!("Origin: {origin}")]), 303, "{origin}");
    }
    assert_eq!(run(&broker, &["consume", "console-origins", "--from-beginning", "--exit"], "").out, "x\nx\n");
}

#[test]
fn a_get_changes_nothing_and_every_response_has_the_policy() {
    let broker = Options::new().argument("--console=127.0.0.1:0").start();
    let console = Console::of(&broker);
    for path in PAGES.iter().chain(&CHANGES).chain(&["/assets/console.js", "/no/such/page", "/sign-out"]) {
        let response = console.get(path);
        let policy = response.header("content-security-policy");
        assert!(policy.starts_with("default-src 'none'") && !policy.contains("unsafe"), "{path}: {policy}");
        assert!(response.status < 500, "{path}: {}", response.body);
    }
    assert_eq!(console.post("/topics/absent/produce", &[("value", "x")]).status, 404);
    for noun in ["topic", "group"] {
        assert!(!run(&broker, &[noun, "list"], "").out.contains("absent"), "{noun}");
    }
}

#[test]
fn a_read_only_console_neither_offers_nor_accepts_changes() {
    let broker = Broker::shared();
    run(&broker, &["produce", "console-read-only"], "only\n");
    let console = Console::start(&broker, &["--read-only"]);
    let page = console.page("/topics/console-read-only/messages");
    assert!(page.contains("only") && !page.contains("/produce"));
    for path in ["/topics", "/topics/console-read-only", "/brokers/1", "/balance", "/security/users"] {
        let page = console.page(path);
        for action in ["@new", "alter", "trim", "delete", "drain", "pause", "set"] {
            assert!(!page.contains(&format!("/{action}\"")), "{path}: {action}");
        }
    }
    for path in ["/topics/console-read-only/produce", "/groups/reset?name=any"].iter().chain(&CHANGES) {
        assert_eq!((console.get(path).status, console.post(path, &[("value", "x")]).status), (403, 403), "{path}");
    }
    assert_eq!(run(&broker, &["consume", "console-read-only", "--from-beginning", "--exit"], "").out, "only\n");
}

/// The plaintext inter-broker listener has all permissions, so a console that used it would show everything.
#[test]
fn on_a_secured_broker_each_session_has_its_users_permissions() {
    let users =
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="pw-a" user_bob="pw-b";"#;
    let broker = Options::new()
        .argument("--listen=CLIENTS://127.0.0.1:0")
        .argument("--console=127.0.0.1:0")
        .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT")
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", users)
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS;User:alice")
        .start();
    run(&broker, &["produce", "salaries"], "confidential\n");
    run(&broker, &["produce", "news"], "public\n");
    run(&broker, &["acl", "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "news"], "");
    run(&broker, &["group", "reset", "readers", "news", "--offset", "0", "--yes"], "");
    let (mut alice, mut bob) = (Console::of(&broker), Console::of(&broker));
    assert_eq!(alice.get("/topics").status, 303);
    let form = |user, password| [("user", user), ("password", password), ("mechanism", "PLAIN")];
    let rejected = alice.sign_in(&form("alice", "pw-b"));
    assert!(rejected.status == 403 && !rejected.body.contains("pw-b"), "{}", rejected.body);
    alice.sign_in(&form("alice", "pw-a"));
    bob.sign_in(&form("bob", "pw-b"));

    assert!(alice.page("/topics").contains("salaries"));
    let knows_traffic = |console: &Console| {
        let history: serde_json::Value = serde_json::from_str(&console.page("/history")).unwrap();
        history["bytes_in"].as_array().unwrap().iter().any(serde_json::Value::is_number)
    };
    assert!(!knows_traffic(&bob));
    broker.wait_for("traffic in the history", || knows_traffic(&alice));
    for path in ["/", "/topics", "/brokers", "/groups", "/clients", "/doctor"] {
        assert!(!bob.page(path).contains("salaries"), "{path}");
    }
    assert!(!knows_traffic(&bob));
    assert!(bob.page("/").contains("Health partly unknown"));
    assert!(bob.page("/topics/news/messages").contains("public"));
    assert_eq!(bob.get("/topics/salaries/messages").status, 403);
    assert_eq!(bob.post("/topics/news/produce", &[("value", "x")]).status, 403);
    for (path, form) in [
        ("/topics/@new", &[("name", "more")][..]),
        ("/topics/news/alter", &[("partitions", "9")]),
        ("/topics/news/trim", &[("offset", "end"), ("confirm", "news")]),
        ("/groups/delete?name=readers", &[("confirm", "readers")]),
        ("/topics/news/delete", &[("confirm", "news")]),
        ("/security/acls/add", &changes::ACL),
        ("/security/users/set", &[("name", "eve"), ("mechanism", "Both"), ("password", "pw-e"), ("repeated", "pw-e")]),
        ("/security/quotas/set", &[("user", "bob"), ("key", "producer_byte_rate"), ("limit", "1GiB")]),
        ("/brokers/1/uncordon", &[]),
    ] {
        let preview = alice.preview(path, form);
        assert_eq!([&bob, &alice].map(|user| user.confirm(path, &preview, form).status), [403, 200], "{path}");
    }
    for path in ["/balance", "/balance/pause", "/brokers/1/drain", "/security", "/security/users", "/security/quotas"] {
        assert_eq!(bob.get(path).status, 403, "{path}");
    }
    assert!(!broker.said().contains("pw-"));
}

#[test]
fn markup_and_hidden_characters_in_records_stay_text() {
    let broker = Broker::shared();
    run(&broker, &["topic", "create", "console-markup"], "");
    let console = Console::start(&broker, &[]);
    let text = "\"></textarea><script>alert(1)</script>\u{202e}\u{1b}";
    let form = [("key", text), ("value", text), ("header_0_name", text), ("header_0_value", text)];
    assert_eq!(console.post("/topics/console-markup/produce", &form).status, 303);
    let pages = [
        console.page(&format!("/topics/console-markup/messages?key={0}&term={0}", encoded(text))),
        console.page("/topics/console-markup/messages/0/0?view=text"),
        console.post("/topics/console-markup/produce", &[("value", text), ("partition", text)]).body,
        console.get(&format!("/topics/{}", encoded(text))).body,
    ];
    assert!(pages[2].contains("&#8238;&#27;</textarea>"), "a rejected form keeps its value: {}", pages[2]);
    for page in pages {
        assert!(page.contains("alert(1)") && page.contains("\\u{202e}\\u{1b}"), "{page}");
        assert!(!page.contains("<script>") && !page.contains(['\u{202e}', '\u{1b}']), "{page}");
    }
    let download = console.get("/topics/console-markup/messages/0/0/value");
    assert_eq!((download.header("content-type"), download.body.as_str()), ("application/octet-stream", text));
}
