//! `jackdaw bench limit sendfile`: the unavoidable part of a fetch. Each frame is answered with the next range of a file
//! that the page cache has.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use rustix::net::{SendFlags, send};
use tokio::io::{AsyncReadExt, BufReader, Interest};
use tokio::net::{TcpListener, TcpStream};

use crate::BenchError;
use crate::args::bytes;
use crate::limit::{self, fill, nameless_file, next_frame};

/// Of an answer, behind its length.
const CORRELATION_ID_BYTES: u64 = 4;
/// The file is written as a log is, in batches that end within pages: that decides the size of the page cache's folios, and
/// so what sending them costs.
const BATCH_BYTES: usize = 16_300;

#[derive(Debug, Clone, clap::Args)]
pub(crate) struct SendfileArgs {
    /// Address to listen on; the port is printed.
    #[arg(long, default_value = "127.0.0.1:0", value_name = "HOST:PORT")]
    listen: String,
    /// Size of each response, excluding its length prefix.
    #[arg(long, default_value = "1MiB", value_parser = bytes)]
    answer_size: u64,
    /// Directory for the file, on the file system to measure.
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    /// Size of the file; each connection reads it sequentially and wraps around at the end.
    #[arg(long, default_value = "256MiB", value_parser = bytes)]
    file_size: u64,
    /// Number of consecutive responses with the same range, to match `bench consume` with this --depth.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    repeat: u64,
    /// Worker threads.
    #[arg(long, default_value_t = 2)]
    workers: usize,
}

/// What is answered, and from where.
struct Source {
    file: File,
    prefix: [u8; 4],
    range_bytes: u64,
    ranges: u64,
    repeat: u64,
}

impl Source {
    fn create(args: &SendfileArgs) -> Result<Self, BenchError> {
        let (answer_size, file_size) = (args.answer_size, args.file_size);
        let length = i32::try_from(answer_size).map_err(|error| BenchError::Arguments(error.to_string()))?;
        if answer_size <= CORRELATION_ID_BYTES || answer_size > file_size {
            let text = format!("--answer-size {answer_size}: give more than 4, and at most --file-size ({file_size})");
            return Err(BenchError::Arguments(text));
        }
        let file = nameless_file(&args.dir, 0)?;
        fill(&file, file_size, BATCH_BYTES)?;
        let range_bytes = answer_size - CORRELATION_ID_BYTES;
        let ranges = file_size / range_bytes;
        Ok(Self { file, prefix: length.to_be_bytes(), range_bytes, ranges, repeat: args.repeat })
    }

    /// Sends a connection's answer of that number.
    async fn answer(&self, stream: &TcpStream, correlation_id: &[u8], number: u64) -> io::Result<()> {
        let mut head = [0; 8];
        head[..4].copy_from_slice(&self.prefix);
        head[4..].copy_from_slice(correlation_id);
        let mut rest = &head[..];
        while !rest.is_empty() {
            let send = || Ok(send(stream, rest, SendFlags::MORE | SendFlags::NOSIGNAL)?);
            rest = &rest[stream.async_io(Interest::WRITABLE, send).await?..];
        }
        let mut position = number / self.repeat % self.ranges * self.range_bytes;
        let end = position + self.range_bytes;
        while position < end {
            let left = usize::try_from(end - position).unwrap_or(usize::MAX);
            let send = || Ok(rustix::fs::sendfile(stream, &self.file, Some(&mut position), left)?);
            if stream.async_io(Interest::WRITABLE, send).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }
}

/// Serves until it is killed.
pub(crate) fn serve(args: &SendfileArgs) -> Result<(), BenchError> {
    let source = Arc::new(Source::create(args)?);
    limit::listen(&args.listen, args.workers, |listener| accept(listener, source))
}

async fn accept(listener: TcpListener, source: Arc<Source>) -> Result<(), BenchError> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        limit::spawn_connection(answer_all(stream, Arc::clone(&source)));
    }
}

async fn answer_all(stream: TcpStream, source: Arc<Source>) -> Result<(), BenchError> {
    let mut stream = BufReader::new(stream);
    let (mut prefix, mut frame, mut answered) = ([0; 4], Vec::new(), 0);
    loop {
        match stream.read_exact(&mut prefix).await {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            read => read?,
        };
        frame.resize(next_frame(&prefix)?.expect("the length prefix is complete"), 0);
        stream.read_exact(&mut frame).await?;
        // After the key and the version stands the correlation id.
        source.answer(stream.get_ref(), &frame[4..8], answered).await?;
        answered += 1;
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
