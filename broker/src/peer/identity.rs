//! Checks which node has accepted a connection. A host name can resolve to an old address that another node has now,
//! and that connection would stay open after the DNS record is corrected.

use bytes::{Buf, Bytes};
use jackdaw_oauth::sasl::{NewConnection, Transport};
use jackdaw_protocol::extensions::OWN_SOFTWARE_NAME;
use jackdaw_protocol::login::Ask;
use jackdaw_protocol::messages::{ApiVersionsRequest, Request, ResponseError, StrBytes};

use super::{PeerConfig, PeerError, connection};
use crate::net::stream::Stream;

/// The version of ApiVersions in which the client names the node that it expects (KIP-1242).
const VERSION: i16 = 5;
const MAX_RESPONSE_BYTES: usize = 64 << 10;

/// The cluster id and node id that a peer is expected to have.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    pub(crate) cluster_id: String,
    pub(crate) node_id: i32,
}

/// Fails if the peer reports that it is not the expected node. A peer that does not support this version of ApiVersions
/// passes.
pub(super) async fn check(
    stream: &mut Stream,
    NodeIdentity { cluster_id, node_id }: &NodeIdentity,
    address: String,
    config: &PeerConfig,
) -> Result<(), PeerError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str(OWN_SOFTWARE_NAME))
        .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")))
        .with_cluster_id(Some(StrBytes::from_string(cluster_id.clone())))
        .with_node_id(*node_id);
    // The header of a flexible version ends with its number of tagged fields.
    let body = Bytes::from([&[0], &connection::encode(&request, VERSION)?[..]].concat());
    let mut connection = NewConnection::new(stream, &config.client_id, MAX_RESPONSE_BYTES);
    let response = connection.send(Ask { key: ApiVersionsRequest::KEY, version: VERSION, body });
    let error_code = match tokio::time::timeout(config.connect_timeout, response).await {
        Ok(Ok(mut response)) => response.try_get_i16(),
        Ok(Err(error)) => return Err(PeerError::Closed { address, reason: error.to_string() }),
        Err(_) => return Err(PeerError::TimedOut { address, after: config.connect_timeout }),
    };
    if error_code != Ok(ResponseError::RebootstrapRequired.code()) {
        return Ok(());
    }
    let reason = format!("its name leads to another node than node {node_id} of cluster {cluster_id}");
    tracing::warn!(address, reason, "cannot connect to a node: its DNS record is outdated, or its address is wrong");
    Err(PeerError::Unreachable { address, reason })
}
