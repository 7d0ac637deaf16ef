//! Every released public path still resolves. This program only has to compile.
//!
//! If it fails after a move or a rename, add the old path to the crate's `compat` module. Never remove a name from this list.

#![allow(unused_imports, deprecated, reason = "the imports are the test")]

/// Imports the names of each module in a scope of their own, because different modules use the same names.
macro_rules! released {
    ($($($module:ident)::+ { $($name:ident),* })*) => {
        $(const _: () = { use $($module)::+::{$($name),*}; };)*
    };
}

released! {
    jackdaw_broker { Broker }
    jackdaw_broker::api { Authenticated, CONTROLLER_ENDPOINTS, ConnectionInfo, Context, Forwarded, GaveWay, Handler,
        Reply, Right, Row, Scope, Serve, Served, Serving, TABLE, Throttled, decode, find, here, is_flexible }
    jackdaw_broker::api::api_versions { KEY, unsupported }
    jackdaw_broker::api::errors { Failure, add_partitions, append, batch, broker_epoch, change, create_topic,
        delete_records, delete_topic, denied, elect, find, group, intake, membership, move_partition, not_added,
        not_changed, not_durable, not_served, read, reassign, registration, storage, transaction }
    jackdaw_broker::api::forward { Forwarded }
    jackdaw_broker::api::produce { ADVERTISED_MIN, KEY, ProduceRun, VERSIONS }
    jackdaw_broker::authentication { Authenticated, Authentication, Barred, Door, Login }
    jackdaw_broker::authentication::key_refresh { begin, follow, read_first }
    jackdaw_broker::authentication::keys { KeySet }
    jackdaw_broker::authentication::login { Answer, Authenticated, Barred, Login, NotBegun, NotTaken }
    jackdaw_broker::authentication::scram_users { NOBODY, NotAltered, ScramChange, alter, credential, first, mechanism }
    jackdaw_broker::authentication::tokens { Known, Refused, Tokens, Told, is_expired, sweep }
    jackdaw_broker::authentication::upkeep { run }
    jackdaw_broker::authorizer { AUDIT, Action, Asker, Authorizer, tell_change, tell_set }
    jackdaw_broker::broker { Broker, Running, Serving }
    jackdaw_broker::cleaner { Cleaner, CleanerStats }
    jackdaw_broker::clock { Clock, Stopwatch }
    jackdaw_broker::cluster { Cluster, Controller, lifecycle }
    jackdaw_broker::cluster::call { ChannelError, ControllerRequest, call_controller }
    jackdaw_broker::cluster::channel { Active, BROKER_PREFIX, CONTROLLER_ENDPOINTS, Channel, ControllerNode }
    jackdaw_broker::cluster::confirm { coordinator }
    jackdaw_broker::cluster::creation { ask_for, check_coordinators_topic, leave_to_controller, tell_not_made }
    jackdaw_broker::cluster::fit { Misfit }
    jackdaw_broker::cluster::members { beat, follows, hears_nothing, learns, register, unregister }
    jackdaw_broker::cluster::producer_ids { ProducerIdError, next }
    jackdaw_broker::cluster::state { Creations, Lifecycle, Members, Observer, ProducerIds, Refused }
    jackdaw_broker::config { CompressionType, Config, ConfigError, ConfigErrors, ConfigSources, Given, Listener,
        Loaded, Origin, Roles, SecurityProtocol, TimestampType, TopicConfig, TransactionSettings, Values, Voter }
    jackdaw_broker::config::alter { AlterError, Change, Kind, Operation, Settings, apply, check_shape, replace,
        stored_alike }
    jackdaw_broker::config::authorization { Authorization, asked_for }
    jackdaw_broker::config::broker { Config, Roles }
    jackdaw_broker::config::client_metrics { validate_all }
    jackdaw_broker::config::definition { Check, Def, Feature, Importance, Type, Update, list }
    jackdaw_broker::config::describe { Entry, Source, Synonym, all_brokers, broker, client_metrics, group, topic }
    jackdaw_broker::config::dynamic { NameError, check_for_any, check_names, check_other, check_types, is_dynamic }
    jackdaw_broker::config::group { validate_all }
    jackdaw_broker::config::load { Loaded }
    jackdaw_broker::config::quorum { Voter, host_and_port }
    jackdaw_broker::config::sasl { Accepted, DelegationTokens, KeySource, NodeLogin, Sasl, TokenRules }
    jackdaw_broker::config::size_rule { check_topic }
    jackdaw_broker::config::table { CHECK_COMPRESSED_RECORDS, METRICS_LISTENER, RETENTION_HOLD_GROUPS,
        RETENTION_HOLD_MAX_BYTES, RETENTION_HOLD_MAX_MS, Synonym, Unit, WRITE_CACHING, broker, broker_synonyms,
        client_metrics, group, group_synonym, nearest, topic, topic_synonyms }
    jackdaw_broker::config::topic { CompressionType, TopicConfig, stored, validate, validate_all }
    jackdaw_broker::controller { election_defaults }
    jackdaw_broker::controller::disks { Full, NAMED_AT_ONCE, Offline }
    jackdaw_broker::controller::election { Election, Goal, is_enough, least, rules, settle }
    jackdaw_broker::controller::isr { IsrChange, IsrChanged, IsrError, change }
    jackdaw_broker::controller::leaders { ELECTIONS_PER_PASS, ElectError, Offline, Wanted, balance, elect,
        elect_uncleanly }
    jackdaw_broker::controller::liveness { Dialed, Due, INTRODUCTION, Liveness, REDIAL, SURE_FOR }
    jackdaw_broker::controller::placement { Broker, PlacementError, State, brokers, place }
    jackdaw_broker::controller::reassign { Reassign, ReassignError, in_progress, is_in_progress, reassign }
    jackdaw_broker::controller::registration { Application, Beat, BrokerEpochError, Extras, Granted, HeartbeatReply,
        Presence, RegistrationError, Verdict, beat, check_epoch, fence, first_settings, register, unregister }
    jackdaw_broker::controller::size_rule { Accepts, SizeConflict, check_configs, check_registration, check_topic,
        largest_batch, largest_of_brokers }
    jackdaw_broker::coordinator { CommittedOffset, CommittedOffsets, FetchedOffsets, Groups, NotAdded, Outcome,
        TransactionalError, TransactionalProducer, Transactions, Verdicts, coordinators_topic, missing, offsets_topic,
        partition_for }
    jackdaw_broker::coordinator::transactions { NotAdded, Transactions, missing }
    jackdaw_broker::coordinator::transactions::marker { Marker, write }
    jackdaw_broker::dirs { FailedDir }
    jackdaw_broker::errors { Failure, add_partitions, append, batch, broker_epoch, change, create_topic,
        delete_records, delete_topic, denied, elect, find, group, intake, membership, move_partition, not_added,
        not_changed, not_durable, not_served, read, reassign, registration, storage, transaction }
    jackdaw_broker::fetch::session { EVICTION_MS, FINAL_EPOCH, Fetch, Finished, INITIAL_EPOCH, MAX_CACHED_PARTITIONS,
        NO_SESSION, Outcome, Params, ReadSummary, Request, Send, SessionError, Sessions, TopicKey, Wanted }
    jackdaw_broker::group { Answer, CONSUMER_PROTOCOL_TYPE, Effects, GroupConfig, GroupError, GroupId, JoinRefused,
        Joined, JoinedMember, MemberId, NEW_MEMBER_JOIN_TIMEOUT_MS, NO_MEMBER_ID, Step, Synced, TimerChange, TimerKey,
        TimerKind, Token }
    jackdaw_broker::group::classic { ClassicGroup, Committer, DescribedMember, Join, Leaving, StateName, Sync }
    jackdaw_broker::group::effects { Answer, Effects, JoinRefused, Joined, JoinedMember, Synced, TimerChange,
        TimerKey, TimerKind, Token }
    jackdaw_broker::group::limits { MAX_GROUPS_PER_SHARD, MAX_GROUP_METADATA_BYTES, MAX_MEMBERS, MAX_MEMBER_ID_PREFIX,
        MAX_NAME }
    jackdaw_broker::group::offsets { Offsets, OpenTransactions, PendingOffset }
    jackdaw_broker::group::records { GroupValue, MemberValue, OffsetValue, Record, RecordError }
    jackdaw_broker::group::shard { Commit, CommitOffset, DescribedGroup, FetchedOffset, ListedGroup, Shard, Successors }
    jackdaw_broker::group::subscription { add_topics }
    jackdaw_broker::limits { ANSWER_BYTES, CERTIFICATE_CHECK, CLEANER_REST_MIN, COLD_READERS, CONNECTIONS_ON_TRIAL,
        CONNECTIONS_TURNED_AWAY, CONNECTION_CHECK, DIAL_DEADLINE, FETCH, FETCHED_BYTES, FIRST_RETENTION_CHECK,
        FOLLOWERS_ASK_WITHIN, FRAME_PAUSE, HANDOVER_DEADLINE, HANDOVER_GRACE, HEAVY_BATCH_BYTES, HIGH_WATERMARK_PAUSE,
        IDLE_FILES, IN_FLIGHT_PER_CONNECTION, LAST_ANSWERS, LINGER, LOGIN, LOGIN_ANSWER_BYTES, LOGIN_BYTES,
        LOGIN_REST_BYTES, MESSAGES_BYTES, METRICS_CONNECTIONS, METRICS_DEADLINE, METRIC_SERIES, METRIC_TOPICS,
        MOVED_LOG_READABLE, MOVE_CHUNK_BYTES, MOVE_PAUSE_MIN, NEW_LOG_SYNC, OUTGOING_BYTES, PEER_ANSWER_BYTES,
        PEER_PROBE, PEER_UNHEARD, PLACES_OF_NODES, POOLED_BUFFER_BYTES, PRODUCE_RUN_BYTES, PRODUCE_RUN_REQUESTS,
        QUIET_CHECK, QUOTA_METERS, READ_BUFFER_BYTES, RECORD_FAULTS, RECOVERY_REPORT, REMEMBERED_LOG_DIRS,
        REQUEST_BUDGET_BYTES, RETENTION_LINES, SENT_FROM_FILE, SKETCH_BYTES_AT_ONCE, SKETCH_BYTES_PER_SECOND,
        SKETCH_CHECK, SLICES_PER_WRITE, SLOW_APPEND, SLOW_DIRECTORY_APPENDS, STOP_DEADLINE, SYNC_THREADS,
        SYNC_TOGETHER, TLS_BUFFER_BYTES, TLS_COMPLAINTS, TLS_HANDSHAKE_BYTES, TRIAL, UNPACKED_AT_ONCE_BYTES,
        UNPACKED_BATCH_BYTES, UNPACKED_INLINE_BYTES, WRITE_DEADLINE }
    jackdaw_broker::metadata { NotChanged, NotChangedCause }
    jackdaw_broker::metadata::access { Access, AccessChange, DelegationToken, Limit, QuotaEntity, Quotas,
        ScramCredential }
    jackdaw_broker::metadata::catalog { AddPartitions, AddPartitionsError, ApplyError, AssignmentError, Catalog,
        CheckConfigs, CreateTopic, CreateTopicError, MAX_PARTITIONS_PER_REQUEST, PRODUCER_ID_BLOCK,
        ReplicationFactorError, Rules, TooManyPartitions }
    jackdaw_broker::metadata::election { Election, Goal, is_enough, least, rules, settle }
    jackdaw_broker::metadata::features { ALL, Feature, METADATA_VERSION, TRANSACTION_VERSION }
    jackdaw_broker::metadata::image { BrokerImage, Configs, Image, PartitionImage, RarePartition, TopicImage }
    jackdaw_broker::metadata::names { CLUSTER_METADATA, CONSUMER_OFFSETS, InvalidName, MAX_NAME_LENGTH,
        SHARE_GROUP_STATE, TRANSACTION_STATE, check, collision_key, is_internal }
    jackdaw_broker::metadata::placement { Broker, PlacementError, State, brokers, place }
    jackdaw_broker::metadata::reads { READS, Unread, of }
    jackdaw_broker::metadata::record { DecodeError, ElectionDefaults, Endpoint, PartitionState, Record, Registration }
    jackdaw_broker::metadata::snapshot { SnapshotError, decode, encode }
    jackdaw_broker::metrics { AtRisk, Metrics }
    jackdaw_broker::metrics::text { older_text, text }
    jackdaw_broker::net { Answers, Dial, LaterAnswer, NoTls, Outgoing, Peer, PeerConfig, PeerError, Registry,
        RequestBudget, Tls, fetch, is_at, is_known, serve_metrics }
    jackdaw_broker::net::early { Early, serve_early }
    jackdaw_broker::net::listener { Bound, ListenError, bind, serve }
    jackdaw_broker::net::metrics { serve }
    jackdaw_broker::partition { BrokerView, Brokers, Divergence, Duty, FetchWaiter, Flusher, IsrRequest, LogRef,
        NotDurable, NotServed, Partition, Reader, ReplicaRefused, RoleTask, View, Watch, Wish }
    jackdaw_broker::partition::follower { Answer, EndOfLog, NextStep, Refusal, high_watermark, judge, truncation_point }
    jackdaw_broker::partition::intake { IntakeError, RecordFault, needs_look, take_in, take_in_at_once }
    jackdaw_broker::partition::leader { Answer, FetchRefused, Follower, LOOK_EVERY, Leader, Proposal, Surroundings }
    jackdaw_broker::partition::throttle { Throttle }
    jackdaw_broker::quota { Door, Kind, Quotas, Rates, Rules, Use, Who, Worked }
    jackdaw_broker::quota::book { Book, Entry }
    jackdaw_broker::quota::meter { Bucket, Meter, Rate, Windows }
    jackdaw_broker::quota::rules { CLIENT_ID, CONNECTION_RATE, IP, Kind, Rules, USER, Who }
    jackdaw_broker::replication { BrokerView, Brokers, IsrRequest, View, Wish }
    jackdaw_broker::replication::follower { Answer, EndOfLog, NextStep, Refusal, Verdict, high_watermark, judge,
        truncation_point }
    jackdaw_broker::replication::leader { Answer, FetchRefused, Follower, LOOK_EVERY, Leader, Proposal, Surroundings }
    jackdaw_broker::replication::session { Ask, FetchSession }
    jackdaw_broker::replication::throttle { Throttle }
    jackdaw_broker::start { StartError }
    jackdaw_broker::topics { AlterBrokerConfigsError, AlterConfigsError, ChangeError, CreatedTopic, DeleteTopicError,
        FindError, FutureReplica, Listener, MetadataError, MetadataQuorum, MoveError, NotChanged, NotChangedCause,
        OpenError, Registry, StoreError, Topic, Topics }
    jackdaw_broker::topics::catalog { AddPartitions, AddPartitionsError, ApplyError, AssignmentError, Catalog,
        CheckConfigs, CreateTopic, CreateTopicError, MAX_PARTITIONS_PER_REQUEST, PRODUCER_ID_BLOCK,
        ReplicationFactorError, Rules, TooManyPartitions }
    jackdaw_broker::topics::features { ALL, Feature, METADATA_VERSION, TRANSACTION_VERSION }
    jackdaw_broker::topics::image { BrokerImage, Configs, Image, PartitionImage, RarePartition, TopicImage }
    jackdaw_broker::topics::names { CLUSTER_METADATA, CONSUMER_OFFSETS, InvalidName, MAX_NAME_LENGTH,
        SHARE_GROUP_STATE, TRANSACTION_STATE, check, collision_key, is_internal }
    jackdaw_broker::topics::record { DecodeError, ElectionDefaults, Endpoint, PartitionState, Record, Registration }
    jackdaw_broker::topics::registry { FindError, Registry, Topic }
    jackdaw_broker::topics::seed { Known, SeedTopic, accepted_configs, known, log_config, seed }
    jackdaw_broker::topics::snapshot { SnapshotError, decode, encode }
    jackdaw_broker::topics::store { MetadataError, Place, Store, StoreError, is_metadata, log_config }
    jackdaw_broker::txn { Described, Effects, EndTxn, Ending, InitProducer, Listed, Partitions, Record, Shard, State,
        Step, TimerChange, TransactionalId, TxnConfig, TxnError, TxnVersion }
    jackdaw_broker::txn::effects { Effects, Ending, TimerChange }
    jackdaw_broker::txn::limits { MAX_IDS_PER_SHARD, MAX_ID_BYTES_PER_SHARD, MAX_NAME }
    jackdaw_broker::txn::records { NO_PRODUCER_ID, NO_TIME, Record, RecordError, State, TransactionValue }
    jackdaw_broker::txn::shard { Described, Listed, Shard }
    jackdaw_broker::verification { ask }
    jackdaw_broker::verification::state { Question, Verdicts, Verification }
}

