//! The byte stream of a connection, in plaintext or over TLS.

use std::io::{self, IoSlice};
use std::os::fd::{AsRawFd, RawFd};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use jackdaw_broker_core::limits;
use jackdaw_storage::{MapFaults, SENDFILE_MIN, check_records, send_from_file, write_records};
use rustix::net::{SendAncillaryBuffer, SendFlags, sendmsg};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{TlsStream, server};

use super::buffers;
use super::outgoing::Outgoing;
use super::tls::handshake_limit::{Next, PreAuthLimit};

/// The size of a socket read once the peer is authenticated: several TLS records.
const AHEAD_BYTES: usize = 64 * 1024;
/// The size of a socket read from an unauthenticated peer, unless a longer TLS record has begun. Most ClientHellos are shorter.
const HELLO_BYTES: usize = 2048;

// After `sendfile`, a socket still refers to the file's pages, so a truncated log must not overwrite them. The log tracks such
// readers only for slices of at least `SENDFILE_MIN` bytes, so smaller slices must be copied.
const _: () = assert!(limits::SENT_FROM_FILE >= SENDFILE_MIN);

/// The socket of one connection, with or without TLS.
pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<ReadAhead>>),
}

/// The read and write halves of a connection, each for its own task.
pub(crate) type Halves = (Box<dyn AsyncRead + Send + Unpin>, Box<dyn AsyncWrite + Send + Unpin>);

impl Stream {
    /// Wraps an accepted connection after its TLS handshake. If `longest` is set, the peer must still authenticate with SASL, in
    /// requests of at most that many bytes.
    pub(crate) fn taken(mut stream: server::TlsStream<ReadAhead>, longest: Option<usize>) -> Stream {
        if let Some(longest) = longest {
            let (socket, session) = stream.get_mut();
            // The peer may have sent application data directly after the handshake.
            let waiting = session.process_new_packets().map_or(0, |state| state.plaintext_bytes_to_read());
            socket.stranger = Some(PreAuthLimit::at_login(longest, waiting));
        }
        let mut stream = Stream::Tls(Box::new(TlsStream::Server(stream)));
        if longest.is_none() {
            stream.read_ahead();
        }
        stream
    }

    pub(crate) fn split(self) -> Halves {
        match self {
            Stream::Plain(stream) => {
                let (from, to) = stream.into_split();
                (Box::new(from), Box::new(to))
            }
            over_tls @ Stream::Tls(_) => {
                let (from, to) = tokio::io::split(over_tls);
                (Box::new(from), Box::new(to))
            }
        }
    }

    fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(stream) => stream,
            Stream::Tls(stream) => &stream.get_ref().0.stream,
        }
    }

    pub(crate) fn descriptor(&self) -> RawFd {
        self.socket().as_raw_fd()
    }

    /// Makes dropping the stream reset the connection, which discards unsent bytes.
    pub(crate) fn reset_on_close(&self) {
        // Setting SO_LINGER fails only if the connection has already ended.
        let _ = SockRef::from(self.socket()).set_linger(Some(Duration::ZERO));
    }

    pub(crate) fn is_over_tls(&self) -> bool {
        matches!(self, Stream::Tls(_))
    }

    /// Marks the peer as authenticated, which enables read-ahead and larger TLS buffers.
    pub(crate) fn read_ahead(&mut self) {
        let Stream::Tls(stream) = self else { return };
        stream.get_mut().0.stranger = None;
        if let TlsStream::Server(stream) = &mut **stream {
            stream.get_mut().1.set_buffer_limit(Some(limits::TLS_BUFFER_BYTES));
        }
    }

    /// Writes some of the pending responses, and returns the number of bytes written. Without TLS, large ranges of records use
    /// `sendfile`.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>, out: &Outgoing) -> Poll<io::Result<usize>> {
        if let Some(small) = out.small_answers() {
            return Pin::new(self).poll_write(cx, small);
        }
        let mut slices = [IoSlice::new(&[]); limits::SLICES_PER_WRITE];
        let count = out.slices(&mut slices);
        let slices = &slices[..count];
        match self {
            Stream::Plain(stream) => write_records(slices, || poll_send_plain(stream, cx, slices)),
            Stream::Tls(stream) => poll_send_tls(stream, cx, slices),
        }
    }

    /// Ready once rustls has flushed all written bytes to the socket. Always ready without TLS.
    pub(crate) fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Stream::Plain(_) => Poll::Ready(Ok(())),
            Stream::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }
}

#[inline]
fn poll_send_plain(stream: &mut TcpStream, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
    match slices.iter().position(|slice| slice.len() >= limits::SENT_FROM_FILE) {
        None => {}
        Some(0) => {
            let sent = poll_io(stream, cx, |sent| send_from_file(&slices[0], &*stream, sent));
            if !matches!(&sent, Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::Unsupported) {
                return sent;
            }
        }
        Some(large) => return poll_io(stream, cx, |sent| send_head(&slices[..large], stream, sent)),
    }
    poll_write_slices(stream, cx, slices)
}

/// Writes slices over TLS. A failed read of a mapped segment yields invalid bytes, which must not be sent. Rustls encrypts and
/// writes in one call, so the check for such a fault is in `ReadAhead`, the wrapper of the socket that it writes to.
fn poll_send_tls(
    stream: &mut TlsStream<ReadAhead>,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    let faults = *stream.get_mut().0.faults.get_or_insert_with(MapFaults::watch);
    slices.iter().try_for_each(|slice| check_records(slice)).map_err(io::Error::other)?;
    let written = poll_write_slices(stream, cx, slices);
    // After a map fault, `faults` stays set, so that the socket rejects the invalid bytes that rustls has buffered.
    faults.check()?;
    stream.get_mut().0.faults = None;
    written
}

