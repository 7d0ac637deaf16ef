use jackdaw_client::Client;

use super::*;

/// The console calls these functions from axum handlers. This compiles only if their futures are `Send`.
#[expect(dead_code, reason = "the compiler checks it")]
fn futures_are_send(client: &Client, request: &groups::reset::ResetRequest, plan: &groups::reset::Plan) -> impl Send {
    (
        (status::status(client), doctor::diagnose(client), clients::list(client), rates::sample(client)),
        (topics::list(client), topics::describe(client, ""), settings::describe(client, settings::Resource::Broker(1))),
        (groups::list(client), groups::describe_all(client), groups::describe(client, "")),
        (mirrors::describe(client, &[]), mirrors::memberships(client)),
        (groups::reset::plan(client, request), groups::reset::apply(client, plan)),
    )
}
