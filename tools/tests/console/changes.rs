//! The administrative changes: their previews, confirmations and errors.

use jackdaw_test_support::{Cluster, Options};

use super::*;

type Form<'a> = &'a [(&'a str, &'a str)];

pub(super) const ACL: [(&str, &str); 6] = [
    ("type", "TOPIC"),
    ("name", "salaries"),
    ("pattern", "LITERAL"),
    ("permission", "ALLOW"),
    ("operation", "READ"),
    ("principal", "User:bob"),
];

impl Console {
    pub(super) fn preview(&self, path: &str, form: Form<'_>) -> String {
        let response = self.post(path, form);
        assert_eq!(response.status, 200, "{path}: {}", response.body);
        response.body
    }

    pub(super) fn confirm(&self, path: &str, preview: &str, form: Form<'_>) -> Response {
        let state = between(preview, "name=\"state\" value=\"", "\"").concat();
        self.post(path, &[form, &[("digest", digest(preview)), ("state", &state)]].concat())
    }

    /// The target of the first Delete link of a list.
    fn deletion_link(&self, path: &str) -> String {
        let page = self.page(path);
        page.split_once("\">Delete<").unwrap().0.rsplit('"').next().unwrap().replace("&#38;", "&")
    }
}

impl Response {
    #[track_caller]
    pub(super) fn assert(&self, status: u16, text: &str) -> &Response {
        assert!(self.status == status && self.body.contains(text), "{}: {}", self.status, self.body);
        self
    }
}

fn digest(preview: &str) -> &str {
    between(preview, "name=\"digest\" value=\"", "\"")[0]
}

#[test]
fn a_topic_is_created_and_altered_only_as_previewed() {
    let broker = Broker::start();
    let console = Console::start(&broker, &[]);
    let (path, form) = ("/topics/@new", [("name", "orders"), ("partitions", "2"), ("configs", "retention.ms=2d")]);
    for invalid in [("partitions", "many"), ("replicas", "7"), ("configs", "no.such.key=1"), ("configs", "no-value")] {
        console.post(path, &[form[0], invalid]).assert(400, "value=\"orders\"").assert(400, invalid.1);
    }
    let preview = console.preview(path, &form);
    console.confirm(path, &preview, &form[..2]).assert(400, "out of date");
    assert!(!console.page("/topics").contains("orders"));
    console.confirm(path, &preview, &form).assert(200, "Created topic");
    assert!(console.page("/topics").contains("orders"));

    let path = "/topics/orders/alter";
    for (field, warns) in [
        (("configs", "retention.ms=1d"), true),
        (("configs", "retention.ms=3d"), false),
        (("configs", "retention.ms=-1"), false),
        (("configs", "retention.ms=-0"), true),
        (("configs", "max.compaction.lag.ms=1"), true),
        (("configs", "retention.bytes=1GiB"), true),
        (("configs", "cleanup.policy=compact"), true),
        (("reset", "retention.ms"), true),
    ] {
        assert_eq!(console.preview(path, &[field]).contains("may be deleted"), warns, "{field:?}");
    }
    console.post(path, &[("partitions", "1")]).assert(400, "role=\"alert\"");
    let form = [("partitions", "3"), ("configs", "retention.ms=1h")];
    let preview = console.preview(path, &form);
    assert!(preview.contains("172800000 (2d)"), "{preview}");
    console.confirm(path, &preview, &form).assert(200, "Altered topic");
    assert!(run(&broker, &["topic", "describe", "orders", "--json"], "").out.contains("3600000"));
    console.post(path, &form[..1]).assert(400, "a larger number");
}

#[test]
fn a_topic_without_a_replication_factor_gets_the_clusters_default_minimum() {
    let cluster = Cluster::start(3);
    let mut command = Command::new(jackdaw_test_support::broker::binary());
    let console = Console::spawn(command.args(["console", "--listen", "127.0.0.1:0", "-b", &cluster.bootstrap()]));
    let path = "/topics/@new";
    let form = [("name", "orders")];
    console.confirm(path, &console.preview(path, &form), &form).assert(200, "Created topic");
    cluster.wait_isr("orders", 0, &[1, 2, 3]);
    let minimum = cluster.wait_for("the topic's configs", |it| {
        it.try_jackdaw(&["config", "get", "--topic", "orders", "min.insync.replicas", "--json"]).ok()
    });
    assert!(minimum.contains(r#""value": "2""#), "{minimum}");
}

/// Asserts that the button of this name submits the field that the user can edit, and no copy of it.
#[track_caller]
pub(super) fn assert_submits(page: &str, button: &str, field: &str) {
    let [button, field] = [button, field].map(|name| format!(" name=\"{name}\""));
    assert_eq!(page.matches(&field).count(), 1, "{page}");
    assert!(between(page, "<form", "</form>").iter().any(|it| it.contains(&button) && it.contains(&field)), "{page}");
}

#[test]
fn a_setting_that_is_corrected_after_its_preview_gets_a_new_preview() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "payments"], "");
    let (console, path) = (Console::start(&broker, &[]), "/topics/payments/alter");
    let preview = console.preview(path, &[("configs", "retention.ms=30")]);
    assert_submits(&preview, "digest", "configs");
    assert!(preview.contains("30 ms"), "{preview}");

    let corrected = [("configs", "retention.ms=30d")];
    let second = console.confirm(path, &preview, &corrected);
    second.assert(400, "Nothing was changed");
    console.confirm(path, &second.body, &corrected).assert(200, "retention.ms: 2592000000 (30d)");
}

