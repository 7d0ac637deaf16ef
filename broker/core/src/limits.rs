//! Bounds that no setting gives, with the relations between them. A bound that only one file needs may be in that file.
//!
//! The two lists below have the bounds of all the broker's memory, wherever they are defined. `docs/reference/limits.md`
//! has the defaults of the settings, their sum, and the errors. `config/memory.rs` lowers the defaults on a small node.
//!
//! # Queues and buffers
//!
//! - **A frame**: `socket.request.max.bytes`; its memory is reserved in steps, as bytes arrive.
//! - **Frames larger than a read buffer, all connections**: `queued.max.request.bytes`, else 512 MiB, and one frame
//!   beyond it (`broker/src/net/request_budget.rs`). A connection that gets no budget is not read until some is free;
//!   its responses are still sent. A reserve of a sixteenth, of which one client gets a quarter, comes in addition.
//! - **Read buffers**: 128 KiB, larger only for a larger frame; 4 MiB of idle ones for every two cores; an idle
//!   connection holds none.
//! - **Keys of all compactions**: `log.cleaner.dedupe.buffer.size`, 24 bytes a key, and 1/64 of it for the bits;
//!   allocated as the dirty part needs it, and held while there is work.
//! - **A batch's records during validation or lookup**: 64 KiB; lz4: a block, at most 4 MiB; batches that need more
//!   than 8 MiB: one at a time.
//! - **A batch or message set during conversion**: 4 MiB decompressed; up to 128 MiB one at a time.
//! - **Down-converted responses**: 8 MiB of records each, built on half of the cores; they wait while unread responses
//!   exceed `admin.response.max.bytes`.
//! - **Requests in flight on one connection**: 256; beyond that it is not read, and TCP holds the client back.
//! - **Responses queued on one connection, including waiting requests**: 4 MiB; slices of maps and of tail buffers
//!   do not count.
//! - **One response**: an item that a request repeats is described once (`broker/src/api/shared/response_budget.rs`);
//!   error messages: 1 MiB; lists and descriptions: `admin.response.max.bytes`. Metadata is bounded only by the topics
//!   that exist, because clients take a missing topic for a deleted one.
//! - **Unread responses, all connections**: three times `admin.response.max.bytes`; above it, the client that holds the
//!   most loses connections (`broker/src/net/backlogs.rs`). Above twice the setting, a list is rejected, and a large
//!   Metadata response waits (`broker/src/net/unsent.rs`).
//! - **Cached topics of Metadata responses**: 64 MiB, allocated as clients request 32 partitions or more; the least
//!   recently used encoding is evicted.
//! - **A pause within a frame larger than a read buffer; a peer that does not read**: 60 s, then the connection is
//!   closed.
//! - **A connection that the broker closes**: 2 s for the responses to completed requests.
//! - **Connections**: `max.connections`, `max.connections.per.ip`, `connections.max.idle.ms`; nodes of the cluster are
//!   exempt on their own listeners.
//! - **Maps of segments**: half of `vm.max_map_count` for all directories. Once a second,
//!   those of which more than about 4 MiB were read are unmapped, which frees their page tables.
//! - **Tiered reads**: `remote.log.cache.bytes`: three quarters for blocks, one for manifests and indexes; a larger
//!   batch is cached alone; 32 downloads in flight.
//! - **Tiered uploads**: `remote.log.upload.buffer.bytes` and a spare part in all; a batch and 64 KiB for each upload.
//! - **Open segment files**: half of the process's limit for all directories; the least recently used are evicted, and
//!   after a minute or two all unused ones.
//! - **Indexes of an active segment**: 8 bytes for each `index.interval.bytes`, and about 1 for the time index: 2.3 MiB
//!   for each GiB by default.
//! - **Aborted transactions of a log**: 32 bytes each for the active segment, so at most about a fifth of
//!   `segment.bytes`; none for sealed segments, whose `.txnindex` is validated once and then searched in place.
//! - **Concurrent cold reads; concurrent flushes**: 8 for each log directory, 2 of them reserved for followers; 8 for
//!   each log directory.
//! - **Responses from the source of a mirror**: two for each fetcher, of 1 MiB or one batch each; larger ones share 64
//!   MiB.
//! - **Fetch sets retained without a session**: 500,000 partitions, 50,000 for each connection; released after a minute
//!   without a request. A set of mostly rejected partitions is not retained.
//! - **The journal of a directory**: `log.journal.max.bytes` on disk, 4 MiB for a frame in memory.
//! - **Tail buffers**: 64 KiB for each log that is being written, and `log.journal.buffer.bytes` for all, including
//!   those that unread responses hold.
//!
//! # State that clients create
//!
//! A principal can take only its share (`budget/shares.rs`) of groups, transactions, share sessions, share partitions and
//! telemetry series, and of partitions and configs (`broker/src/api/shared/metadata_share.rs`). Producers have a reserve
//! instead (`broker/src/partition/new_producers.rs`). Fetch sessions and quota meters have no shares, because a client
//! works without its own.
//!
//! - **Groups and offsets; members with their metadata and assignments, offsets of open transactions**: three quarters;
//!   one quarter of `group.state.max.bytes` (`broker/core/src/budget.rs`, `group/footprint.rs`). One commit writes at
//!   most 32 MiB.
//! - **Share partitions at the share coordinator**: the three quarters of `group.state.max.bytes` that offsets use.
//!   Writes that keep at most 16 state batches are always accepted.
//! - **Transactional ids; partitions of open transactions**: three quarters; one quarter of
//!   `transaction.state.max.bytes`. New ids evict their principal's oldest idle ones (`txn/shard/eviction.rs`).
//! - **Producers of all logs**: `producer.state.max.bytes`; idle ones are evicted once a second, and leaders reject new
//!   ones while the rest fills it (`broker/src/tasks/producer_expiry/eviction.rs`).
//! - **ACLs, SCRAM credentials, quotas, delegation tokens, client metrics subscriptions, mirrors, configs of topics,
//!   brokers and groups**: `metadata.max.bytes.per.type` each, checked by the active controller (`metadata/growth.rs`).
//! - **Topics and partitions**: `max.partitions.per.broker`, checked in the same place.
//! - **Fetch sessions**: `max.incremental.fetch.session.cache.slots`; 500,000 partitions in all, with names of at most
//!   249 bytes.
//! - **Partitions that connections keep between fetches without a session**: another 500,000.
//! - **Share sessions; share partitions on their leader**: `group.share.max.share.sessions`, with 500,000 partitions in
//!   all; 100,000, each with at most one range for each offset of its window. Each KiB of its group id counts as one more.
//! - **Counters of share groups; reports of their dropped records**: 5,000 pairs of a group and a topic; the latest 1,000
//!   share partitions.
//! - **Quota meters**: 10,000 for each quota, with 256 bytes of each name; further clients of a user share one.
//! - **Client telemetry**: 16,384 instances, and 20,000 series in all.
//! - **Log directories requested for partitions that do not exist**: 10,000, with names of at most 249 bytes.