#[inline]
fn poll_write_slices(
    stream: &mut (impl AsyncWrite + Unpin),
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    // One slice is cheaper to send than a vector of one.
    match slices {
        [one] => Pin::new(stream).poll_write(cx, one),
        _ => Pin::new(stream).poll_write_vectored(cx, slices),
    }
}

/// Calls `send` once the socket is writable. `send` stores the number of bytes sent, and fails with `WouldBlock` when the socket
/// is full.
fn poll_io(
    stream: &TcpStream,
    cx: &mut Context<'_>,
    mut send: impl FnMut(&mut usize) -> io::Result<()>,
) -> Poll<io::Result<usize>> {
    loop {
        ready!(stream.poll_write_ready(cx))?;
        let mut sent = 0;
        match stream.try_io(Interest::WRITABLE, || send(&mut sent)) {
            // Report the bytes that were sent. Any error will recur on the next call.
            _ if sent > 0 => return Poll::Ready(Ok(sent)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            ended => return Poll::Ready(ended.map(|()| sent)),
        }
    }
}

/// Sends the bytes that precede a large range of records. MSG_MORE makes the kernel hold them briefly, so that they need no
/// packet of their own.
fn send_head(slices: &[IoSlice<'_>], stream: &TcpStream, sent: &mut usize) -> io::Result<()> {
    let flags = SendFlags::MORE | SendFlags::NOSIGNAL;
    *sent = sendmsg(stream, slices, &mut SendAncillaryBuffer::default(), flags)?;
    Ok(())
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Stream::Tls(stream) => {
                let before = buf.filled().len();
                // Rustls reads all available TLS records, so requests that arrived together are handled together.
                let read = Pin::new(&mut **stream).poll_read(cx, buf);
                if let TlsStream::Server(stream) = &mut **stream {
                    watch(stream, buf.filled().len() - before, buf.remaining() > 0)?;
                }
                read
            }
        }
    }
}

/// Limits the memory that rustls holds for an unauthenticated peer. `said` is the number of plaintext bytes just read from
/// rustls, and `is_all` is true if it had no more.
fn watch(stream: &mut server::TlsStream<ReadAhead>, said: usize, is_all: bool) -> io::Result<()> {
    let (socket, session) = stream.get_mut();
    let Some(stranger) = &mut socket.stranger else { return Ok(()) };
    if !is_all {
        // An empty read makes rustls release the buffer of the last record. The next real read may come much later.
        let _ = session.read_tls(&mut WouldBlockReader);
    }
    stranger.said(said, is_all).map_err(io::Error::other)
}

/// A reader that always returns `WouldBlock`.
struct WouldBlockReader;

impl io::Read for WouldBlockReader {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::ErrorKind::WouldBlock.into())
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Stream::Tls(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Stream::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll_sent(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// The socket underneath TLS. Rustls reads 4 KiB at a time, so this reads ahead to save system calls. It holds no buffer while
/// there is nothing to read.
pub(crate) struct ReadAhead {
    stream: TcpStream,
    ahead: BytesMut,
    /// The limits on the peer, until it is authenticated.
    stranger: Option<PreAuthLimit>,
    /// Set while rustls may have copied slices of memory maps that were not checked for faults yet.
    faults: Option<MapFaults>,
}

impl ReadAhead {
    /// Wraps an outbound connection.
    pub(crate) fn called(stream: TcpStream) -> ReadAhead {
        ReadAhead { stream, ahead: BytesMut::new(), stranger: None, faults: None }
    }

    /// Wraps an accepted connection, whose peer is not authenticated yet.
    pub(crate) fn taken(stream: TcpStream) -> ReadAhead {
        ReadAhead { stranger: Some(PreAuthLimit::new()), ..ReadAhead::called(stream) }
    }

    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        // Rustls reads until the socket is empty, so most of its reads find no data. Check readiness before taking a buffer.
        ready!(self.stream.poll_read_ready(cx))?;
        buffers::make_room(&mut self.ahead, AHEAD_BYTES);
        let read = std::pin::pin!(self.stream.read_buf(&mut self.ahead)).poll(cx);
        self.give_back();
        read
    }

    /// Ready with the number of bytes that rustls may read, once there are any. 0 means end of stream.
    fn poll_ahead(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        loop {
            let Some(stranger) = &mut self.stranger else {
                if self.ahead.is_empty() {
                    ready!(self.poll_fill(cx))?;
                }
                return Poll::Ready(Ok(self.ahead.len()));
            };
            match stranger.next(&self.ahead).map_err(io::Error::other)? {
                Next::Take(bytes) => return Poll::Ready(Ok(bytes)),
                Next::Pause => {
                    // Yield and read again: the next read fails if the handshake or authentication is still incomplete.
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
                Next::Read(wanted) => {
                    buffers::fit(&mut self.ahead, wanted.max(HELLO_BYTES));
                    let read = std::pin::pin!(self.stream.read_buf(&mut self.ahead)).poll(cx);
                    self.give_back();
                    if ready!(read)? == 0 {
                        return Poll::Ready(Ok(0));
                    }
                }
            }
        }
    }

    fn give_back(&mut self) {
        if self.ahead.is_empty() {
            buffers::give(std::mem::take(&mut self.ahead));
        }
    }
}

impl AsyncRead for ReadAhead {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let len = ready!(this.poll_ahead(cx))?.min(buf.remaining());
        buf.put_slice(&this.ahead[..len]);
        this.ahead.advance(len);
        this.give_back();
        if let Some(stranger) = &mut this.stranger {
            stranger.took(len);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ReadAhead {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.faults.map_or(Ok(()), MapFaults::check)?;
        poll_write_slices(&mut self.get_mut().stream, cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests;
