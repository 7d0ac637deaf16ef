//! Deleting records, topics and groups.

use jackdaw_test_support::{ClusterOptions, Options, requests};

use super::large_state::{assign, start};
use super::*;

const DELETE: &str = "/topics/orders/delete";
const DELETED: &str = "/topics/@deleted";
const TRIM: &str = "/topics/orders/trim";
const NAME: (&str, &str) = ("confirm", "orders");

fn remaining(broker: &Broker) -> String {
    run(broker, &["consume", "orders", "--from-beginning", "--exit", "-f", "%s"], "").out
}

#[test]
fn records_are_deleted_only_up_to_the_previewed_offsets() {
    let broker = start(Options::new());
    let console = Console::start(&broker, &[]);
    let (all, first) = ([("offset", "end"), NAME], [("offset", "1"), NAME]);
    let preview = console.preview(TRIM, &all);
    console.confirm(TRIM, &preview, &all[..1]).assert(400, "The name does not match");
    let corrected = console.confirm(TRIM, &preview, &first);
    corrected.assert(400, "out of date");
    assert_eq!(remaining(&broker), "abc");
    console.confirm(TRIM, &corrected.body, &first).assert(200, "Deleted the records of 1 offset ");
    assert_eq!(remaining(&broker), "bc");

    let preview = console.preview(TRIM, &all);
    run(&broker, &["produce", "orders"], "later\n");
    console.confirm(TRIM, &preview, &all).assert(200, "Deleted the records of 2 offsets");
    assert_eq!(remaining(&broker), "later");
}

#[test]
fn an_invalid_or_outdated_deletion_of_records_deletes_nothing() {
    let broker = start(Options::new());
    let (console, form) = (Console::start(&broker, &[]), [("offset", "2"), NAME]);
    for (fields, error) in [
        (&[][..], "either an offset or a time"),
        (&[form[0], ("time", "-1h")], "either an offset or a time"),
        (&[("offset", "30")], "ends at offset 3"),
        (&[("time", "2001-01-01")], "no records before"),
        (&[form[0], ("partition", "1")], "no partition 1"),
    ] {
        console.post(TRIM, fields).assert(400, error);
    }
    console.post("/topics/__consumer_offsets/trim", &form).assert(400, "is internal");
    let preview = console.preview(TRIM, &form);
    run(&broker, &["topic", "delete", "orders", "--yes"], "");
    run(&broker, &["topic", "create", "orders", "-c", "cleanup.policy=compact"], "");
    run(&broker, &["produce", "orders", "-K:"], "1:x\n2:y\n3:z\n");
    let second = console.confirm(TRIM, &preview, &form);
    console.confirm(TRIM, &second.assert(400, "out of date").body, &form).assert(400, "cleanup.policy");
    assert_eq!(remaining(&broker), "xyz");
}

#[test]
fn the_preview_of_a_deletion_names_the_active_groups_of_its_topic() {
    let broker = start(Options::new());
    let (console, form) = (Console::start(&broker, &[]), [("offset", "end"), NAME]);
    assign(&broker, "elsewhere", &[("other".to_owned(), 1)]);
    let previews = [TRIM, "/topics/orders/delete"].map(|path| (path, console.preview(path, &form)));
    assign(&broker, "<i>billing", &[("orders".to_owned(), 1)]);
    for (path, preview) in previews {
        assert!(!preview.contains("active group"), "{preview}");
        console.confirm(path, &preview, &form).assert(400, "1 active group: &#60;i&#62;billing.");
    }
}

#[test]
fn only_an_inactive_group_with_the_previewed_offsets_is_deleted() {
    let broker = start(Options::new());
    let (console, path, name) = (Console::start(&broker, &[]), "/groups/delete?name=healthy", [("confirm", "healthy")]);
    assign(&broker, "busy", &[("orders".to_owned(), 1)]);
    console.get("/groups/delete?name=busy").assert(400, "active members");
    assert!(console.page("/groups/detail?name=healthy").contains(path));
    assert!(!Console::start(&broker, &["--read-only"]).page("/groups/detail?name=healthy").contains(path));

    let preview = console.page(path);
    console.confirm(path, &preview, &[]).assert(400, "The name does not match");
    assert_eq!(requests::commit(&mut broker.client(), "healthy", "orders", 2, ""), 0);
    console.confirm(path, &preview, &name).assert(400, "out of date");
    assert!(console.page("/groups").contains("healthy"));
    console.confirm(path, &console.page(path), &name).assert(200, "Deleted group healthy");
    assert!(!console.page("/groups").contains("healthy"));
    assert_eq!(console.get(path).status, 404);
}