released! {
    jackdaw_checker { Anomaly, Cause, Finding, History, HistoryError, Kind, LINE_BYTES_MAX, Limits, Missing, Report,
        Summary, Weight, check, read }
    jackdaw_checker::entry { Ends, Entry, EntryType, Function, Mark, Micro }
}

released! {
    jackdaw_protocol::crc { Crc32c, crc32c, crc32c_of_parts }
    jackdaw_protocol::extensions { CONTROLLER_TAG, CORDONED_TAG, END_TAG, FULL_TAG, LOG_FACTS_TAG, MIN_ISR_TAG,
        MISSED_TAG, OFFLINE_TAG, QUORUM_KEY, QUORUM_MESSAGE, QUORUM_WHO, REGISTRATION_TAG, SURE_TAG,
        TRANSACTION_VERSION_TAG, VERSION_TAG, read_brokers, read_partitions, write_brokers, write_partitions }
    jackdaw_protocol::frame { Frame, FrameError, Next, Splitter, parse_header }
    jackdaw_protocol::guard { Fault, GuardError, Kind, MAX_ELEMENTS, MAX_UNKNOWN_TAGS, apis,
        check_consumer_assignment, check_consumer_subscription, check_request, check_response, consumer_assignment,
        consumer_subscription, readable_request }
    jackdaw_protocol::guard::shape { Api, Field, Holds, Message, Scalar }
    jackdaw_protocol::log_facts { LogFacts, TAG }
    jackdaw_protocol::login { Ask, Login, LoginError, Step, answer }
    jackdaw_protocol::messages { ByteBuf, ByteBufMut, Decodable, Encodable, HeaderVersion, Message, Request,
        ResponseError, StrBytes, VersionRange, is_flexible, request_versions, response_header_version }
    jackdaw_protocol::produce { Data, LEADER_HINTS_SINCE, Leaders, Node, Outcome, PartitionResponse, Request, Topic,
        write_answer }
    jackdaw_protocol::records { Batch, BatchBuilder, BatchError, Batches, Codec, CompressionError, ControlError,
        ControlRecord, ControlType, DecodeError, Decoded, DecodedIter, EndTransactionMarker, HEADER_LEN, Header,
        LENGTH_END, PATCHED_LEN, Record, RecordError, RecordHeader, RecordHeaders, RecordIter, RecordMark, RecordSpan,
        RecordSpans, Remains, filler, largest_timestamp, patched_head, records, repack, stamp_log_append_time,
        stamp_producer, verify_produced, verify_stored, visit_records, write_with_timestamp }
    jackdaw_protocol::splice { Parts, SPLICE_MIN }
    jackdaw_protocol::wire { Reader, WireError, Writer, tags_len }
}