use std::time::Duration;

/// Requests of one connection that may be in work or wait for their turn to be answered; beyond it the connection is not
/// read, so a client that pipelines without reading answers is held back by TCP.
pub const IN_FLIGHT_PER_CONNECTION: usize = 256;

/// Size of a connection's read buffer while it has something to read; it grows only for a larger frame, as that arrives.
pub const READ_BUFFER_BYTES: usize = 128 * 1024;

/// A larger request, except Produce, can take milliseconds, so it is not handled on a request worker.
pub const INLINE_REQUEST_BYTES: usize = 32 * 1024;

/// Idle read buffers that are pooled, for every two cores. Large enough for a few
/// frames of `message.max.bytes`: fresh memory costs more than the bytes that are read into it.
pub const POOLED_BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// Answers of one connection that are not written yet, also those that wait for their turn, and requests whose answers come
/// later; beyond it no further request of that connection is worked on.
pub const OUTGOING_BYTES: usize = 4 * 1024 * 1024;

/// A response above this size counts against [`UNSENT_RESPONSES`] until the client has read it. Smaller responses are
/// bounded for each connection, by [`OUTGOING_BYTES`].
pub const LARGE_RESPONSE_BYTES: usize = 1024 * 1024;

/// The large responses that wait on all connections can use this multiple of `admin.response.max.bytes`.
pub const UNSENT_RESPONSES: usize = 2;

