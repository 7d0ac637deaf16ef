//! What the machine allows: servers that do only the unavoidable part of a broker's work, and loops over the kernel's
//! own copies and syncs. A broker's figures are read against these, taken in the same session.

use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use jackdaw_protocol::crc::crc32c;
use rustix::fs::{FallocateFlags, fallocate};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::args::{bytes, resolve};
use crate::process::own_cpu_seconds;
use crate::sendfile::{self, SendfileArgs};
use crate::{BenchError, report};

/// Frames above this size are not what the limits are about.
const MAX_FRAME: usize = 64 << 20;
const READ_AHEAD: usize = 64 << 10;
const PREALLOCATE: u64 = 64 << 20;
/// What a file holds before it is used: no zeros, which a disk may leave out.
const FILLING: u8 = 0x55;
/// A ring is filled page by page: the larger a folio of the page cache, the more a sync of a part of it costs.
const PAGE: usize = 4 << 10;

#[derive(Debug, clap::Args)]
pub(crate) struct LimitArgs {
    #[command(subcommand)]
    limit: Limit,
}

#[derive(Debug, clap::Subcommand)]
enum Limit {
    /// Run a server that reads each Kafka frame and responds immediately, optionally with a checksum and a write to
    /// disk.
    Echo(EchoArgs),
    /// Run a server that responds to each Kafka frame with a range of a cached file, using `sendfile`.
    Sendfile(SendfileArgs),
    /// Copy bytes through loopback sockets, one writing and one reading thread per stream.
    Loopback {
        /// Number of concurrent streams.
        #[arg(long, default_value_t = 1)]
        streams: usize,
        /// Bytes per write.
        #[arg(long, default_value = "1MiB", value_parser = bytes)]
        write_size: u64,
        /// Total bytes to copy.
        #[arg(long, default_value = "8GiB", value_parser = bytes)]
        bytes: u64,
        /// Also write the report to FILE as JSON.
        #[arg(long, value_name = "FILE")]
        json: Option<PathBuf>,
    },
    /// Repeatedly write and sync a file: append to a preallocated file, or overwrite a reused one.
    Fdatasync {
        /// Directory for the file, on the disk to measure.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        /// Bytes per write.
        #[arg(long, default_value = "16KiB", value_parser = bytes)]
        write_size: u64,
        #[arg(long, default_value_t = 2_000)]
        count: u64,
        /// Overwrite an already written and synced file of this size in a ring, so that a sync writes no metadata.
        #[arg(long, value_parser = bytes, value_name = "BYTES")]
        reuse: Option<u64>,
        /// Also write the report to FILE as JSON.
        #[arg(long, value_name = "FILE")]
        json: Option<PathBuf>,
    },
}

#[derive(Debug, Clone, clap::Args)]
struct EchoArgs {
    /// Address to listen on; the port is printed.
    #[arg(long, default_value = "127.0.0.1:0", value_name = "HOST:PORT")]
    listen: String,
    /// Size of each response, excluding its length prefix.
    #[arg(long, default_value = "60", value_parser = bytes)]
    answer_size: u64,
    /// Checksum each frame, as a broker checks a batch.
    #[arg(long)]
    crc: bool,
    /// Append each frame to a file of its connection in this directory.
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
    /// Worker threads.
    #[arg(long, default_value_t = 2)]
    workers: usize,
}

pub(crate) fn run(args: &LimitArgs) -> Result<(), BenchError> {
    match &args.limit {
        Limit::Echo(echo) => serve(echo),
        Limit::Sendfile(args) => sendfile::serve(args),
        Limit::Loopback { streams, write_size, bytes, json } => {
            report::finish(&loopback(*streams, to_usize(*write_size)?, *bytes)?, json.as_deref())
        }
        Limit::Fdatasync { dir, write_size, count, reuse, json } => {
            report::finish(&fdatasync(dir, to_usize(*write_size)?, *count, *reuse)?, json.as_deref())
        }
    }
}

fn to_usize(size: u64) -> Result<usize, BenchError> {
    usize::try_from(size).map_err(|error| BenchError::Arguments(error.to_string()))
}

/// Listens, says where, and serves by `accept` until it is killed.
pub(crate) fn listen<F>(
    address: &str,
    workers: usize,
    accept: impl FnOnce(tokio::net::TcpListener) -> F,
) -> Result<(), BenchError>
where
    F: Future<Output = Result<(), BenchError>> + Send + 'static,
{
    let address = resolve(address)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_io().build()?;
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::bind(address)
            .await
            .map_err(|source| BenchError::Connect { address: address.to_string(), source })?;
        println!("listening on {}", listener.local_addr()?);
        std::io::stdout().flush()?;
        // The accept loop runs on a worker too: connections are then spawned, and woken, there.
        tokio::spawn(accept(listener)).await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
    })
}