released! {
    jackdaw_quorum { Append, At, COMMAND_MAX, Call, CallError, Command, DirectoryId, Disk, JournalError, Leadership,
        MESSAGE_MAX, Machine, Member, MemberStatus, MembershipError, NoTransport, ObserveError, Observer, Options,
        Peer, ProposeError, Quorum, Refusal, Reply, StartError, StateMachine, Status, Store, Target, Transport,
        TypeConfig, Voters, WireError, Writer }
    jackdaw_quorum::inspect { Entry, FileKind, Identity, Members, Place, Record, Snapshot, What, identity, journal,
        snapshot }
}

released! {
    jackdaw_security { Principal }
    jackdaw_security::acl { Acl, CLUSTER, Filter, Index, Operation, PatternFilter, PatternType, Permission,
        ResourceType, Rights, WILDCARD }
    jackdaw_security::client { Entrance, Login, NoEntrance, credentials, file_of }
    jackdaw_security::principal { NoPrincipal, Principal, USER }
    jackdaw_security::properties { Malformed, Pair, decode, parse }
    jackdaw_security::sasl { Mechanism, Refusal, Secret }
    jackdaw_security::sasl::client { Credentials, Login, Next }
    jackdaw_security::sasl::jaas { Entry, JaasError, parse }
    jackdaw_security::sasl::jwt { Invalid, Keys, Rules, Token, Unsecured }
    jackdaw_security::sasl::oauth { ACKNOWLEDGED, Bearer, message, parse }
    jackdaw_security::sasl::plain { Passwords, message }
    jackdaw_security::sasl::scram { Credential, Hash, MAX_ITERATIONS, MIN_ITERATIONS, fresh_nonce, random_bytes }
    jackdaw_security::sasl::scram::client { Greeted, Proven, greet }
    jackdaw_security::sasl::scram::server { Challenged, Hello, Looks, made_up }
    jackdaw_security::sasl::scram::users { ScramUser, parse }
    jackdaw_security::sasl::token { TokenKey, fresh_id }
    jackdaw_security::tls { Dialer, Identity, NoRule, Rules, Server, Settings, StoreError, TlsError, cryptography,
        explain }
    jackdaw_security::tls::names { NoRule, Rules, subject, validity }
    jackdaw_security::tls::settings { Dialer, Server, Settings, TlsError }
    jackdaw_security::tls::store { Identity, StoreError, trusted }
}