/// Deletes `orders`, and returns the paths that undelete and purge it.
fn delete_orders(console: &Console) -> [String; 2] {
    let preview = console.page(DELETE);
    assert!(preview.contains("can be undone for up to 1d"), "{preview}");
    console.confirm(DELETE, &preview, &[NAME]).assert(200, "Deleted topic");
    let list = console.page(DELETED);
    let id = between(&list, "\"/topics/@deleted/", "/")[0];
    ["undelete", "purge"].map(|action| format!("{DELETED}/{id}/{action}"))
}

#[test]
fn a_deleted_topic_returns_under_the_previewed_name_or_is_purged() {
    let broker = start(Options::new());
    let console = Console::start(&broker, &[]);
    let [undelete, _] = delete_orders(&console);
    let read_only = Console::start(&broker, &["--read-only"]).page(DELETED);
    assert!(
        read_only.contains(">Complete<") && read_only.contains(" KiB<") && !read_only.contains("@deleted/"),
        "{read_only}"
    );
    run(&broker, &["produce", "orders"], "new\n");
    for (name, status, error) in [
        ("orders", 400, "delete it too, and return to this page"),
        ("", 400, "Enter the name"),
        ("a b", 404, "is invalid"),
    ] {
        console.post(&undelete, &[("name", name)]).assert(status, error);
    }
    let (preview, form) = (console.preview(&undelete, &[("name", "mistyped")]), [("name", "old")]);
    let second = console.confirm(&undelete, &preview, &form);
    second.assert(400, "out of date");

    let [_, purge] = delete_orders(&console);
    let preview = console.page(&purge);
    console.confirm(&purge, &preview, &[]).assert(400, "The name does not match");
    console.confirm(&purge, &preview, &[NAME]).assert(200, "Purged topic orders");
    console.get(&purge).assert(404, "No deleted topic has this id");
    console.confirm(&undelete, &second.body, &form).assert(200, "Undeleted topic orders as old");
    assert_eq!(run(&broker, &["consume", "old", "--from-beginning", "--exit", "-f", "%s"], "").out, "abc");
    console.get(DELETED).assert(200, "No deleted topics");
}

#[test]
fn an_incomplete_topic_is_undeleted_only_after_a_warning() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).start();
    cluster.start_node(2);
    cluster.wait_for("both brokers", |cluster| (cluster.metadata(None)?.brokers.len() == 2).then_some(()));
    cluster.create_topic("orders", 2, 1, &[]);
    let mut command = Command::new(jackdaw_test_support::broker::binary());
    let console =
        Console::spawn(command.args(["console", "--listen", "127.0.0.1:0", "-b", &cluster.address(1).to_string()]));
    let ([undelete, _], form) = (delete_orders(&console), [("name", "orders"), NAME]);
    assert!(cluster.stop(2).success());
    console.get(DELETED).assert(200, ">Incomplete<");
    let preview = console.preview(&undelete, &form);
    console.confirm(&undelete, &preview, &form[..1]).assert(400, "incomplete in 1 partition");
    console.confirm(&undelete, &preview, &form).assert(200, "Undeleted topic");
}

#[test]
fn previews_report_a_final_deletion_the_count_of_records_and_the_protection() {
    let broker = start(Options::new().set("delete.topic.undo.enable", false));
    let (console, alter) = (Console::start(&broker, &[]), "/topics/orders/alter");
    console.get(DELETE).assert(200, "cannot be undone");
    let form = [("configs", "retention.bytes=0\ndeletion.protection.enable=true")];
    let preview = console.preview(alter, &form);
    assert!(preview.contains("will delete about 3 of 3 records"), "{preview}");
    run(&broker, &["produce", "orders"], "the count may change\n");
    console.confirm(alter, &preview, &form).assert(200, "Altered topic");
    console.get(DELETE).assert(400, "deletion.protection.enable");
    console.post(TRIM, &[("offset", "end")]).assert(400, "deletion.protection.enable");
}