/// Serves one connection beside the others, and tells of its failure.
pub(crate) fn spawn_connection(task: impl Future<Output = Result<(), BenchError>> + Send + 'static) {
    tokio::spawn(async move {
        if let Err(error) = task.await {
            eprintln!("connection: {error}");
        }
    });
}

fn serve(args: &EchoArgs) -> Result<(), BenchError> {
    listen(&args.listen, args.workers, |listener| accept(listener, args.clone()))
}

async fn accept(listener: tokio::net::TcpListener, args: EchoArgs) -> Result<(), BenchError> {
    let answer: Arc<[u8]> = answer_of(to_usize(args.answer_size)?)?.into();
    let mut count = 0;
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        count += 1;
        let store = args.store.as_ref().map(|dir| Store::create(dir, count)).transpose()?;
        spawn_connection(echo(stream, Arc::clone(&answer), args.crc, store));
    }
}

/// A frame of zeros of that size: no error, whatever the place where one is looked for.
fn answer_of(size: usize) -> Result<Vec<u8>, BenchError> {
    let length = i32::try_from(size.max(4)).map_err(|error| BenchError::Arguments(error.to_string()))?;
    let mut answer = vec![0; size.max(4) + 4];
    answer[..4].copy_from_slice(&length.to_be_bytes());
    Ok(answer)
}

async fn echo(
    mut stream: tokio::net::TcpStream,
    answer: Arc<[u8]>,
    crc: bool,
    mut store: Option<Store>,
) -> Result<(), BenchError> {
    let mut input = vec![0; READ_AHEAD];
    let mut filled = 0;
    let mut out = Vec::new();
    loop {
        let count = stream.read(&mut input[filled..]).await?;
        if count == 0 {
            return Ok(());
        }
        filled += count;
        let mut start = 0;
        while let Some(frame) = next_frame(&input[start..filled])? {
            let Some(body) = input[start..filled].get(4..4 + frame) else {
                if input.len() < 4 + frame {
                    input.resize(4 + frame, 0);
                }
                break;
            };
            if crc {
                std::hint::black_box(crc32c(body));
            }
            if let Some(store) = &mut store {
                store.append(body)?;
            }
            let at = out.len();
            out.extend_from_slice(&answer);
            // After the key and the version stands the correlation id.
            out[at + 4..at + 8].copy_from_slice(&body[4..8]);
            start += 4 + frame;
        }
        input.copy_within(start..filled, 0);
        filled -= start;
        stream.write_all(&out).await?;
        out.clear();
    }
}

/// Length of the frame that begins there, once its prefix has arrived.
pub(crate) fn next_frame(bytes: &[u8]) -> Result<Option<usize>, BenchError> {
    let Some(prefix) = bytes.first_chunk::<4>() else { return Ok(None) };
    let length = i32::from_be_bytes(*prefix);
    match usize::try_from(length) {
        Ok(size) if (8..=MAX_FRAME).contains(&size) => Ok(Some(size)),
        _ => Err(BenchError::Malformed { what: "request", why: format!("its length is {length}") }),
    }
}

/// An empty file in `dir` without a name, so that it goes with the process.
pub(crate) fn nameless_file(dir: &Path, number: usize) -> Result<File, BenchError> {
    let path = dir.join(format!("limit-{}-{number}", std::process::id()));
    let fail = |source| BenchError::File { path: path.display().to_string(), source };
    let file = OpenOptions::new().read(true).write(true).create_new(true).open(&path).map_err(fail)?;
    std::fs::remove_file(&path).map_err(fail)?;
    Ok(file)
}

/// Writes `size` bytes to an empty file, `piece` at a time, and syncs them.
pub(crate) fn fill(file: &File, size: u64, piece: usize) -> Result<(), BenchError> {
    let buffer = vec![FILLING; piece];
    for at in (0..size).step_by(piece) {
        file.write_all_at(&buffer[..to_usize((size - at).min(piece as u64))?], at)?;
    }
    Ok(file.sync_all()?)
}

/// A file whose blocks are all on the disk, overwritten from its start to its end again and again.
struct Ring {
    file: File,
    size: u64,
    next: u64,
}

