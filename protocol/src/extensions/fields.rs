//! Our own tagged fields, by message. `docs/reference/protocol-extensions.md` is generated from this list.
//!
//! The tag of a removed field stays reserved, because a node of an old release would misread a new field with that tag.

use super::field::tagged_fields;
pub use super::field::{Declaration, Extended, Field, StructurePath, Tags};
use super::values::*;
use crate::PartitionId;
pub use crate::codec::packed::{Json, Packed};
use crate::log_facts::LogFacts;
use crate::messages::alter_partition_request::PartitionData as AlteredPartition;
use crate::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use crate::messages::describe_clients_response::ClientConnection;
use crate::messages::describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResult};
use crate::messages::fetch_request::FetchPartition;
use crate::messages::fetch_response::PartitionData as FetchedPartition;
use crate::messages::list_groups_response::ListedGroup;
use crate::messages::list_offsets_request::ListOffsetsPartition;
use crate::messages::list_offsets_response::ListOffsetsPartitionResponse;
use crate::messages::write_txn_markers_request::WritableTxnMarker;
use crate::messages::*;
use crate::store_report::StoreReport;

/// Our first tag, far from Kafka's, which count from 0.
const FIRST: i32 = 0x4a44;

tagged_fields! {
    BrokerRegistrationRequest in BrokerRegistration Request {
        EXTRAS: Json<1_048_576> = FIRST, "The broker's settings and known log directories (`Extras`).";
        SUSPECTS: Vec<PartitionId> = FIRST + 1, "The partitions whose replicas on this broker may have lost records.";
        // FIRST + 2 and FIRST + 3 are reserved.
        RESUME: Vec<Resumption> = FIRST + 4, "The replicas that join the ELR after a suspension.";
    }
    BrokerRegistrationResponse in BrokerRegistration Response {
        REJECTION: String = FIRST, "Why the registration was rejected.";
        RECORDED_WRITE_TIMES: Json<65_536> = FIRST + 9, "The `WRITE_TIMES` that the controller has recorded.";
    }
    BrokerHeartbeatRequest in BrokerHeartbeat Request {
        OFFLINE: Vec<PartitionId> = FIRST, "The partitions that the broker cannot serve.";
        METADATA_END: i64 = FIRST + 1, "The end offset of an observer's metadata log.";
        CORDONED: bool = FIRST + 2, "Whether all log directories are cordoned.";
        MISSED: Vec<i32> = FIRST + 4, "The brokers that this one follows, and that do not respond.";
        FULL: Vec<PartitionId> = FIRST + 6, "The partitions that the broker cannot append to, because a disk is full.";
        CONTROLLER: String = FIRST + 7, "The `host:port` of the controller in the broker's process.";
        HUNG: Vec<PartitionId> = FIRST + 8, "Those of `OFFLINE` whose disk only hangs.";
        WRITE_TIMES: Json<65_536> = FIRST + 9, "The last write time of each log directory, by its id (`DirTimes`).";
        DELAYS: Json<65_536> = FIRST + 10, "How long the broker delays commits, and its degraded log directories (`DelayReport`).";
        DEGRADED: Vec<PartitionId> = FIRST + 11, "The partitions on degraded log directories whose ISR the broker leaves.";
    }
    BrokerHeartbeatResponse in BrokerHeartbeat Response {
        // FIRST + 3 is reserved.
        METADATA_VERSION: u64 = FIRST + 5, "The controller's version. The broker may rely on the response for one second.";
        CLUSTER_DELAYS: Json = FIRST + 10, "The longest delay of the other brokers, and all degraded log directories (`DelayReport`).";
    }
    AlteredPartition in AlterPartition Request.topics.partitions {
        MIN_ISR: i32 = FIRST, "The `min.insync.replicas` by which the leader acknowledges.";
    }
    AlterPartitionRequest in AlterPartition Request {
        LOG_REPORTS: Vec<LogReport> = FIRST + 1, "Instead of topics: the broker's logs of partitions that have no leader.";
        COPY_IDS: Vec<CopyIds> = FIRST + 2, "Instead of topics: the current copies of the broker's logs.";
        COPY_IDS_BASE: u64 = FIRST + 3, "With `COPY_IDS`: the version of the broker's metadata.";
        LOAD_REPORT: Json<1_048_576> = FIRST + 4, "Instead of topics: the disks and the changed loads (`loads::Report`).";
    }
    AlterPartitionResponse in AlterPartition Response {
        LOG_REPORTS_TERM: u64 = FIRST + 1, "Changes when the controller may have lost earlier `LOG_REPORTS`.";
        COPY_IDS_VERSION: u64 = FIRST + 3, "The version of the metadata that has the `COPY_IDS`.";
        LOAD_IS_STORED: bool = FIRST + 4, "Whether the controller has stored the `LOAD_REPORT`. If not, it needs a full one.";
    }
    PrepareHandoverResponse in PrepareHandover Response {
        CATCHING_UP: Vec<PartitionId> = FIRST, "The partitions whose followers still lack acknowledged records, and are making progress.";
    }
    ElectLeadersRequest in ElectLeaders Request {
        REPLICA: i32 = FIRST, "The broker to elect, with the election type `ELECT_REPLICA`.";
    }
    ListPartitionReassignmentsRequest in ListPartitionReassignments Request {
        WANTS_ELECTIONS: () = FIRST, "Requests `ELECTIONS`.";
        WANTS_BALANCER: () = FIRST + 1, "Requests `BALANCER`.";
        WANTS_REPLICA_COUNT: i32 = FIRST + 2, "Requests the `REPLICA_COUNT` of this broker.";
    }
    ListPartitionReassignmentsResponse in ListPartitionReassignments Response {
        ELECTIONS: Json = FIRST, "The pending elections of the requested partitions (`Overview`).";
        BALANCER: Json = FIRST + 1, "The balancer's `Status`.";
        REPLICA_COUNT: i64 = FIRST + 2, "The number of the broker's replicas.";
    }
    ListGroupsRequest in ListGroups Request {
        WANTS_ABANDONED: () = FIRST, "Requests `IS_ABANDONED`.";
    }
    ListedGroup in ListGroups Response.groups {
        IS_ABANDONED: () = FIRST, "The group has no members, and all its offsets are past their retention.";
    }
    ListOffsetsPartition in ListOffsets Request.topics.partitions {
        WANTS_RECORD_TIMES: Vec<i64> = FIRST, "Requests the `RECORD_TIMES` of these offsets.";
        WANTS_DELETED_END: () = FIRST + 1, "Requests `DELETED_END`.";
        BY_ARRIVAL: () = FIRST + 2, "A lookup by time also finds a local segment that retention keeps for its arrival since then.";
    }
    ListOffsetsPartitionResponse in ListOffsets Response.topics.partitions {
        RECORD_TIMES: Vec<i64> = FIRST, "Each offset's next record: `i64::MAX` if none is committed, negative if unknown.";
        DELETED_END: i64 = FIRST + 1, "The highest offset that DeleteRecords has named on this broker since its startup.";
    }
    ListOffsetsRequest in ListOffsets Request {
        WANTS_COMMITTED_ENDS: Vec<PartitionId> = FIRST, "From a crashed broker of 0.1.0. The receiver closes the connection.";
        // FIRST + 1 is reserved, and so are FIRST to FIRST + 4 in the response.
    }
    WritableTxnMarker in WriteTxnMarkers Request.markers {
        TRANSACTION_VERSION: i8 = FIRST, "The `transaction.version` of the transaction. Kafka's field for it needs version 2.";
    }
    FetchRequest in Fetch Request {
        POINTER_FORMAT: u16 = FIRST + 5, "The follower accepts `POINTERS` of this format.";
        IS_DEGRADED: () = FIRST + 6, "The follower's log directory is degraded, so it joins only an ISR that is too small.";
        IS_SYNC_REPORT: () = FIRST + 7, "The request fetches nothing. It raises the synced offsets of the follower's last fetch.";
    }
    FetchPartition in Fetch Request.topics.partitions {
        SYNCED_OFFSET: i64 = FIRST, "The follower has synced only the records below this offset, and not all below the fetch offset.";
    }
    FetchResponse in Fetch Response {
        READS_SYNCED_OFFSET: () = FIRST, "With many records for a follower: it may fetch during their sync, and send `SYNCED_OFFSET`.";
    }
    // Only to followers. One of an earlier release ignores `START_OVER`, and appends the records.
    FetchedPartition in Fetch Response.responses.partitions {
        REPLICATED_OFFSET: i64 = FIRST, "With compacted records: every assigned replica has the log below this offset.";
        REMOVAL_OFFSET: i64 = FIRST + 1, "Sent if the fetch is below it: tombstones and markers may be gone below this offset.";
        START_OVER: () = FIRST + 2, "The follower must discard its log, and fetch from the leader's log start offset.";
        COPY_SOURCE: CopySource = FIRST + 3, "Sent below the cleaned offset, so that a copy may continue despite `START_OVER`.";
        LOCAL_START: i64 = FIRST + 4, "With `OFFSET_MOVED_TO_TIERED_STORAGE`: the leader's local start offset.";
        POINTERS: Vec<Pointer> = FIRST + 5, "To a follower of a diskless topic, instead of records.";
        ARRIVAL: i64 = FIRST + 6, "When the records' segment last got a record from a client, in ms. Omitted for new, uncommitted ones.";
    }
    DescribeTieringRequest in DescribeTiering Request {
        WANTS_LOCAL_LOGS: Vec<PartitionId> = FIRST, "Requests only the `LOCAL_LOGS` of these partitions.";
        WANTS_STORE_REPORT: () = FIRST + 1, "Requests `STORE_REPORT`.";
    }
    DescribeTieringResponse in DescribeTiering Response {
        LOCAL_LOGS: Vec<Option<LocalLog>> = FIRST, "Each requested replica, if it is tiered and readable.";
        STORE_REPORT: StoreReport = FIRST + 1, "The state of backups and diskless topics.";
    }
    EnvelopeRequest in Envelope Request {
        COMPARED: Vec<PartitionInEpoch> = FIRST, "The partitions whose replicas allow tiering to be disabled.";
    }
    DescribeLogDirsRequest in DescribeLogDirs Request {
        WANTS_LOG_FACTS: () = 10_000, "Requests `LOG_FACTS`.";
        WANTS_DELETED_TOPIC_BYTES: () = 10_001, "Requests `DELETED_TOPIC_BYTES`.";
    }
    DescribeLogDirsResult in DescribeLogDirs Response.results {
        DELETED_TOPIC_BYTES: u64 = 10_001, "The disk space that the logs of deleted topics take.";
    }
    DescribeLogDirsPartition in DescribeLogDirs Response.results.topics.partitions {
        LOG_FACTS: LogFacts = 10_000, "The offsets, segments and compaction statistics of the log.";
    }
    ScramCredentialUpsertion in AlterUserScramCredentials Request.upsertions {
        IMPORTED_ITERATIONS: i32 = FIRST, "Replaces `iterations`, which is 0. The salted password is then the stored key and the server key.";
    }
    DescribeClientsResponse in DescribeClients Response {
        DISK_WAITS: Json = FIRST, "The clients that have recently waited for a disk (`DiskWaitReport`).";
    }
    ClientConnection in DescribeClients Response.connections {
        OLD_PASSWORD: bool = FIRST, "Whether the SCRAM password has changed since the connection authenticated.";
    }
    DescribeNodeRequest in DescribeNode Request {
        WANTS_SCHEMA_AUDIT: () = 11, "Requests `SCHEMA_AUDIT`.";
        WANTS_FULL_BUDGETS: () = 18, "Requests `FULL_BUDGETS`.";
        WANTS_PROBLEMS: () = 21, "Requests `PROBLEMS`.";
    }
    DescribeNodeResponse in DescribeNode Response {
        DELETION_HOLD: i64 = 1, "The time until which a restored cluster deletes nothing, in milliseconds.";
        UNENFORCED_ACLS: i64 = 2, "The number of stored ACLs that no authorizer enforces.";
        ROLLED_BACK: i64 = 4, "The last write time of a log directory that was rolled back, or 1 if it has none.";
        POSSIBLE_LOSSES: i64 = 5, "The number of partitions that may have lost records.";
        ABSENT_DIRS: String = 6, "The absent log directories that may have the logs of eligible replicas.";
        CORRUPT_PARTITIONS: i64 = 7, "The number of partitions with records that are unreadable because of corruption.";
        DRILL: i64 = 9, "1 if the cluster is a restore drill.";
        IGNORED_CONDITIONS: i64 = 10, "1 if the object store ignores the condition of a write.";
        SCHEMA_AUDIT: Json = 11, "From a node with a copy of the Schema Registry: whether its schemas parse (`audit::Report`).";
        FAILED_TASKS: Json = 12, "The background tasks that have failed since the node's startup (a list of `TaskReport`).";
        UNDELETION_OFF: () = 13, "Deleted topics are erased only because the cluster is not marked as new.";
        HEALING_OFF: () = 14, "This node has no `balancer.mode`, and the cluster is not marked as new.";
        DEGRADED_DIRS: Json = 15, "The degraded log directories of all brokers (a list of `DegradedDirectory`).";
        DISCARDED_ACKS: u64 = 16, "The acknowledged records of `acks=1` that were discarded since startup, if some were in the last day.";
        RECOVERED_DIRS: Json = 17, "This broker's log directories that were degraded in the last day (a list of `DegradedDirectory`).";
        FULL_BUDGETS: Json = 18, "The memory budgets that are nearly full (a list of `BudgetReport`).";
        CLOCK: i64 = 19, "The time by the node's clock, in milliseconds since the epoch.";
        SYMPTOMS: Json = 20, "The errors that the node keeps logging or returning by its own fault (a list of `SymptomReport`).";
        PROBLEMS: Json = 21, "Stuck transactions, uncleanable partitions and rejected TLS files (`ProblemReport`).";
    }
    Tags in InitializeShareGroupState Request.topics.partitions, in ReadShareGroupState Request.topics.partitions,
        in ReadShareGroupState Response.results.partitions {
        EPOCH_HISTORY: LeaderEpochs = FIRST, "The log that the offsets refer to. It is also stored in `__share_group_state`.";
    }
    Tags {
        COPIED: () = FIRST, "An offset in `__consumer_offsets`: a mirror has copied it.";
        REWIND: Rewind = FIRST + 1, "An offset in `__consumer_offsets`: the last rewind that the coordinator had applied.";
    }
}
