//! Deleting records and groups.

use jackdaw_test_support::{Options, requests};

use super::large_state::{assign, start};
use super::*;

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