released! {
    jackdaw_storage { AbortedTxn, Append, AppendError, Appended, CleanerMemory, CompactError, Compacted,
        CompactionHooks, DAMAGE_REPORT, DamagedRange, DeleteRecordsError, Dirty, Dropped, FileSystem, FutureLog, Hold,
        Journaled, KeyEstimate, LoadedLog, Log, LogConfig, LogDir, LogDirOptions, OpenError, OpenMode, Operation,
        Origin, Outlook, Pace, ProducerState, ReadError, Reason, RecoveryProgress, Retained, Slice, StorageError,
        Ticket, TimestampOffset, TimestampType, TxnCheck, UNFINISHED_IMPORT, cluster_id_of, let_go_of_program,
        map_budget, same_directory, send_from_file }
    jackdaw_storage::inspect { BatchAt, Check, Damage, DirectoryMeta, EpochStart, FileKind, INDEX_ENTRY_LEN,
        IndexEntry, Item, LegacyMessage, ProducerBatch, ReadAt, SegmentReader, SnapshotProducer, TIME_ENTRY_LEN,
        TXN_ENTRY_LEN, TimeIndexEntry, checkpoint_entries, directory_meta, encode_checkpoint, encode_directory_meta,
        encode_epoch_starts, encode_topic_id_file, epoch_starts, id_from_text, id_to_text, index_entry, partition_dir,
        segment_file_name, snapshot_for_kafka, snapshot_producers, time_entry, topic_id_of, txn_entry }
}