/// The explanations of errors in one answer, where there may be one for each partition.
pub const MESSAGES_BYTES: usize = 1024 * 1024;

/// Without TLS, ranges of records of so many bytes and more go to the socket from their file. For smaller ones, opening the file and
/// sending head, records and end by a call each cost more than the copy.
pub const SENT_FROM_FILE: usize = 192 * 1024;

/// Slices given to one vectored write (Linux takes at most 1024).
pub const SLICES_PER_WRITE: usize = 64;

/// Produce requests of one connection that are appended together.
pub const PRODUCE_RUN_REQUESTS: usize = 256;

/// Bytes of records of one connection that are appended together.
pub const PRODUCE_RUN_BYTES: usize = 1024 * 1024;

/// The bytes that a client's socket may queue in the kernel before it can send them, which a paused consumer keeps there. Bytes in
/// flight do not count, so a long round trip lowers no rate. A lower limit would split more responses into several system calls.
pub const UNSENT_SOCKET_BYTES: u32 = 768 * 1024;

/// The estimated memory of one producer in one partition, in a hash map that has just doubled.
pub const PRODUCER_ENTRY_BYTES: usize = 512;

/// What the records of one batch may decompress to; `max.message.bytes` where that is more. Batches of more than
/// [`UNPACKED_AT_ONCE_BYTES`] that get another codec are unpacked one at a time.
pub const UNPACKED_BATCH_BYTES: usize = 128 * 1024 * 1024;

/// What the records of a batch may decompress to beside others that are just unpacked.
pub const UNPACKED_AT_ONCE_BYTES: usize = 4 * 1024 * 1024;

/// What the records of a batch may decompress to where they are checked at once: a millisecond's work or so. Others are
/// checked where that holds up no other connection of the worker thread.
pub const UNPACKED_INLINE_BYTES: usize = 2 * 1024 * 1024;

/// From so many bytes on, a batch gets its other codec there too.
pub const HEAVY_BATCH_BYTES: usize = 16 * 1024;

/// Records of a refused batch that are named in its answer.
pub const RECORD_FAULTS: usize = 100;

/// How often it is looked whether a segment lacks the sketch of its keys.
pub const SKETCH_CHECK: Duration = Duration::from_secs(2);

/// What one question for the facts of logs may read of segments that have no sketch yet.
pub const SKETCH_BYTES_AT_ONCE: u64 = 32 * 1024 * 1024;

/// So long a peer may pause within a frame larger than a read buffer, whose memory others may wait for. Clients give up a request
/// after this time at the latest. Smaller frames may take as long as `connections.max.idle.ms` allows.
pub const FRAME_PAUSE: Duration = Duration::from_secs(60);

/// The time for each step of authentication: the TLS hello, the rest of that handshake, and each request.
pub const LOGIN: Duration = Duration::from_secs(10);

/// The time for all of those steps. Java's classic consumer advances them only while the application calls `poll`.
pub const LOGIN_TOTAL: Duration = Duration::from_secs(120);

/// The longest request before a login, unless `sasl.server.max.receive.size` is set: with its length in front it fills 32 KiB.
/// Only GSSAPI needs more, and raises the default.
pub const LOGIN_BYTES: usize = 32 * 1024 - 4;

/// What a login over TLS may take beside its longest request: the other requests, and what encryption adds.
pub const LOGIN_REST_BYTES: usize = 4 * 1024;

