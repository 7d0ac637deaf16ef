//! Records the client of a connection, for DescribeClients, the reports of client misuse and the request log.

use jackdaw_protocol::frame::Frame;

use crate::api::{self, ConnectionInfo};
use crate::authentication::Login;
use crate::broker::{Broker, Serving};
use crate::clients::activity::{Activity, Identity, bounded};
use crate::cluster::channel::is_node_client_id;
use crate::loggers;

/// After this many requests without a client id, a connection counts as having none.
const ANONYMOUS_REQUESTS: u64 = 8;

/// Identifies the client by a request's header, and logs that header. The body is never logged: it may contain secrets.
#[cold]
pub(super) fn record_header(activity: &Activity, info: &ConnectionInfo, broker: &Broker, frame: &Frame) {
    let client_id: Option<&str> = frame.client_id.as_deref();
    if !activity.is_identified() {
        identify(activity, info, broker, client_id);
    }
    if loggers::logs_requests() {
        // Enabling the request logger sets this flag only on existing connections, so a new connection sets it here.
        activity.set_logged(true);
        tracing::debug!(
            target: loggers::REQUESTS,
            api = %api::find(frame.api_key).map_or("unknown", |row| row.name),
            version = frame.api_version,
            correlation_id = frame.correlation_id,
            client_id,
            bytes = frame.size,
            principal = %info.principal(),
            peer = %info.peer,
            listener = %info.listener,
            "request received"
        );
    }
}

/// Updates the identity with the current principal, and with the client id of a request if it has one. The identity is
/// final with the first client id after authentication.
#[cold]
pub(super) fn identify(activity: &Activity, info: &ConnectionInfo, broker: &Broker, client_id: Option<&str>) {
    let known = || activity.identity().map(|identity| identity.client_id.clone());
    let client_id = client_id.filter(|id| !id.is_empty()).map(bounded).or_else(known).unwrap_or_default();
    let is_final = info.login.as_ref().is_none_or(Login::has_been_open)
        && (!client_id.is_empty() || activity.total().requests >= ANONYMOUS_REQUESTS);
    let is_node = is_node_client_id(&client_id)
        && (info.serving == Serving::Controller || *broker.config().inter_broker_listener_name == *info.listener);
    let principal = bounded(&info.principal().to_string());
    let identity = Identity { principal, client_id, address: info.peer, listener: info.listener.clone(), is_node };
    activity.identify(identity, is_final);
}
