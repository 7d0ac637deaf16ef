//! Forms that are submitted more than once.

use super::*;

fn hidden<'a>(page: &'a str, name: &str) -> &'a str {
    between(page, &format!("name=\"{name}\" value=\""), "\"").first().copied().unwrap_or_default()
}

/// Submits a form twice at once and then again, and returns the response that all have got.
fn submit_three_times(console: &Console, path: &str, page: &str, fields: &[(&str, &str)]) -> Response {
    let form = [&["once", "digest", "state"].map(|name| (name, hidden(page, name)))[..], fields].concat();
    let submit = || console.post(path, &form);
    let concurrent =
        std::thread::scope(|scope| [scope.spawn(submit), scope.spawn(submit)].map(|it| it.join().unwrap()));
    let reloaded = submit();
    for first in &concurrent {
        let parts = |it: &Response| (it.status, it.header("location").to_owned(), it.body.clone());
        assert_eq!(parts(first), parts(&reloaded));
    }
    reloaded
}

#[test]
fn a_repeated_confirmation_gets_the_result_of_the_first() {
    let broker = Broker::start();
    let (console, name) = (Console::start(&broker, &[]), [("name", "orders")]);
    let preview = console.preview("/topics/@new", &name);
    submit_three_times(&console, "/topics/@new", &preview, &name).assert(200, "Created topic");

    let path = "/topics/orders/delete";
    let deleted = submit_three_times(&console, path, &console.page(path), &[("confirm", "orders")]);
    let link =
        deleted.assert(200, "Deleted topic").body.split_once("\">Undelete<").unwrap().0.rsplit('"').next().unwrap();
    broker.wait_for("the deleted topic", || console.post(link, &name).status == 200);
    submit_three_times(&console, link, &console.preview(link, &name), &name).assert(200, "Undeleted topic");
}

#[test]
fn each_rendering_of_the_produce_form_writes_one_record() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "orders", "-p", "1"], "");
    let (console, path) = (Console::start(&broker, &[]), "/topics/orders/produce");
    for _ in 0..2 {
        assert_eq!(submit_three_times(&console, path, &console.page(path), &[("value", "a")]).status, 303);
    }
    assert_eq!(run(&broker, &["consume", "orders", "--from-beginning", "--exit"], "").out, "a\na\n");
}