/// With so many bytes of answers that it has not taken, a client that has not logged in is not read. Over TLS, as many more may be
/// encrypted.
pub const LOGIN_ANSWER_BYTES: usize = 1024;

/// What a peer may send to shake hands. The certificates in it are held up to three times, and they rarely take more than 8 KiB.
pub const TLS_HANDSHAKE_BYTES: usize = 24 * 1024;

/// How long a connection that the broker ends may take to get the answers to what was done for it: a producer that does not hear
/// of a record sends it again.
pub const LAST_ANSWERS: Duration = Duration::from_secs(2);

/// How long it then waits for the peer to read them and to close its side.
pub const LINGER: Duration = Duration::from_millis(250);

/// Where consumers fetch from followers, a follower gets a new high watermark after this time without records, which
/// would have carried it. The pause doubles while the high watermark does not advance.
pub const HIGH_WATERMARK_PAUSE: Duration = Duration::from_millis(10);

/// A peer that takes no byte of its answers for this long is disconnected.
pub const WRITE_DEADLINE: Duration = Duration::from_secs(60);

/// What is encrypted and not yet taken by the socket, for each connection; beyond it no more is encrypted.
pub const TLS_BUFFER_BYTES: usize = 64 * 1024;

/// How often it is looked whether keys and certificates have changed.
pub const CERTIFICATE_CHECK: Duration = Duration::from_secs(1);

/// Peers with reasons why there is no TLS with them that are logged in an hour.
pub const TLS_COMPLAINTS: usize = 1000;

/// A connection to another node is closed when its bytes stay unacknowledged for this long. TCP doubles its pause after each
/// retransmission, so after a network partition of ten seconds, the connection could stall for ten more.
pub const PEER_UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(3);

/// The size limit of another node's response. Memory is allocated only as its bytes arrive, and a follower requests at most
/// `replica.fetch.response.max.bytes`, or one larger batch. A larger length comes from another protocol, such as HTTP.
pub const PEER_RESPONSE_BYTES: usize = 1024 * 1024 * 1024;

/// The idle time before TCP sends a keepalive on a connection to another node, and the interval between keepalives.
pub const PEER_KEEPALIVE: Duration = Duration::from_secs(1);

/// Connections of other nodes that are taken beyond `max.connections` and its kin, where no client is left to give way.
pub const PLACES_OF_NODES: usize = 1024;

/// Connections that may show, where such a limit is reached, that they are another broker's.
pub const CONNECTIONS_ON_TRIAL: usize = 64;

/// How long one of them may say nothing.
pub const TRIAL: Duration = Duration::from_secs(2);

/// How often idle and stalled connections are looked for.
pub const CONNECTION_CHECK: Duration = Duration::from_secs(1);

/// Files and maps that nobody used from one such round to the next are closed.
pub const IDLE_FILES: Duration = Duration::from_secs(60);

/// A start that takes longer tells so often how far it has come.
pub const RECOVERY_REPORT: Duration = Duration::from_secs(3);

const _: () = assert!(PRODUCE_RUN_REQUESTS <= IN_FLIGHT_PER_CONNECTION);
const _: () = assert!(8 * READ_BUFFER_BYTES <= POOLED_BUFFER_BYTES);
const _: () = assert!(LAST_ANSWERS.as_millis() + LINGER.as_millis() < STOP_DEADLINE.as_millis());

/// Threads that may read cold records from one log directory at once.
pub const COLD_READERS: usize = 8;

/// Budget for requests larger than a read buffer, over all connections, where `queued.max.request.bytes` is not set.
pub const REQUEST_BUDGET_BYTES: usize = 512 * 1024 * 1024;

/// The cleaner rests at least so long when there was nothing to compact, whatever `log.cleaner.backoff.ms` says.
pub const CLEANER_REST_MIN: Duration = Duration::from_millis(10);

/// How long a stopping broker waits for its connections to end.
pub const STOP_DEADLINE: Duration = Duration::from_secs(5);

