//! What the console reports about a user's mistakes.

use jackdaw_test_support::Options;

use super::changes::ACL;
use super::*;

fn with_authorizer() -> Options {
    Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
}

#[test]
fn the_console_and_the_commands_warn_of_entries_that_cannot_match() {
    let broker = with_authorizer().set("super.users", "User:ANONYMOUS").start();
    let (console, mut acl) = (Console::start(&broker, &[]), ACL);
    acl[1].1 = "shop-*";
    let quota = [("user", "User:alice"), ("key", "producer_byte_rate"), ("limit", "1MiB")];
    for (path, form, command, warning) in [
        (
            "/security/acls/add",
            &acl[..],
            "acl add --topic shop-* --allow-principal User:bob --operation read",
            "not a wildcard",
        ),
        (
            "/security/quotas/set",
            &quota,
            "quota set --user User:alice producer_byte_rate=1MiB",
            "does not match the user",
        ),
    ] {
        console.post(path, form).assert(200, warning);
        let err = run(&broker, &Vec::from_iter(command.split(' ')), "").err;
        assert!(err.contains(warning), "{err}");
    }
}

#[test]
fn an_invalid_address_gets_an_error_page_that_is_not_retried() {
    let broker = Broker::shared();
    let console = Console::start(&broker, &[]);
    for (path, cause) in [("/brokers/abc", "abc"), ("/groups/detail", "name")] {
        let response = console.get(path);
        response.assert(400, "<h1>Invalid request</h1>").assert(400, cause);
        assert!(!response.body.contains("data-retry"), "{path}");
    }
}

#[test]
fn a_denied_deletion_names_its_topic() {
    let broker = with_authorizer().set("allow.everyone.if.no.acl.found", "true").start();
    run(&broker, &["topic", "create", "orders"], "");
    let allow = "acl add --topic orders --cluster --allow-principal User:ANONYMOUS --operation describe";
    run(&broker, &Vec::from_iter(allow.split(' ')), "");
    let (console, path) = (Console::start(&broker, &[]), "/topics/orders/delete");
    console.confirm(path, &console.page(path), &[("confirm", "orders")]).assert(403, "topic orders: ");
}