#[test]
fn an_offset_reset_that_is_corrected_after_its_preview_gets_a_new_preview() {
    let broker = Broker::start();
    run(&broker, &["produce", "orders"], "a\nb\nc\n");
    run(&broker, &["group", "reset", "billing", "orders", "--offset", "1", "--yes"], "");
    let (console, path) = (Console::start(&broker, &[]), "/groups/reset?name=billing");
    let preview = console.preview(path, &[("to", "end")]);
    assert_submits(&preview, "plan", "to");

    let second = console.confirm(path, &preview, &[("to", "beginning"), ("plan", "orders:0:3")]);
    second.assert(400, "Nothing was changed").assert(400, "orders:0:0");
    assert_eq!(console.confirm(path, &second.body, &[("to", "beginning"), ("plan", "orders:0:0")]).status, 303);
}

#[test]
fn an_offset_reset_is_not_applied_after_the_group_has_committed_again() {
    let broker = Broker::start();
    run(&broker, &["produce", "orders"], "a\nb\nc\n");
    let commit = |offset| run(&broker, &["group", "reset", "billing", "orders", "--offset", offset, "--yes"], "");
    commit("1");
    let (console, path) = (Console::start(&broker, &[]), "/groups/reset?name=billing");
    let preview = console.preview(path, &[("to", "beginning")]);
    commit("3");
    console.confirm(path, &preview, &[("to", "beginning"), ("plan", "orders:0:0")]).assert(400, "Nothing was changed");
}

#[test]
fn deleting_a_topic_needs_a_post_with_its_name_and_the_previewed_id() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "orders"], "");
    let (console, path, name) = (Console::start(&broker, &[]), "/topics/orders/delete", [("confirm", "orders")]);
    let preview = console.page(path);
    let confirmation = format!("confirm=orders&digest={}", digest(&preview));
    console.page(&format!("{path}?{confirmation}"));
    console.preview(path, &name);
    console.confirm(path, &preview, &[("confirm", "order")]).assert(400, "The name does not match");
    Console::start(&broker, &["--read-only"]).confirm(path, &preview, &name).assert(403, "Read-only");
    let foreign = ["Host: localhost", "Origin: http://other.test"];
    assert_eq!(console.send("POST", path, &foreign, &confirmation).status, 403);

    run(&broker, &["topic", "delete", "orders", "--yes"], "");
    run(&broker, &["topic", "create", "orders"], "");
    console.confirm(path, &preview, &name).assert(400, "out of date");
    console.confirm(path, &console.page(path), &name).assert(200, "Deleted topic");
    assert_eq!(console.get(path).status, 404);
}

#[test]
fn acls_users_and_quotas_are_added_and_deleted() {
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let broker = options.set("super.users", "User:ANONYMOUS").start();
    let (console, name) = (Console::start(&broker, &[]), "\"><i>a&b");
    let mut acl = ACL;
    acl[1].1 = name;
    let user = [("name", name), ("mechanism", "Both"), ("password", "hunter2"), ("repeated", "hunter2")];
    let quota = [("user", name), ("client-id", "<default>"), ("key", "producer_byte_rate"), ("limit", "1MiB")];
    let path = "/security/users/set";
    let rejected = console.confirm(path, &console.preview(path, &user), &user[..3]);
    assert!(!rejected.assert(400, "passwords do not match").body.contains("hunter2"));
    for (noun, list, path, form, expected) in [
        ("acl", "/security", "/security/acls/add", &acl[..], "first ACL"),
        ("user", "/security/users", path, &user[..], "SCRAM-SHA-512"),
        ("quota", "/security/quotas", "/security/quotas/set", &quota[..], "default client-id"),
    ] {
        let exists = || run(&broker, &[noun, "list"], "").out.contains("<i>a&b");
        console.post(path, &[]).assert(400, "role=\"alert\"");
        let preview = console.preview(path, form);
        assert!(preview.contains(expected) && !exists(), "{preview}");
        let added = console.confirm(path, &preview, form);
        added.assert(200, "notice good");
        let link = console.deletion_link(list);
        let deletion = console.page(&link);
        for page in [&preview, &added.body, &console.page(list), &deletion] {
            assert!(!page.contains("<i>") && !page.contains("hunter2"), "{page}");
        }
        assert!(!Console::start(&broker, &["--read-only"]).page(list).contains("Delete"));
        console.confirm(&link, &deletion, &[("confirm", "other")]).assert(400, "The name does not match");
        assert!(exists(), "{noun}");
        console.confirm(&link, &deletion, &[("confirm", name)]).assert(200, "Deleted");
        assert!(!exists(), "{noun}");
    }
}