/// A leader stops waiting for a successor that sends no request for this long.
pub const HANDOVER_SILENCE: Duration = Duration::from_secs(10);

/// How long a stopping broker tries to hand its partitions over, once their followers have caught up.
pub const HANDOVER_DEADLINE: Duration = Duration::from_secs(5);

/// How long it still answers afterwards, so that clients and brokers learn from it where its partitions are.
pub const HANDOVER_GRACE: Duration = Duration::from_millis(100);

/// A leader that a follower in sync still followed so long ago is taken for the leader, if the controller is silent. Followers ask at
/// least every `replica.fetch.wait.max.ms`.
pub const FOLLOWERS_ASK_WITHIN: Duration = Duration::from_millis(1000);

/// The deadline of each connection of a connect probe, and of each request of a request probe.
pub const PROBE_DEADLINE: Duration = Duration::from_secs(2);

/// An append that takes longer than this has waited for the disk. Well above the time slice of a busy machine, for
/// which a thread that was merely preempted is away.
pub const SLOW_APPEND: Duration = Duration::from_millis(20);

/// After a slow append, this many appends to its directory must finish quickly before they run on the request workers again.
pub const SLOW_DIRECTORY_APPENDS: u32 = 256;

/// Threads of one log directory for queued appends. With `flush.messages`, this many producers can share a sync.
pub const QUEUED_APPEND_THREADS: usize = 32;

/// Threads of one log directory for lookups by time, DeleteRecords and segment maintenance.
pub const DISK_JOB_THREADS: usize = 8;

/// Threads of one log directory for coordinator requests and markers that wait for a slow append. Further ones are rejected
/// with a retriable error.
pub const DISK_WAITER_THREADS: usize = 32;

/// The threads of the blocking pool that one slow log directory can occupy.
pub const THREADS_PER_DIRECTORY: usize = QUEUED_APPEND_THREADS + DISK_JOB_THREADS + DISK_WAITER_THREADS;

/// The threads that flush the logs of one directory for commits. The file system commits concurrent syncs together, so several
/// take little longer than one.
pub const SYNC_THREADS: usize = 8;

/// A new log whose creation the journal cannot record is flushed after this time, even without a record.
pub const NEW_LOG_SYNC: Duration = Duration::from_secs(5);

/// Bytes of a partition on its way to another log directory that are copied before it is the next one's turn; with less
/// than this left, the copy takes over.
pub const MOVE_CHUNK_BYTES: usize = 1024 * 1024;

/// Copying is not paused for less: the waits add up to more than they are.
pub const MOVE_PAUSE_MIN: Duration = Duration::from_millis(1);

/// The log that a moved partition leaves behind is deleted after this time: its readers have the bytes by then.
pub const MOVED_LOG_READABLE: Duration = Duration::from_secs(1);

/// Partitions that do not exist, for which a log directory was named all the same.
pub const REMEMBERED_LOG_DIRS: usize = 10_000;

/// The first look for segments past their retention, where `log.retention.check.interval.ms` is longer.
pub const FIRST_RETENTION_CHECK: Duration = Duration::from_secs(30);

/// Lines that one round of retention writes about records that groups lose. The rest is in the metrics.
pub const RETENTION_LINES: usize = 100;

/// Series of one metric that names groups and partitions.
pub const METRIC_SERIES: usize = 10_000;

/// Topics, the first by name, that metrics tell of one by one.
pub const METRIC_TOPICS: usize = 1_000;

/// Users and client ids whose use of one quota is measured one by one. Those who come beyond are measured together.
pub(crate) const QUOTA_METERS: usize = 10_000;

/// Connections that wait to be closed, since too many came from their address. Those beyond are closed at once.
pub const CONNECTIONS_TURNED_AWAY: usize = 256;

/// Connections to `metrics.listener` that are served at once.
pub const METRICS_CONNECTIONS: usize = 8;

/// How long one of them may take.
pub const METRICS_DEADLINE: Duration = Duration::from_secs(10);