/// Methods that exist only in `compat`.
#[test]
fn released_methods_exist() {
    use jackdaw_broker::Broker;
    use jackdaw_broker::net::{Answers, Registry};
    use jackdaw_broker::partition::{Partition, View};

    let _ = (Answers::ready_bytes, Broker::request_budget_permits, Registry::rest, Registry::stay_empty);
    let _ = (Partition::follower_gets, Partition::look_at_replicas, Partition::surely_leads);
    let _ = (View::duties, View::wishes, View::wishes_now);
}

#[test]
fn released_functions_take_btree_maps() {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use jackdaw_broker::authentication::tokens::{Known, Tokens};
    use jackdaw_broker::topics::Topics;
    use jackdaw_security::Principal;

    let _ = |topics: &Topics| topics.has_acls(&Arc::new(BTreeMap::new()));
    let _ = |tokens: &Tokens, who: &Principal| {
        let known: Known = BTreeMap::new();
        tokens.renew(&known, who, (&[], 0), 0).is_ok()
            && tokens.expire(&known, who, (&[], 0), 0).is_ok()
            && tokens.describe(&known, who, None, |_, _| true).is_ok()
    };
}

/// These fields were released as `Arc<BTreeMap>`.
#[test]
fn released_maps_read_like_btree_maps() {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use jackdaw_broker::metadata::image::Image;

    fn len<K, V>(map: &BTreeMap<K, V>) -> usize {
        map.len()
    }

    let image = Image::default();
    let access = &image.access;
    assert_eq!(len(&access.acls) + len(&access.scram) + len(&access.quotas.0) + len(&access.tokens), 0);
    assert_eq!(len(&image.group_configs) + len(&image.client_metrics), 0);
    assert!(Arc::ptr_eq(&access.acls, &access.acls.clone()) && *access.acls == BTreeMap::new());
    assert!(!access.scram.contains_key("alice") && access.tokens.first_key_value().is_none());
    assert_eq!((&*image.group_configs).into_iter().chain(image.client_metrics.range("a".to_owned()..)).count(), 0);
    assert_eq!(BTreeMap::clone(&access.acls).into_values().count(), 0);
}