impl Ring {
    fn create(dir: &Path, size: u64, write_size: usize) -> Result<Self, BenchError> {
        if size < write_size as u64 {
            return Err(BenchError::Arguments(format!("--reuse {size}: give at least --write-size ({write_size})")));
        }
        let file = nameless_file(dir, 0)?;
        fill(&file, size, PAGE)?;
        Ok(Self { file, size, next: 0 })
    }

    fn overwrite(&mut self, bytes: &[u8]) -> Result<(), BenchError> {
        let at = if self.next + bytes.len() as u64 > self.size { 0 } else { self.next };
        self.file.write_all_at(bytes, at)?;
        self.next = at + bytes.len() as u64;
        Ok(())
    }
}

/// A file that only grows, preallocated without changing its length.
struct Store {
    file: File,
    end: u64,
    allocated: u64,
}

impl Store {
    fn create(dir: &Path, number: usize) -> Result<Self, BenchError> {
        Ok(Self { file: nameless_file(dir, number)?, end: 0, allocated: 0 })
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), BenchError> {
        let end = self.end + bytes.len() as u64;
        if end > self.allocated {
            let step = PREALLOCATE.max(bytes.len() as u64);
            fallocate(&self.file, FallocateFlags::KEEP_SIZE, self.allocated, step).map_err(std::io::Error::from)?;
            self.allocated += step;
        }
        self.file.write_all_at(bytes, self.end)?;
        self.end = end;
        Ok(())
    }
}

fn loopback(streams: usize, write_size: usize, bytes: u64) -> Result<Value, BenchError> {
    if streams == 0 || write_size == 0 {
        return Err(BenchError::Arguments("--streams and --write-size must be at least 1".to_owned()));
    }
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let mut pairs = Vec::new();
    for _ in 0..streams {
        let writer = TcpStream::connect(address)?;
        pairs.push((writer, listener.accept()?.0));
    }
    let received = AtomicU64::new(0);
    let own = own_cpu_seconds();
    let started = Instant::now();
    thread::scope(|scope| {
        for (writer, reader) in pairs {
            let received = &received;
            scope.spawn(move || pour(writer, write_size, bytes / streams as u64));
            scope.spawn(move || drain(reader, write_size, received));
        }
    });
    let seconds = started.elapsed().as_secs_f64();
    let received = received.into_inner();
    Ok(json!({
        "command": "limit loopback",
        "settings": { "streams": streams, "write_size": write_size },
        "bytes": received,
        "seconds": seconds,
        "mib_per_second": received as f64 / f64::from(1 << 20) / seconds,
        "cpu_seconds_both_sides": own_cpu_seconds() - own,
    }))
}

fn pour(mut stream: TcpStream, write_size: usize, bytes: u64) {
    let buffer = vec![7; write_size];
    for _ in 0..bytes.div_ceil(write_size as u64) {
        if stream.write_all(&buffer).is_err() {
            return;
        }
    }
}

fn drain(mut stream: TcpStream, size: usize, received: &AtomicU64) {
    let mut buffer = vec![0; size];
    loop {
        match stream.read(&mut buffer) {
            Ok(0) => return,
            Ok(count) => received.fetch_add(count as u64, Ordering::Relaxed),
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(_) => return,
        };
    }
}

/// A file that is written and synced.
enum Synced {
    Growing(Store),
    Reused(Ring),
}

impl Synced {
    fn write(&mut self, bytes: &[u8]) -> Result<&File, BenchError> {
        match self {
            Self::Growing(store) => store.append(bytes).map(|()| &store.file),
            Self::Reused(ring) => ring.overwrite(bytes).map(|()| &ring.file),
        }
    }
}

fn fdatasync(dir: &Path, write_size: usize, count: u64, reuse: Option<u64>) -> Result<Value, BenchError> {
    let mut synced = match reuse {
        None => Synced::Growing(Store::create(dir, 0)?),
        Some(size) => Synced::Reused(Ring::create(dir, size, write_size)?),
    };
    let buffer = vec![7; write_size];
    let mut syncs = report::histogram();
    let started = Instant::now();
    for _ in 0..count {
        let file = synced.write(&buffer)?;
        let begun = Instant::now();
        file.sync_data()?;
        syncs.saturating_record(u64::try_from(begun.elapsed().as_nanos()).unwrap_or(u64::MAX));
    }
    Ok(json!({
        "command": "limit fdatasync",
        "settings": { "write_size": write_size, "count": count, "reuse": reuse },
        "seconds": started.elapsed().as_secs_f64(),
        "fdatasync_us": report::latency(&syncs),
    }))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
