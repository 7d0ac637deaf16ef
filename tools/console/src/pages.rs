//! The routes. A GET changes nothing in the cluster; every change is a POST.

mod acls;
mod balance;
mod brokers;
mod change;
mod clients;
mod deleted_topics;
mod doctor;
mod drain;
mod group;
mod groups;
mod listing;
mod messages;
mod mirrors;
mod overview;
mod produce;
mod quotas;
mod refresh;
mod register;
mod reset;
mod schemas;
mod security;
mod settings;
mod sign_in;
mod table;
mod topic_changes;
mod topics;
mod trim;
mod users;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};

use crate::assets;
use crate::gate::{self, Gate, MAX_BODY_BYTES};
use crate::visit::Problem;

const MAX_SIGN_IN_BYTES: usize = 8 << 10;

pub(crate) fn router(gate: Arc<Gate>) -> Router {
    // A group's name is a parameter, because a browser would normalize a path segment such as `..`.
    // No topic can have the name `@new` or `@deleted`.
    let cluster = Router::new()
        .route("/", get(overview::page))
        .route("/history", get(overview::history))
        .route("/brokers", get(brokers::list))
        .route("/brokers/{id}", get(brokers::detail))
        .route("/topics", get(topics::list))
        .route("/topics/@deleted", get(deleted_topics::list))
        .route("/topics/{topic}", get(topics::detail))
        .route("/topics/{topic}/settings", get(topics::settings))
        .route("/topics/{topic}/messages", get(messages::browser::page))
        .route("/topics/{topic}/messages.jsonl", get(messages::export::download))
        .route("/topics/{topic}/messages/download-step", get(messages::export::step))
        .route("/topics/{topic}/messages/{partition}/{offset}", get(messages::record::one))
        .route("/topics/{topic}/messages/{partition}/{offset}/value", get(messages::record::download))
        .route("/topics/{topic}/produce", get(produce::form).post(produce::submit))
        .route("/schemas", get(schemas::list))
        .route("/schemas/detail", get(schemas::detail))
        .route("/groups", get(groups::list))
        .route("/groups/detail", get(group::page))
        .route("/groups/reset", get(reset::form).post(reset::submit))
        .route("/clients", get(clients::list))
        .route("/mirrors", get(mirrors::list))
        .route("/mirrors/detail", get(mirrors::detail))
        .route("/doctor", get(doctor::page))
        .route("/balance", get(balance::page))
        .route("/security", get(acls::list))
        .route("/security/users", get(users::list))
        .route("/security/quotas", get(quotas::list))
        .route("/balance/pause", change::route(|it| Box::pin(balance::set_paused(it, true))))
        .route("/balance/resume", change::route(|it| Box::pin(balance::set_paused(it, false))))
        .route("/brokers/{id}/drain", change::route(|it| Box::pin(drain::drain(it))))
        .route("/brokers/{id}/uncordon", change::route(|it| Box::pin(drain::uncordon(it))))
        .route("/topics/@new", change::route(|it| Box::pin(topic_changes::create(it))))
        .route("/topics/@deleted/{id}/undelete", change::route(|it| Box::pin(deleted_topics::undelete(it))))
        .route("/topics/@deleted/{id}/purge", change::route(|it| Box::pin(deleted_topics::purge(it))))
        .route("/topics/{topic}/alter", change::route(|it| Box::pin(topic_changes::alter(it))))
        .route("/topics/{topic}/delete", change::route(|it| Box::pin(topic_changes::delete(it))))
        .route("/topics/{topic}/trim", change::route(|it| Box::pin(trim::trim(it))))
        .route("/schemas/register", change::route(|it| Box::pin(register::register(it))))
        .route("/groups/delete", change::route(|it| Box::pin(groups::delete(it))))
        .route("/security/acls/add", change::route(|it| Box::pin(acls::add(it))))
        .route("/security/acls/delete", change::route(|it| Box::pin(acls::delete(it))))
        .route("/security/users/set", change::route(|it| Box::pin(users::set(it))))
        .route("/security/users/delete", change::route(|it| Box::pin(users::delete(it))))
        .route("/security/quotas/set", change::route(|it| Box::pin(quotas::set(it))))
        .route("/security/quotas/delete", change::route(|it| Box::pin(quotas::delete(it))))
        .fallback(|| async { Problem::not_found("The console has no page at this address.") })
        .route_layer(axum::middleware::from_fn(refresh::retry_denied))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
        .layer(from_fn_with_state(Arc::clone(&gate), gate::authenticate));
    let public = Router::new()
        .route("/assets/{name}", get(assets::serve))
        .route("/sign-in", get(sign_in::form).post(sign_in::submit))
        .route("/sign-out", post(sign_in::sign_out))
        .layer(DefaultBodyLimit::max(MAX_SIGN_IN_BYTES))
        .with_state(Arc::clone(&gate));
    public.merge(cluster).layer(from_fn_with_state(gate, gate::protect))
}
