//! The sockets and frames of the load. Its responses are read field by field, with bounds checks (`frames`).

use std::io::Read;
use std::net::{SocketAddr, TcpStream};

use bytes::BytesMut;
use jackdaw_protocol::messages::{Encodable, Request, RequestHeader, ResponseError, StrBytes};

use crate::BenchError;

pub(crate) const CLIENT_ID: &str = "jackdaw-bench";
/// No response to `latency` or `connect` is larger; a server that claims more is not a broker.
const MAX_ANSWER: usize = 64 << 20;

/// Connects with Nagle's algorithm off.
pub(crate) fn connect(address: SocketAddr) -> Result<TcpStream, BenchError> {
    let fail = |source| BenchError::Connect { address: address.to_string(), source };
    let stream = TcpStream::connect(address).map_err(fail)?;
    if stream.local_addr()? == stream.peer_addr()? {
        // Nobody listens, and the kernel chose the very port that was asked for: the socket talks to itself.
        return Err(fail(std::io::ErrorKind::ConnectionRefused.into()));
    }
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// One whole request with its length prefix, as it goes on the wire.
pub(crate) fn encode<R: Request>(request: &R, version: i16, correlation_id: i32) -> Result<BytesMut, BenchError> {
    let malformed = |why: String| BenchError::Malformed { what: "the generated request", why };
    let mut out = BytesMut::new();
    out.extend_from_slice(&[0; 4]);
    RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some(StrBytes::from_static_str(CLIENT_ID)))
        .encode(&mut out, R::header_version(version))
        .and_then(|()| request.encode(&mut out, version))
        .map_err(|error| malformed(error.to_string()))?;
    let length = i32::try_from(out.len() - 4).map_err(|error| malformed(error.to_string()))?;
    out[..4].copy_from_slice(&length.to_be_bytes());
    Ok(out)
}

/// Reads one frame, without its length prefix, into `buffer`.
pub(crate) fn read_frame(stream: &mut TcpStream, buffer: &mut Vec<u8>) -> Result<(), BenchError> {
    let mut prefix = [0; 4];
    stream.read_exact(&mut prefix)?;
    buffer.resize(answer_size(i32::from_be_bytes(prefix))?, 0);
    stream.read_exact(buffer)?;
    Ok(())
}

/// Bytes of an answer with this length prefix: at least those of its correlation id.
pub(crate) fn answer_size(length: i32) -> Result<usize, BenchError> {
    let size = usize::try_from(length).ok().filter(|size| (4..=MAX_ANSWER).contains(size));
    size.ok_or_else(|| BenchError::Malformed { what: "response", why: format!("its length is {length}") })
}

/// An error code other than 0 as an error.
pub(crate) fn refuse(what: &'static str, code: i16, detail: Option<&str>) -> Result<(), BenchError> {
    if code == 0 {
        return Ok(());
    }
    let name = ResponseError::try_from_code(code).map_or_else(String::new, |error| format!(" ({error:?})"));
    let detail = detail.map_or_else(String::new, |detail| format!(": {detail}"));
    Err(BenchError::Refused { what, code, detail: format!("{name}{detail}") })
}
