//! Notifies the service manager of each step of the startup, when the broker is ready, and when it shuts down.
//!
//! This is the protocol of `systemd` services of `Type=notify`: a datagram to the socket in `NOTIFY_SOCKET`.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Clients may come.
pub(crate) const READY: &str = "READY=1";
/// It is stopping, which may take a while.
pub(crate) const STOPPING: &str = "STOPPING=1";

/// Tells the service manager, if there is one.
pub(crate) fn tell(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    if let Err(error) = send(&socket, state) {
        tracing::warn!(%error, state, socket = %socket.display(), "cannot notify the service manager");
    }
}

/// Sets the text that `systemctl status` shows. An empty one clears it.
pub(crate) fn status(text: &str) {
    tell(&format!("STATUS={text}"));
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    // One that begins with @ has no file.
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address).map(|_| ())
}

#[cfg(test)]
mod tests;