#[test]
fn the_only_broker_cannot_be_drained() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "orders"], "");
    let console = Console::start(&broker, &[]);
    console.get("/brokers/1/drain").assert(400, "cannot be drained");
    console.get("/brokers/9/drain").assert(400, "no broker 9");
}

#[test]
fn every_form_applies_only_its_corrected_fields_and_repeats_them_with_units() {
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let broker = options.set("super.users", "User:ANONYMOUS").start();
    let console = Console::start(&broker, &[]);
    let user = [("name", "eve"), ("password", "pw"), ("repeated", "pw"), ("mechanism", "Both")];
    let quota = [("ip", "127.0.0.2"), ("key", "connection_creation_rate"), ("limit", "1")];
    for (path, form, correction, result) in [
        ("/topics/@new", &[("name", "t"), ("configs", "")][..], "retention.bytes=900", "900 bytes"),
        ("/topics/t/alter", &[("configs", "retention.ms=1")], "retention.ms=-1", "-1 (no limit)"),
        ("/topics/t/alter", &[("partitions", "70")], "7", "7"),
        ("/security/acls/add", &ACL, "User:carol", "User:carol"),
        ("/security/users/set", &user, "SCRAM-SHA-512", "SCRAM-SHA-512"),
        ("/security/quotas/set", &quota, "100", "100 connections/s"),
    ] {
        let (preview, (last, others)) = (console.preview(path, form), form.split_last().unwrap());
        assert_submits(&preview, "digest", last.0);
        let corrected = [others, &[(last.0, correction)]].concat();
        let second = console.confirm(path, &preview, &corrected);
        second.assert(400, "Nothing was changed");
        console.confirm(path, &second.body, &corrected).assert(200, "notice good").assert(200, &format!(">{result}<"));
    }
}

#[test]
fn no_field_is_ignored_and_an_acl_has_no_default_operation() {
    let broker = Broker::shared();
    let (console, path) = (Console::start(&broker, &[]), "/security/acls/add");
    assert!(console.page(path).contains("<select name=\"operation\"><option value=\"\">"));
    for (index, value, error) in [(4, "", "Select an operation"), (0, "CLUSTER", "cannot be limited to a name")] {
        let mut acl = ACL;
        acl[index].1 = value;
        console.post(path, &acl).assert(400, error);
    }
    let twice = [("name", "console-twice"), ("configs", "retention.ms=30d\nretention.ms=30")];
    console.post("/topics/@new", &twice).assert(400, "more than one line");
}

#[test]
fn the_commands_share_the_warning_of_deleted_records_on_standard_error() {
    let broker = Broker::start();
    let line = |arguments: &str| run(&broker, &Vec::from_iter(arguments.split(' ')), "");
    line("topic create t");
    assert_eq!(line("topic alter t -c retention.ms=7 --dry-run").out, "would set retention.ms=7 on topic t\n");
    for (arguments, warning) in [
        ("topic alter t -d retention.ms -c retention.hold.groups=billing -c segment.ms=1h", ""),
        ("topic alter t -c retention.ms=7 --dry-run", "topic t: changing retention.ms from 604800000 (7d) to 7 ms may"),
        ("topic alter t -c retention.ms=7 --json", "to 7 ms may delete existing records"),
        ("topic alter t -c retention.ms=30d", ""),
        ("config set --topic t retention.bytes=5", "from -1 (no limit) to 5 bytes"),
        ("config unset --topic t retention.ms", "(30d) to its default"),
        ("config set --all-brokers log.retention.ms=30d --dry-run", ""),
        ("config set --all-brokers log.retention.ms=30", "(7d) to 30 ms"),
    ] {
        let err = line(arguments).err;
        assert!(err.contains(warning) && err.is_empty() == warning.is_empty(), "{arguments}: {err}");
    }
}
