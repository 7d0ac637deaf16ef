//! Records the client of a connection, for DescribeClients and the misuse findings.

use crate::api::ConnectionInfo;
use crate::authentication::Login;
use crate::broker::{Broker, Serving};
use crate::clients::activity::{Activity, Identity, bounded};
use crate::cluster::channel::is_node_client_id;

/// A connection without a client id in so many requests is taken to have none.
const ANONYMOUS_REQUESTS: u64 = 8;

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
