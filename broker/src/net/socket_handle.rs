//! Lets another thread end a connection whose own task is blocked in a system call, such as a write to a disk that hangs.

use std::os::fd::RawFd;

use nix::sys::socket::{Shutdown, shutdown};
use parking_lot::Mutex;

/// The file descriptor of a connection, while it is open. It is borrowed, because duplicating it would double the broker's
/// descriptors.
#[derive(Default)]
pub(crate) struct SocketHandle(Mutex<Option<RawFd>>);

/// A guard that keeps the descriptor in its handle. It must be dropped before the socket, whose number may be reused afterwards.
pub(crate) struct DescriptorGuard<'a>(&'a SocketHandle);

impl SocketHandle {
    pub(crate) fn lend(&self, socket: RawFd) -> DescriptorGuard<'_> {
        *self.0.lock() = Some(socket);
        DescriptorGuard(self)
    }

    pub(crate) fn shut_down(&self) {
        if let Some(socket) = &*self.0.lock() {
            // `shutdown` fails only if the connection has already ended.
            let _ = shutdown(*socket, Shutdown::Both);
        }
    }
}

impl Drop for DescriptorGuard<'_> {
    fn drop(&mut self) {
        *self.0.0.lock() = None;
    }
}

#[cfg(test)]
mod tests;
