//! A connection's bytes, as they are or over TLS.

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
use super::tls::handshake_limit::{Next, Stranger};

/// What is read of the socket at a time, once both sides know each other: some records of TLS.
const AHEAD_BYTES: usize = 64 * 1024;
/// What is read of an unknown side at a time, where no longer record has begun: most hellos are shorter.
const HELLO_BYTES: usize = 2048;

// A truncation protects only slices of `SENDFILE_MIN` bytes and more from being overwritten while a socket refers to them.
const _: () = assert!(limits::SENT_FROM_FILE >= SENDFILE_MIN);

/// One connection.
pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<ReadAhead>>),
}

/// The directions of a connection, for one task each.
pub(crate) type Halves = (Box<dyn AsyncRead + Send + Unpin>, Box<dyn AsyncWrite + Send + Unpin>);

impl Stream {
    /// A side that has called and shaken hands. It is known, unless it has to log in, by requests of no more than `longest` bytes.
    pub(crate) fn taken(mut stream: server::TlsStream<ReadAhead>, longest: Option<usize>) -> Stream {
        if let Some(longest) = longest {
            let (socket, session) = stream.get_mut();
            // It may have begun to speak right behind the handshake.
            let waiting = session.process_new_packets().map_or(0, |state| state.plaintext_bytes_to_read());
            socket.stranger = Some(Stranger::at_login(longest, waiting));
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

    /// Makes dropping it reset the connection, which discards unsent bytes.
    pub(crate) fn reset_on_close(&self) {
        // It fails only if the connection has already ended.
        let _ = SockRef::from(self.socket()).set_linger(Some(Duration::ZERO));
    }

    pub(crate) fn is_over_tls(&self) -> bool {
        matches!(self, Stream::Tls(_))
    }

    /// The other side is known: from now on it may hold more memory.
    pub(crate) fn read_ahead(&mut self) {
        let Stream::Tls(stream) = self else { return };
        stream.get_mut().0.stranger = None;
        if let TlsStream::Server(stream) = &mut **stream {
            stream.get_mut().1.set_buffer_limit(Some(limits::TLS_BUFFER_BYTES));
        }
    }

    /// Sends some of what waits; returns how many bytes were taken. Without TLS, large ranges of records go from their files.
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

    /// Ready once no byte that was taken waits here for the socket. Without TLS none ever does.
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

/// Rustls copies the slices and writes to the socket in one call, so the socket checks that no map has failed in between.
fn poll_send_tls(
    stream: &mut TlsStream<ReadAhead>,
    cx: &mut Context<'_>,
    slices: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    let faults = *stream.get_mut().0.faults.get_or_insert_with(MapFaults::watch);
    slices.iter().try_for_each(|slice| check_records(slice)).map_err(io::Error::other)?;
    let written = poll_write_slices(stream, cx, slices);
    // After a failure the socket keeps checking, and so rejects what rustls has buffered.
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

/// Has `send` called once the socket takes bytes. It says how many were taken, and fails with `WouldBlock` when no more are.
fn poll_io(
    stream: &TcpStream,
    cx: &mut Context<'_>,
    mut send: impl FnMut(&mut usize) -> io::Result<()>,
) -> Poll<io::Result<usize>> {
    loop {
        ready!(stream.poll_write_ready(cx))?;
        let mut sent = 0;
        match stream.try_io(Interest::WRITABLE, || send(&mut sent)) {
            // Whatever ended it, the next call meets it again.
            _ if sent > 0 => return Poll::Ready(Ok(sent)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            ended => return Poll::Ready(ended.map(|()| sent)),
        }
    }
}

/// Sends what stands in front of a large range. The kernel keeps it for a moment, so that it gets no packet of its own.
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
                // It reads all records that are there: requests that arrived together are worked on together.
                let read = Pin::new(&mut **stream).poll_read(cx, buf);
                if let TlsStream::Server(stream) = &mut **stream {
                    watch(stream, buf.filled().len() - before, buf.remaining() > 0)?;
                }
                read
            }
        }
    }
}

/// Sees to it that rustls holds little for an unknown side. So many bytes were just taken from it; `is_all` if it had no more.
fn watch(stream: &mut server::TlsStream<ReadAhead>, said: usize, is_all: bool) -> io::Result<()> {
    let (socket, session) = stream.get_mut();
    let Some(stranger) = &mut socket.stranger else { return Ok(()) };
    if !is_all {
        // Before it reads, rustls gives back the room of the last record. The next question may come late.
        let _ = session.read_tls(&mut Nothing);
    }
    stranger.said(said, is_all).map_err(io::Error::other)
}

/// There is nothing to read at present.
struct Nothing;

impl io::Read for Nothing {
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

/// A socket under TLS. Rustls asks for 4 KiB at a time; one call of the system brings more. While nothing is there to be read, no
/// memory is held.
pub(crate) struct ReadAhead {
    stream: TcpStream,
    ahead: BytesMut,
    /// The other side, until it is known.
    stranger: Option<Stranger>,
    /// Set while rustls may have copied slices of maps that were not checked yet.
    faults: Option<MapFaults>,
}

impl ReadAhead {
    /// A socket whose other side this node has called.
    pub(crate) fn called(stream: TcpStream) -> ReadAhead {
        ReadAhead { stream, ahead: BytesMut::new(), stranger: None, faults: None }
    }

    /// A socket whose other side has called, and may be anybody.
    pub(crate) fn taken(stream: TcpStream) -> ReadAhead {
        ReadAhead { stranger: Some(Stranger::new()), ..ReadAhead::called(stream) }
    }

    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        // Rustls asks until nothing is left: most of its questions need no buffer.
        ready!(self.stream.poll_read_ready(cx))?;
        buffers::make_room(&mut self.ahead, AHEAD_BYTES);
        let read = std::pin::pin!(self.stream.read_buf(&mut self.ahead)).poll(cx);
        self.give_back();
        read
    }

    /// Ready with the number of bytes that rustls may take, once there are any. 0 is the end.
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
                    // Whoever still shakes hands or logs in is to ask again.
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
