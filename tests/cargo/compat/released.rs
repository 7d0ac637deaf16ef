//! Every documented public name of release 0.2.0, and every public name of 0.1.0 (`9ea89c88`), including hidden ones.
//! Only a release adds to this list, and nothing is removed.

listed! {
    jackdaw { run }

    jackdaw_broker { Broker(.authentication .authorizer .channel .cleaner .clock .cluster .connections .creations
        .fetch_sessions .groups .lifecycle .members .metrics .producer_ids .quotas .request_budget .tls .topics
        .transactions .verification advertised blocking cluster_id cold_reads config connection_limits flushers is_alone
        is_also_for_nodes is_for_nodes is_name_of_node node_id request_budget_permits serving start), api,
        authentication, authorizer, broker, cleaner, clock, cluster, config, controller, coordinator, dirs, errors,
        fetch, group, limits, metadata, metrics, net, partition, peer, quota, replication, start, tiering, topics, txn,
        verification }
    jackdaw_broker::api { Authenticated(.by_token .principal), CONTROLLER_ENDPOINTS, ConnectionInfo(.authenticated .id
        .listener .local .login .peer .serving .worked is_by_token is_this_node principal), Context(.api_key
        .api_version .broker .client_id .connection check check_cluster check_feature check_topic_id client_host
        client_id client_software cluster_operations is_allowed is_allowed_here_or_everywhere may_write_idempotently
        operations would_be_allowed), Forwarded(IS_READ_ONLY is_local objection refuse), GaveWay, Handler(ADVERTISED_MIN
        ASKS_QUOTAS MAX MIN auto_creates encode handle), Reply(Close Close.0 Later Later.0 Now Now.0 Silent later),
        Right, Row(.advertised_min .is_forwarded .key .max .min .name .rights .scope each), Scope(Clients Controller
        Everywhere is_served), Serve, Served(Answered Close Close.0 Later Later.0 Silent), Serving(Clients Controller),
        TABLE, Throttled(throttle), api_versions, decode, errors, find, forward, here, is_flexible, produce, supported }
    jackdaw_broker::api::api_versions { KEY, unsupported }
    jackdaw_broker::api::forward { Forwarded }
    jackdaw_broker::api::produce { ADVERTISED_MIN, KEY, ProduceRun(add finish is_empty is_full len), VERSIONS }
    jackdaw_broker::authentication { Authenticated, Authentication(.logins .refused first_users is_news login
        monotonic_ms new tokens), Barred(.kind .why), Door(mechanisms), Login(barred begin expects_raw_token
        has_been_open is_open mechanisms take), key_refresh, keys, login, scram_users, tokens, upkeep }
    jackdaw_broker::authentication::key_refresh { begin, follow, read_first }
    jackdaw_broker::authentication::keys { KeySet(ask_again load) }
    jackdaw_broker::authentication::login { Answer(.session_ms .token), Authenticated, Barred, Login, NotBegun(Mechanism
        State), NotTaken(Refused Refused.0 State State.0) }
    jackdaw_broker::authentication::scram_users { NOBODY, NotAltered(NameTooLong NoName NotThere TooFew TooMany Twice
        UnknownMechanism), ScramChange(Delete Upsert Upsert.iterations Upsert.salt Upsert.salted_password), alter,
        credential, first, mechanism }
    jackdaw_broker::authentication::tokens { Known, Refused(Disabled Expired NoUser NotFound NotTheirs), Tokens(create
        describe expire new renew), Told(.hmac .id .token), is_expired, sweep }
    jackdaw_broker::authentication::upkeep { run }
    jackdaw_broker::authorizer { AUDIT, Action(.name .operation .resource_type), Asker(.api_key .host .principal),
        Authorizer(allows_somewhere is_allowed is_allowed_here_or_everywhere of would_allow), tell_change, tell_set }
    jackdaw_broker::broker { Broker, Running, Serving }
    jackdaw_broker::cleaner { Cleaner(.stats), CleanerStats(.max_dirty_percent .read_bytes .rounds .segment_bytes_after
        .segment_bytes_before .uncleanable_partitions) }
    jackdaw_broker::cluster { Cluster(active_controller bootstrap_servers is_active_controller is_alone leadership
        node_id quorum roles voters), Controller(.address .id), call, channel, confirm, creation, fit, lifecycle,
        members, producer_ids, state }
    jackdaw_broker::cluster::call { ChannelError(Here Here.0 NoController NoController.last NoController.within Peer
        Peer.0), ControllerRequest(connection_key error_code), call_controller }
    jackdaw_broker::cluster::channel { Active(At At.0 Here Unknown), BROKER_PREFIX, CONTROLLER_ENDPOINTS, Channel(active
        broker broker_address broker_for_markers controller controller_id controller_peer is_active new peer
        peer_config), ControllerNode(.host .id .port) }
    jackdaw_broker::cluster::confirm { coordinator }
    jackdaw_broker::cluster::creation { ask_for, check_coordinators_topic, leave_to_controller, tell_not_made }
    jackdaw_broker::cluster::fit { Misfit(NodeIdInUse NodeIdInUse.address NodeIdInUse.node OtherCluster
        OtherCluster.address OtherCluster.dir OtherCluster.ours OtherCluster.theirs OtherNode OtherNode.address
        OtherNode.named OtherNode.there OtherVoters OtherVoters.address OtherVoters.ours OtherVoters.theirs Unfounded
        Unfounded.0) }
    jackdaw_broker::cluster::members { beat, follows, hears_nothing, learns, register, unregister }
    jackdaw_broker::cluster::producer_ids { ProducerIdError(Change Change.0 Channel Channel.0 Refused Refused.epoch
        Refused.error), next }
    jackdaw_broker::cluster::state { Creations, Lifecycle(epoch hurry refused), Members(connection_closed new observer
        offline), Observer(.caught_up_ms .end .heard_ms), ProducerIds, Refused(.reason) }
    jackdaw_broker::coordinator { CommittedOffset(.group .is_active .offset), CommittedOffsets, FetchedOffsets,
        Groups(commit commit_in_transaction committed coordinates delete_group delete_offsets describe end_transaction
        ensure_open expire_offsets fetch fetch_all follow heartbeat is_unconfirmed join leave list load new
        open_existing resume run_timers stop sync to_confirm token topic_deleted topic_id), NotAdded(NoPartition
        NoPartition.0 NotAttempted Refused Refused.0), Outcome(Later Later.0 Now Now.0 all map wait),
        TransactionalError(Append Append.0 Group Group.0 Transaction Transaction.0), TransactionalProducer(.adds .epoch
        .id .transactional_id), Transactions(add_or_verify add_partitions coordinates describe end ensure_open follow
        init list load new resume run_markers run_timers stop topic_id verify), Verdicts, coordinators_topic, missing,
        offsets_topic, partition_for, transactions }
    jackdaw_broker::coordinator::transactions { NotAdded, Transactions, marker, missing }
    jackdaw_broker::coordinator::transactions::marker { Marker(.commit .coordinator_epoch .producer_epoch .producer_id
        .transaction_version read to_request), write }
    jackdaw_broker::dirs { FailedDir(.path .reason) }
    jackdaw_broker::errors, jackdaw_broker::api::errors { Failure(.error .message .records with), add_partitions,
        append, batch, broker_epoch, change, create_topic, delete_records, delete_topic, denied, elect, find, group,
        intake, membership, move_partition, not_added, not_changed, not_durable, not_served, read, reassign,
        registration, storage, transaction }
    jackdaw_broker::metrics { AtRisk(.group .partition .records .topic), Metrics(records_lost retention_round
        segment_deleted), text }
    jackdaw_broker::metrics::text { older_text, text }
    jackdaw_broker::net { Answers(bytes into_one is_empty later later_to out place poll_ready ready_bytes waiting),
        Dial, LaterAnswer, NoTls(.error .listener), Outgoing(advance append broken frame frame_of_parts into_bytes
        is_empty len pause slices take_broken take_pause token), Peer, PeerConfig, PeerError, Registry(check count
        emptied rest stay_empty stop stopping), RequestBudget(new), Software(.name .version), Tls(load to_brokers
        to_controllers watch), early, fetch, is_at, is_known, listener, metrics, serve_metrics }
    jackdaw_broker::net::early { Early(.answer .api .authentication .longest_login .tls), serve_early }
    jackdaw_broker::net::listener { Bound(.address .name), ListenError(InUse InUse.host InUse.name InUse.port Other
        Other.host Other.name Other.port Other.source), bind, serve }
    jackdaw_broker::net::metrics { serve }
    jackdaw_broker::partition { BrokerView(.epoch .is_active .rack), Brokers, Divergence(.end_offset .epoch), Duty,
        FetchWaiter(feed new satisfied), Flusher(dir start stop), IsrRequest(.partition .proposal), LogRef(flusher),
        NotDurable(CutOff NotLeader Stopping Storage Storage.0 TimedOut TooFewReplicas TooFewReplicas.in_sync
        TooFewReplicas.wanted), NotServed(FencedEpoch FencedEpoch.epoch FencedEpoch.known NotLeader NotLeader.epoch
        NotLeader.leader OffsetNotAvailable OffsetNotAvailable.epoch UnknownEpoch UnknownEpoch.epoch
        UnknownEpoch.known), Partition(acknowledged_offset append append_as_follower append_checked check_high_watermark
        check_leader check_replica divergence durable epoch_end_offset flusher follow follower_gets has_min_isr in_sync
        index is_acknowledged is_leader is_proposed isr_answered knows_end leader_and_epoch leader_epoch
        leadership_confirmed leads_others log look_at_replicas low_watermark move_to near new replica_fetched restart_at
        resume_syncs sent_to_follower set_config surely_leads sync_soon ticket topic topic_config topic_id truncate
        update_replicas update_role wake_fetches watch with_config with_leader), Reader(Consumer Replica),
        ReplicaRefused(Fetch Fetch.0 NotServed NotServed.0), RoleTask(Follow Follow.epoch Follow.leader Lead Wait),
        View(brokers duties incarnation is_heard is_in_former_life is_of_former_life isr_requests isr_requests_now
        lag_max largest_batch learn new node node_epoch now role_tasks selects_by_rack wishes wishes_now), Watch, Wish,
        follower, head_check, intake, leader, throttle }
    jackdaw_broker::partition::follower, jackdaw_broker::replication::follower { Answer(.diverging .error
        .high_watermark .log_start), EndOfLog(end epoch_end start), NextStep(Append AwaitMetadata BackOff RestartAt
        RestartAt.0 RestartAtTieredEnd Truncate Truncate.0), Refusal(FencedEpoch MovedToTieredStorage NotYet NotYet.0
        OutOfRange), Verdict, high_watermark, judge, truncation_point }
    jackdaw_broker::partition::head_check { HeadCheck(Matches RestartAt RestartAt.0 RestartAtTieredEnd), check_head,
        missed_disabling }
    jackdaw_broker::partition::intake { IntakeError(Codec Codec.0 Malformed Malformed.0 Records Records.count
        Records.faults Records.timestamps Repacked Repacked.codec Repacked.max Repacked.size Unpacked Unpacked.max
        Unpacked.uncompressed), RecordFault(.index .reason), needs_look, take_in, take_in_at_once }
    jackdaw_broker::partition::leader, jackdaw_broker::replication::leader { Answer(Committed Committed.isr
        Committed.partition_epoch Refused Unknown), FetchRefused(NotAReplica NotAReplica.0 StaleBroker StaleBroker.epoch
        StaleBroker.known), Follower(.broker_epoch .end .id .log_start caught_up_at), LOOK_EVERY, Leader(answered
        deleted_below epoch epoch_start fetched followers has_min_isr high_watermark is_followed_since isr learned
        log_start_of new partition_epoch propose propose_without_stuck proposed set_node_epoch went_on), Proposal(.added
        .isr .leader_epoch .min_isr .number .partition_epoch .removed), Surroundings(.active .end .high_watermark
        .lag_max .min_isr .now) }
    jackdaw_broker::partition::throttle, jackdaw_broker::replication::throttle { Throttle(is_open spend) }
    jackdaw_broker::peer { Peer(address call call_raw closed connect disconnect is_connected new), PeerConfig(.backoff
        .client_id .connect_timeout .login .max_answer_bytes .max_backoff .max_in_flight .request_timeout .tls .unheard
        new), PeerError(Closed Closed.address Closed.reason Insecure Insecure.address Insecure.reason Malformed
        Malformed.address Malformed.reason NoEntry NoEntry.address NoEntry.reason Refused Refused.address Request
        Request.key Request.reason Request.version TimedOut TimedOut.address TimedOut.after Unreachable
        Unreachable.address Unreachable.reason is_refused) }
    jackdaw_broker::quota::book, jackdaw_broker_core::quota::book { Book(entries entry new sweep), Entry(.client_id
        .limit .meter .throttled_ms .user) }
    jackdaw_broker::replication { BrokerView, Brokers, IsrRequest, View, Wish, follower, leader, session, throttle }
    jackdaw_broker::replication::session { Ask(.forgotten .partitions .session_epoch .session_id), FetchSession(answered
        ask forget) }
    jackdaw_broker::start { Running(.broker .listening stop), StartError(Listen Listen.0 LogDir LogDir.0 Misfit Misfit.0
        ObjectStore ObjectStore.0 Refused Refused.0 SameDirectory SameDirectory.first SameDirectory.second Thread
        Thread.0 Tls Tls.0 Topics Topics.0) }
    jackdaw_broker::tiering { store_config, view }
    jackdaw_broker::topics { AlterBrokerConfigsError(Invalid Invalid.0 Refused Refused.0 Storage Storage.0),
        AlterConfigsError(Refused Refused.0 Storage Storage.0 UnknownTopic), ChangeError(GivesWay GivesWay.0
        NotController NotController.leader OverLimit OverLimit.0 Storage Storage.0 Unread Unread.0 cause),
        CreatedTopic(.config .image), DeleteTopicError(Storage Storage.0 UnknownTopicId), FindError(Elsewhere Offline
        UnknownPartition UnknownTopic), FutureReplica(.lag .partition .size_bytes .topic), Listener,
        MetadataError(Absent Absent.reasons Append Append.0 Apply Apply.offset Apply.source Batch Batch.offset
        Batch.source Config Config.0 Decode Decode.offset Decode.source Elsewhere Elsewhere.configured Elsewhere.found
        LaterRelease NoLeader NoLeader.within NotMounted NotMounted.folder Nothing Nothing.end Nothing.offset Propose
        Propose.0 Quorum Quorum.0 Read Read.0 Records Records.offset Records.source Refused Refused.0 Stopped Storage
        Storage.0 Thread Thread.0 TwoLogs TwoLogs.first TwoLogs.second WasAlone WasAlone.path), MetadataQuorum(answer
        as_observer as_voter catalog handle is_alone is_confirmed is_stranger leadership version voters),
        MoveError(Cordoned Cordoned.0 DirOffline DirOffline.0 Offline Storage Storage.0 UnknownDir UnknownDir.0
        UnknownPartition), NotChanged, NotChangedCause, OpenError, Registry(.image rules topic topic_by_id topics
        unmade), StoreError, Topic(.config .image id name partition partitions), Topics(add_partitions
        allocate_producer_ids alter_broker_configs alter_client_metrics alter_group_configs alter_topic_configs
        auto_create call_while change create delete dirs dirs_to_remember failed_dirs find futures_in glance has_acls
        host image is_all_cordoned is_cordoned make_missing_logs may_miss_logs move_partition next_producer_id
        on_publish open partition partition_by_id partitions_in quorum registry resume_moves stop stop_moves
        takes_writes topic topic_by_id view), catalog, features, image, names, record, registry, seed, snapshot, store }
    jackdaw_broker::topics::registry { FindError, Registry, Topic }
    jackdaw_broker::topics::seed { Known(.is_fresh .topics), Seed(.feature_levels .group_configs .next_producer_id
        .topics), SeedTopic(.configs .id .leader_epochs .name), accepted_configs, add_seed, known, log_config, seed,
        write_all }
    jackdaw_broker::topics::store { MetadataError, Place(.earlier .folder find), Store(append is_empty open path records
        replay), StoreError, is_metadata, log_config }
    jackdaw_broker::verification { ask, state }
    jackdaw_broker::verification::state { Question(.adds .partitions .producer_epoch .producer_id .transactional_id),
        Verdicts, Verification(ticket) }

    jackdaw_broker_core { AsTopicPartition(partition topic), TopicPartition(.partition .topic new), budget, clock,
        config, controller, fetch, group, latency, limits, metadata, mirroring, quota, share, txn }
    jackdaw_broker_core::budget { Budget(check new set_limit usage), LogThrottle(is_due new), OverBudget, Usage(.active
        .stored active stored) }
    jackdaw_broker_core::clock, jackdaw_broker::clock { Clock(coarse_ms monotonic new now_ms stopwatch tick),
        Stopwatch(elapsed) }
    jackdaw_broker_core::config, jackdaw_broker::config { CompressionType(Gzip Lz4 Producer Snappy Uncompressed Zstd),
        Config(.auto_create_topics_enable .auto_leader_rebalance_enable .broker_heartbeat_interval_ms .broker_rack
        .broker_session_timeout_ms .cluster_id .connections_max_idle_ms .consumer_groups .controller_listener_names
        .controller_listeners .controller_quorum_bootstrap_servers .controller_quorum_election_timeout_ms
        .controller_quorum_voters .cordoned_log_dirs .default_replication_factor .delete_topic_enable .fetch_max_bytes
        .group_initial_rebalance_delay_ms .group_max_session_timeout_ms .group_max_size .group_min_session_timeout_ms
        .inter_broker_listener_name .leader_imbalance_check_interval_seconds .listeners .log_cleaner_backoff_ms
        .log_cleaner_dedupe_buffer_size .log_cleaner_enable .log_cleaner_io_buffer_load_factor
        .log_cleaner_io_buffer_size .log_cleaner_io_max_bytes_per_second .log_cleaner_threads .log_dirs
        .log_journal_max_bytes .log_retention_check_interval_ms .max_connections .max_connections_per_ip
        .max_connections_per_ip_overrides .max_incremental_fetch_session_cache_slots .max_request_partition_size_limit
        .memory .message_max_bytes .metadata_log_dir .node_id .num_partitions .num_recovery_threads_per_data_dir
        .num_replica_fetchers .offset_metadata_max_bytes .offsets_commit_timeout_ms .offsets_retention_check_interval_ms
        .offsets_retention_minutes .offsets_topic_compression_codec .offsets_topic_num_partitions
        .offsets_topic_replication_factor .offsets_topic_segment_bytes .process_roles
        .producer_id_expiration_check_interval_ms .queued_max_request_bytes .remote
        .replica_alter_log_dirs_io_max_bytes_per_second .replica_fetch_backoff_ms .replica_fetch_max_bytes
        .replica_fetch_min_bytes .replica_fetch_response_max_bytes .replica_fetch_wait_max_ms
        .replica_high_watermark_checkpoint_interval_ms .replica_lag_time_max_ms .replica_stall_time_max_ms
        .request_timeout_ms .sasl .share_coordinator .share_groups .socket_listen_backlog_size .socket_request_max_bytes
        .streams_groups .telemetry_max_bytes .topic_defaults .transactions .values controller_address
        controller_listener_name effective_replica_fetch_max_bytes get ignored_classes listed_voters listeners_with_tls
        load max_connection_creation_rate max_connection_creation_rate_of max_connections_of metrics_listener
        mutation_quota_windows quorum_address quota_windows remote_secret_access_key tied_to_dynamic tls_of with_dynamic
        with_stored_dynamic), ConfigError(.allowed .key .value invalid new unknown), ConfigErrors(.0),
        ConfigSources(.add_scram .data_dir .env .file .listen .overrides process_env), Given(.origin .value),
        Listener(.advertised_host .advertised_port .host .name .port .protocol is_wildcard), Loaded(.config .notes
        .warnings), MemoryLimits(.group_bytes .metadata_bytes_per_type .partitions_per_broker .producer_bytes
        .response_bytes .transaction_bytes .transactional_id_eviction_idle_ms), MirrorMode(Following Stopping Writable),
        Origin(Argument Argument.0 Derived Derived.0 Environment Environment.0 File File.line File.path NoFile),
        Roles(.broker .controller), SecurityProtocol(Plaintext SaslPlaintext SaslSsl Ssl code has_sasl has_tls name),
        TimestampType, TopicConfig(.check_compressed_records .compact .compression_gzip_level .compression_lz4_level
        .compression_type .compression_zstd_level .delete .delete_retention_ms .errors_deadletterqueue_group_enable
        .file_delete_delay_ms .flush_messages .flush_ms .follower_replication_throttled_replicas .index_interval_bytes
        .leader_replication_throttled_replicas .max_compaction_lag_ms .max_message_bytes .message_timestamp_after_max_ms
        .message_timestamp_before_max_ms .message_timestamp_type .min_cleanable_dirty_ratio .min_compaction_lag_ms
        .min_insync_replicas .mirror .overrides .preallocate .producer_id_expiration_ms .remote .retention_bytes
        .retention_hold_groups .retention_hold_max_bytes .retention_hold_max_ms .retention_ms .segment_bytes
        .segment_index_bytes .segment_jitter_ms .segment_ms .unclean_leader_election_enable .write_caching log resolve
        shared_log), TransactionSettings(.expire_every_ms .id_expiration_ms .max_timeout_ms .min_isr .partitions
        .replication_factor .segment_bytes .verification), Values(.dynamic .dynamic_default .fixed effective fallback
        given), Voter(.address .id), alter, authorization, broker, client_metrics, definition, describe, dynamic, group,
        load, quorum, read_file, read_named_file, remote, sasl, size_rule, table, topic }
    jackdaw_broker_core::config::alter, jackdaw_broker::config::alter { AlterError(Config Config.0 Request Request.0),
        Change(.name .operation .value), Kind(Broker ClientMetrics Group Topic), Operation(Append Delete Set Subtract
        of), Settings, apply, check_shape, replace, stored_alike }
    jackdaw_broker_core::config::authorization, jackdaw_broker::config::authorization { Authorization(.allows_unruled
        .super_users), asked_for }
    jackdaw_broker_core::config::broker, jackdaw_broker::config::broker { Config, Roles }
    jackdaw_broker_core::config::client_metrics, jackdaw_broker::config::client_metrics { validate_all }
    jackdaw_broker_core::config::definition, jackdaw_broker::config::definition { Check(Any Fraction Fraction.0
        Fraction.1 GzipLevel ListOf ListOf.may_be_empty ListOf.words NotEmpty OneOf OneOf.0 OneOfIgnoringCase
        OneOfIgnoringCase.0 Range Range.0 Range.1 ShareOffsetReset ThrottledReplicas), Def(.check .default .doc .feature
        .importance .internal .kind .name .update check display documentation is_sensitive stored),
        Feature(ConsumerProtocol ShareGroups StreamsGroups TieredStorage), Importance(High Low Medium), Type(Boolean
        Class Double Int List Long Password Short String is_text), Update(ClusterWide PerBroker ReadOnly), list }
    jackdaw_broker_core::config::describe, jackdaw_broker::config::describe { Entry(.def .name .read_only .sensitive
        .source .synonyms .value kind), Source(ClientMetrics Default DynamicBroker DynamicBrokerLogger
        DynamicDefaultBroker Group StaticBroker Topic), Synonym(.name .source .value), all_brokers, broker,
        client_metrics, group, topic }
    jackdaw_broker_core::config::dynamic, jackdaw_broker::config::dynamic { NameError(ReadOnly ReadOnly.0 Unknown
        Unknown.0), check_for_any, check_names, check_other, check_tls_change, check_types, is_dynamic }
    jackdaw_broker_core::config::group, jackdaw_broker::config::group { Bounded(.default .max .min),
        ConsumerGroupConfig(.assignment_interval_ms .heartbeat_interval_ms .session_timeout_ms),
        ConsumerGroupSettings(.assignment_interval_ms .assignors .heartbeat_interval_ms .is_enabled .max_size
        .migration_policy .regex_refresh_interval_ms .session_timeout_ms of_group), MigrationPolicy(Bidirectional
        Disabled Downgrade Upgrade allows_downgrade allows_upgrade), ShareCoordinatorSettings(.cold_snapshot_interval_ms
        .compression_codec .min_isr .partitions .prune_interval_ms .replication_factor .segment_bytes
        .updates_per_snapshot .write_timeout_ms), ShareGroupConfig(.assignment_interval_ms .auto_offset_reset
        .dead_letter_copy_record .dead_letter_topic .delivery_count_limit .heartbeat_interval_ms
        .partition_max_record_locks .read_committed .record_lock_duration_ms .renew_acknowledge_enable
        .session_timeout_ms), ShareGroupSettings(.assignment_interval_ms .dead_letter_auto_create_topics
        .dead_letter_topic_prefix .delivery_count_limit .heartbeat_interval_ms .initialize_retry_interval_ms
        .max_share_sessions .max_size .partition_max_record_locks .record_lock_duration_ms .session_timeout_ms
        of_group), ShareOffsetReset(ByDuration ByDuration.0 Earliest Latest), StreamsGroupConfig(.assignment_interval_ms
        .heartbeat_interval_ms .initial_rebalance_delay_ms .num_standby_replicas .session_timeout_ms),
        StreamsGroupSettings(.assignment_interval_ms .heartbeat_interval_ms .initial_rebalance_delay_ms .is_enabled
        .max_size .num_standby_replicas .session_timeout_ms of_group), validate, validate_all }
    jackdaw_broker_core::config::load, jackdaw_broker::config::load { Loaded }
    jackdaw_broker_core::config::quorum, jackdaw_broker::config::quorum { Voter, host_and_port }
    jackdaw_broker_core::config::remote, jackdaw_broker::config::remote { DELETE_ON_DISABLE, ENABLE,
        RemoteSettings(.access_key_id .cache_bytes .checkpoint_interval_ms .copier_threads .copy_max_bytes_per_second
        .endpoint .fetch_max_bytes_per_second .fetch_max_wait_ms .list_offsets_timeout_ms .region .request_timeout_ms
        .sweep_grace_ms .task_interval_ms .url), TopicRemote(.copy_disabled .delete_on_disable .enabled
        .local_retention_bytes .local_retention_ms .upload_max_age_ms uploads), URL }
    jackdaw_broker_core::config::sasl, jackdaw_broker::config::sasl { Accepted(.mechanism .session_ms .tokens .users),
        DelegationTokens(.check_interval_ms .expiry_time_ms .max_lifetime_ms .secret_key), KeySource(File File.0 Url
        Url.tls Url.url), NodeLogin(ClientCredentials ClientCredentials.0 TokenFile TokenFile.0 With With.0
        credentials), Sasl(.delegation_tokens .failure_delay_ms .first_users .listeners .max_receive_size .to_brokers
        .to_controllers first_credentials), TokenRules(Signed Signed.keys Signed.rules Unsecured Unsecured.0),
        redacted_url }
    jackdaw_broker_core::config::size_rule, jackdaw_broker::config::size_rule { check_topic }
    jackdaw_broker_core::config::table, jackdaw_broker::config::table { CHECK_COMPRESSED_RECORDS, METRICS_LISTENER,
        RETENTION_HOLD_GROUPS, RETENTION_HOLD_MAX_BYTES, RETENTION_HOLD_MAX_MS, Synonym(.name .unit), Unit(HoursToMs
        MinutesToMs Same convert), WRITE_CACHING, broker, broker_synonyms, client_metrics, group, group_synonym,
        nearest, topic, topic_synonyms }
    jackdaw_broker_core::config::topic, jackdaw_broker::config::topic { CompressionType, MirrorMode, TopicConfig,
        stored, validate, validate_all }
    jackdaw_broker_core::controller, jackdaw_broker::controller { disks, election, election_defaults, features,
        internal_topics, isr, leaders, liveness, mirrors, placement, reassign, recovery, registration, restore,
        size_rule, tiered }
    jackdaw_broker_core::controller::disks, jackdaw_broker::controller::disks { Full(said), NAMED_AT_ONCE, Offline(heard
        said), go_on_without_full }
    jackdaw_broker_core::controller::features, jackdaw_broker::controller::features { Generations, UnsupportedLevel,
        check_generation, check_this_build, enable, enable_with_registration, generations, node_without, set, unset }
    jackdaw_broker_core::controller::internal_topics, jackdaw_broker::controller::internal_topics { Required(.min_isr
        .replicas .setting .topic), all_required, grow, lacks_replicas, required }
    jackdaw_broker_core::controller::isr, jackdaw_broker::controller::isr { IsrChange(.is_recovering .isr .leader_epoch
        .min_isr .partition .partition_epoch .topic), IsrChanged(.after .record), IsrError(FencedLeader
        FencedLeader.asked FencedLeader.current FromTheFuture Ineligible Ineligible.broker Ineligible.reason Invalid
        Invalid.0 InvalidVersion InvalidVersion.asked InvalidVersion.current NotTheLeader NotTheLeader.asked
        NotTheLeader.leader UnknownPartition UnknownTopic), change }
    jackdaw_broker_core::controller::leaders, jackdaw_broker::controller::leaders { ELECTIONS_PER_PASS,
        ElectError(NobodyEligible NotNeeded PreferredNotAvailable UnknownPartition UnknownPartition.partition
        UnknownPartition.topic UnknownTopic UnknownTopic.0), Offline, Wanted(Preferred Unclean), balance, elect,
        elect_uncleanly }
    jackdaw_broker_core::controller::liveness, jackdaw_broker::controller::liveness { Dialed(Refused Taken Unknown),
        Due(.ask .dial .fence), INTRODUCTION, Liveness(asked begin closed deposed dialed end forget heard held_up
        look_after missed new presence tick wait), REDIAL, SURE_FOR }
    jackdaw_broker_core::controller::mirrors, jackdaw_broker::controller::mirrors { Definition(.bootstrap_servers
        .failback .group_patterns .properties .throttle .topic_patterns), EPOCH_MARGIN, Event(CaughtUp CaughtUp.0 Failed
        Failed.cause Failed.diverged_at Failed.reason Lost Lost.0 Rewound SourceEpoch SourceEpoch.0 SourceMoved
        SourceMoved.reason Stopped), MirrorError(Exists Exists.0 InUse InUse.count InUse.mirror InUse.topic Invalid
        Invalid.0 Stopped Stopped.0 Unchecked Unknown Unknown.0), Outcome(.partitions .previous .result .topic),
        Plan(.commands .outcomes first_error), Previous(Local Mirrored Mirrored.0 Missing), Report(.event .leader_epoch
        .partition .topic), SourceTopic(.configs .id .leader_epochs .name .replication_factor), Surroundings(.limits
        .now_ms .rules), TopicError(EpochTooHigh EpochTooHigh.0 MorePartitions MorePartitions.local
        MorePartitions.theirs NameTaken NeedsFailback OtherMirror OtherMirror.0 OverLimit OverLimit.0 Rejected
        Rejected.0 State State.fix State.state Unknown), alter, altered, create, defined, delete, fail, failover,
        follow, is_epoch_too_close, pause, promote, report, resume, rewind }
    jackdaw_broker_core::controller::reassign, jackdaw_broker::controller::reassign { Reassign(.other_factor .partition
        .target .topic), ReassignError(Assignment Assignment.0 NotInProgress OtherFactor OtherFactor.from OtherFactor.to
        UncleanRevert UncleanRevert.partition UncleanRevert.topic UnknownPartition UnknownPartition.partition
        UnknownPartition.topic UnknownTopic UnknownTopic.0), in_progress, is_in_progress, reassign }
    jackdaw_broker_core::controller::recovery, jackdaw_broker::controller::recovery { cluster_records, eligible,
        partition_records }
    jackdaw_broker_core::controller::registration, jackdaw_broker::controller::registration { Application(.broker
        .cluster_id .dirs .extras .incarnation .listeners .previous_epoch .rack), Beat(.applied .broker .cordoned .epoch
        .full .missed .offline .want_fence .want_shut_down), BrokerEpochError(NotRegistered NotRegistered.broker Stale
        Stale.broker Stale.current Stale.given), Extras(.known_dirs .message_max_bytes .min_insync_replicas .reads
        .replica_fetch_max_bytes .settings .write_caching), Granted(.epoch .records), HeartbeatReply(.caught_up .fenced
        .is_sure .records .should_shut_down), Presence(Doubtful Gone Here), RegistrationError(DirectoryTaken
        DirectoryTaken.broker DirectoryTaken.dir DirectoryTaken.other Duplicate Duplicate.at Duplicate.broker Invalid
        Invalid.broker Invalid.reason OtherCluster OtherCluster.broker OtherCluster.ours OtherCluster.theirs Size Size.0
        may_heal), Verdict, beat, beat_among, check_epoch, fence, first_settings, register, unregister }
    jackdaw_broker_core::controller::restore, jackdaw_broker::controller::restore { Restore(.brokers .image .node
        group_offset nodes offsets omissions records topics) }
    jackdaw_broker_core::controller::size_rule, jackdaw_broker::controller::size_rule { Accepts(Broker Broker.bytes
        Broker.id Topic Topic.bytes Topic.name), SizeConflict(.accepts .broker .fetch), check_configs,
        check_registration, check_topic, largest_batch, largest_of_brokers }
    jackdaw_broker_core::controller::tiered, jackdaw_broker::controller::tiered { Advance(.change .leader_epoch
        .partition .topic), Change(LogStart LogStart.bytes LogStart.generation LogStart.offset Upload Upload.0),
        Rejection(Fenced Malformed NotContiguous NotLeader NotTiered StaleGeneration UnknownPartition), Upload(.bytes
        .end .first_offset .generation .last_epoch .manifest .uploaded_ms), advanced, check_settings, decide }
    jackdaw_broker_core::fetch, jackdaw_broker::fetch { partitions, session }
    jackdaw_broker_core::fetch::partitions, jackdaw_broker::fetch::partitions { Entry(.state high_watermark
        log_start_offset wanted), Partitions(entry entry_mut forget in_order is_empty len listing mark max_bytes
        may_be_cached move_to_back pending put replace report) }
    jackdaw_broker_core::fetch::session, jackdaw_broker::fetch::session { EVICTION_MS, FINAL_EPOCH, Fetch(is_incremental
        told wanted), Finished(.send .session_id), INITIAL_EPOCH, MAX_CACHED_PARTITIONS, NO_SESSION, Outcome,
        Params(.current_leader_epoch .fetch_offset .last_fetched_epoch .log_start_offset .max_bytes),
        ReadSummary(.has_error .has_records .has_redirect .high_watermark .log_start_offset), Request(.by_topic_id
        .forgotten .partitions .privileged .session_epoch .session_id), Send(All Only Only.0), SessionError(InvalidEpoch
        InvalidEpoch.session_id NotFound TopicIdMismatch), Sessions(begin cached_partitions close create evictions
        finish finish_untold is_empty len new resize resume), TopicKey(Id Id.0 Name Name.0), Wanted(.params .partition
        .topic) }
    jackdaw_broker_core::group, jackdaw_broker::group { Answer(Join Join.0 Sync Sync.0), CONSUMER_PROTOCOL_TYPE,
        Effects(.jobs .records .replies .timers take_reply), Environment(.broker .has_min_isr .image .members),
        GroupConfig(.environment .initial_rebalance_delay_ms .max_record_bytes .max_session_timeout_ms .max_size
        .min_session_timeout_ms .offset_metadata_max_bytes .offsets_retention_ms), GroupError(FencedInstanceId
        FencedMemberEpoch FencedMemberEpoch.0 GroupIdNotFound GroupMaxSizeReached GroupSubscribedToTopic
        IllegalGeneration InconsistentGroupProtocol InvalidGroupId InvalidRegularExpression InvalidRegularExpression.0
        InvalidRequest InvalidRequest.0 InvalidSessionTimeout InvalidSessionTimeout.got InvalidSessionTimeout.max
        InvalidSessionTimeout.min InvalidTopology InvalidTopology.0 LoadInProgress MemberIdRequired NonEmptyGroup
        NotAvailable NotAvailable.0 NotCoordinator OffsetMetadataTooLarge OverBudget OverBudget.0 RebalanceInProgress
        RecordTooLarge RecordTooLarge.limit RecordTooLarge.size StaleMemberEpoch TooManyGroups UnknownMemberId
        UnreleasedInstanceId UnsupportedAssignor UnsupportedAssignor.0 UnsupportedVersion UnsupportedVersion.0
        WrongGroupType WrongGroupType.0 wrong_type), GroupId, GroupType(Classic Consumer Share Streams as_str),
        JoinRefused(.error .member_id), Joined(.generation .leader .member_id .members .protocol .protocol_type
        .skip_assignment), JoinedMember(.instance_id .member_id .metadata), MemberId, NEW_MEMBER_JOIN_TIMEOUT_MS,
        NO_MEMBER_ID, Step(.config .effects .now_ms), Synced(.assignment .protocol .protocol_type),
        TimerChange(.after_ms .key), TimerKey(.group .kind), TimerKind(Join MemberSync MemberSync.0 Rebalance
        Rebalance.0 Session Session.0 Sync), Token(.0), assignors, classic, consumer, effects, limits, offsets, records,
        regex, shard, share, streams, subscription }
    jackdaw_broker_core::group::assignors, jackdaw_broker::group::assignors { Assignment, Assignor(Range Uniform assign
        name named), Member(.current .id .instance_id .topics), SIMPLE, simple }
    jackdaw_broker_core::group::classic, jackdaw_broker::group::classic { ClassicGroup(admit_commit describe_members
        described_protocol drop_pending from_value generation heartbeat is_abandoned is_empty is_stable is_subscribed_to
        is_trace join join_timeout knows_subscriptions leave new protocol_type resume session_timeout state
        state_since_ms sync sync_timeout to_record uses_consumer_protocol), Committer(.generation .instance_id
        .member_id), DescribedMember(.assignment .client_host .client_id .instance_id .member_id .metadata),
        Join(.can_skip_assignment .client_host .client_id .fresh .instance_id .member_id .protocol_type .protocols
        .rebalance_timeout_ms .requires_known_id .session_timeout_ms .token), Leaving(.instance_id .member_id),
        StateName(Assigning CompletingRebalance Dead Empty NotReady PreparingRebalance Reconciling Stable as_str),
        Sync(.assignments .generation .instance_id .member_id .protocol .protocol_type .token) }
    jackdaw_broker_core::group::consumer, jackdaw_broker::group::consumer { ConsumerDescription(.assignment .client_host
        .client_id .instance_id .is_classic .member_epoch .member_id .rack_id .regex .target .topics),
        ConsumerGroupDescription(.assignment_epoch .assignor .group_epoch .members .state), Heartbeat(.assignor
        .client_host .client_id .instance_id .interval_is_timeout .member_epoch .member_id .owned .rack_id
        .rebalance_timeout_ms .regex .topics subscription validate), HeartbeatResponse(.assignment
        .heartbeat_interval_ms .member_epoch), JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH, TopicFilter }
    jackdaw_broker_core::group::effects, jackdaw_broker::group::effects { Answer, Effects, Job(kind run),
        JobKind(Assignment Regex), JobResult, JoinRefused, Joined, JoinedMember, Synced, TimerChange, TimerKey,
        TimerKind, Token }
    jackdaw_broker_core::group::limits, jackdaw_broker::group::limits { MAX_COMMIT_BYTES, MAX_GROUPS_PER_SHARD,
        MAX_GROUP_METADATA_BYTES, MAX_MEMBERS, MAX_MEMBER_ID_PREFIX, MAX_NAME }
    jackdaw_broker_core::group::offsets, jackdaw_broker::group::offsets { Offsets(by_topic expired get is_empty iter
        of_topic put remove), OpenTransactions(end forget groups hold hold_any iter of_group put), PendingOffset(.group
        .partition .sequence .topic .value) }
    jackdaw_broker_core::group::records, jackdaw_broker::group::records { GroupType, GroupValue(.generation .leader
        .members .protocol .protocol_type .state_since_ms encoded_len), MemberValue(.assignment .client_host .client_id
        .instance_id .member_id .rebalance_timeout_ms .session_timeout_ms .subscription), ModernRecord(.group
        .group_type .part .value), OffsetValue(.commit_timestamp_ms .expire_timestamp_ms .leader_epoch .metadata .offset
        .topic_id is_of_another), Part(Current Current.0 Member Member.0 Metadata PartitionMetadata Regex Regex.0
        StatePartitions Target Target.0 TargetEpoch Topology), Record(Group Group.group Group.value Modern Modern.0
        Offset Offset.group Offset.partition Offset.topic Offset.value decode group key value), RecordError(NotUtf8
        NotUtf8.field Null Null.field Truncated Truncated.field UnknownVersion UnknownVersion.version
        UnknownVersion.what Value Value.0) }
    jackdaw_broker_core::group::regex, jackdaw_broker::group::regex { InvalidRegex(Syntax Syntax.excerpt Syntax.position
        Syntax.problem TooComplex TooLong TooLong.0), MAX_PATTERN_BYTES, TopicRegex(matches new) }
    jackdaw_broker_core::group::shard, jackdaw_broker::group::shard { Commit(.committer .group .offsets .retention_ms),
        CommitApi(Generations MemberEpochs Transaction), CommitOffset(.leader_epoch .metadata .offset .partition .topic
        .topic_id), CopyHistory, DescribedGroup(.members .protocol .protocol_type .state), FetchedOffset(Committed
        Committed.0 Missing Unstable), ListedGroup(.group .group_type .protocol_type .state), MirroredOffset(.commit
        .high_watermark .since_ms), NotCopied(CommittedHere CommittedHere.at_source CommittedHere.local
        CommittedHere.partition CommittedHere.topic HasMembers HasMembers.topic), Shard(admit_fetch all_written apply
        apply_transactional assignment_depends_on attach begin_share_job commit commit_by commit_in_transaction
        consumer_heartbeat copy_offsets delete_group delete_offsets delete_partition_offsets depends_on describe
        describe_consumer_group describe_share_group describe_streams_group end_transaction expire fetch fetch_all
        fetch_all_below fetch_below fetch_offsets_below finish_share_job forget_replaced group_size group_type heartbeat
        is_share_group is_stable job_done join leave list offsets read_to replay resume share_groups share_heartbeat
        share_partitions stored streams_heartbeat summaries sync timer_fired topic_deleted topics_changed topics_deleted
        transaction_ended was_read written written_up_to), Successors }
    jackdaw_broker_core::group::share, jackdaw_broker::group::share { DescribedShareGroup(.assignment_epoch .group_epoch
        .members .state), DescribedShareMember(.assigned .epoch .id .metadata), Heartbeat(.client_host .client_id
        .member_epoch .member_id .rack_id .token .topics), HeartbeatResult(.assignment .heartbeat_interval_ms
        .member_epoch .starts_job), Job(Alter Alter.0 DeleteAll DeleteTopics DeleteTopics.0 Initialize),
        JobOutcome(.deleted .initialized .is_complete), JobPlan(.delete .initialize .state_epoch),
        MemberMetadata(.client_host .client_id .rack_id .topics) }
    jackdaw_broker_core::group::streams, jackdaw_broker::group::streams { describe, heartbeat, layout, records, tasks,
        topology }
    jackdaw_broker_core::group::streams::describe, jackdaw_broker::group::streams::describe {
        Description(.assignment_epoch .group_epoch .members .state .topology), MemberDescription(.assigned .epoch .id
        .profile .target) }
    jackdaw_broker_core::group::streams::heartbeat, jackdaw_broker::group::streams::heartbeat {
        EndpointPartitions(.active .endpoint .standby), Heartbeat(.client_host .client_id .client_tags .endpoint
        .endpoint_epoch .member_epoch .member_id .owned .process_id .rack_id .rebalance_timeout_ms .shutdown .topology
        validate), Response(.assignment .endpoint_epoch .endpoints .heartbeat_interval_ms .member_epoch .missing_topics
        .statuses) }
    jackdaw_broker_core::group::streams::layout, jackdaw_broker::group::streams::layout { Status(.code .detail),
        StatusCode(AssignmentDelayed IncorrectlyPartitionedTopics MissingInternalTopics MissingSourceTopics
        ShutdownApplication StaleTopology) }
    jackdaw_broker_core::group::streams::records, jackdaw_broker::group::streams::records { Endpoint(.host .port),
        Profile(.client_host .client_id .client_tags .endpoint .instance_id .process_id .rack_id .rebalance_timeout_ms
        .topology_epoch) }
    jackdaw_broker_core::group::streams::tasks, jackdaw_broker::group::streams::tasks { MAX_SUBTOPOLOGY_ID,
        Task(.partition .subtopology), Tasks(.active .standby), by_subtopology, of_subtopology }
    jackdaw_broker_core::group::streams::topology, jackdaw_broker::group::streams::topology {
        CopartitionGroup(.repartition_source_topics .source_topic_regex .source_topics), InternalTopic(.configs .name
        .partitions .replication_factor), KeyValue(.key .value), MAX_TASKS, Subtopology(.changelog_topics
        .copartition_groups .id .repartition_sink_topics .repartition_source_topics .source_topic_regex .source_topics),
        Topology(.epoch .subtopologies topics validate), summarize }
    jackdaw_broker_core::group::subscription, jackdaw_broker::group::subscription { add_topics }
    jackdaw_broker_core::latency { BOUNDS_MICROS, Histogram(add_to read record), Latencies(.counts .sum_micros count) }
    jackdaw_broker_core::limits, jackdaw_broker::limits { ANSWER_BYTES, CERTIFICATE_CHECK, CLEANER_REST_MIN,
        COLD_READERS, CONNECTIONS_ON_TRIAL, CONNECTIONS_TURNED_AWAY, CONNECTION_CHECK, DIAL_DEADLINE, DISK_JOB_THREADS,
        DISK_WAITER_THREADS, FETCH, FETCHED_BYTES, FIRST_RETENTION_CHECK, FOLLOWERS_ASK_WITHIN, FRAME_PAUSE,
        HANDOVER_DEADLINE, HANDOVER_GRACE, HEAVY_BATCH_BYTES, HIGH_WATERMARK_PAUSE, IDLE_FILES,
        IN_FLIGHT_PER_CONNECTION, LARGE_RESPONSE_BYTES, LAST_ANSWERS, LINGER, LOGIN, LOGIN_ANSWER_BYTES, LOGIN_BYTES,
        LOGIN_REST_BYTES, MESSAGES_BYTES, METRICS_CONNECTIONS, METRICS_DEADLINE, METRIC_SERIES, METRIC_TOPICS,
        MOVED_LOG_READABLE, MOVE_CHUNK_BYTES, MOVE_PAUSE_MIN, NEW_LOG_SYNC, OUTGOING_BYTES, PEER_ANSWER_BYTES,
        PEER_PROBE, PEER_UNHEARD, PLACES_OF_NODES, POOLED_BUFFER_BYTES, PRODUCE_RUN_BYTES, PRODUCE_RUN_REQUESTS,
        QUEUED_APPEND_THREADS, QUIET_CHECK, QUOTA_METERS, READ_BUFFER_BYTES, RECORD_FAULTS, RECOVERY_REPORT,
        REMEMBERED_LOG_DIRS, REQUEST_BUDGET_BYTES, RETENTION_LINES, SENT_FROM_FILE, SKETCH_BYTES_AT_ONCE,
        SKETCH_BYTES_PER_SECOND, SKETCH_CHECK, SLICES_PER_WRITE, SLOW_APPEND, SLOW_DIRECTORY_APPENDS, STOP_DEADLINE,
        SYNC_THREADS, SYNC_TOGETHER, THREADS_PER_DIRECTORY, TLS_BUFFER_BYTES, TLS_COMPLAINTS, TLS_HANDSHAKE_BYTES,
        TRIAL, UNPACKED_AT_ONCE_BYTES, UNPACKED_BATCH_BYTES, UNPACKED_INLINE_BYTES, UNSENT_RESPONSES, WRITE_DEADLINE }
    jackdaw_broker_core::metadata, jackdaw_broker::metadata { NotChanged(.cause .message), NotChangedCause(Disk
        NotController TimedOut TooLarge Unread), access, catalog, checkpoint, election, features, growth, image,
        machine, mirrors, names, persistent_map, placement, read_only, reads, record, record_versions, snapshot,
        tiered }
    jackdaw_broker_core::metadata::access, jackdaw_broker::metadata::access { Access(.acls .quotas .scram .tokens apply
        is_empty), AccessChange(AclCreated AclCreated.acl AclCreated.id AclDeleted AclDeleted.id DelegationToken
        DelegationToken.id DelegationToken.token Quotas Quotas.entity Quotas.limits ScramCredential
        ScramCredential.credential ScramCredential.mechanism ScramCredential.user), AclIndexes(.index .lookup), Acls,
        DelegationToken(.expiry_ms .issue_ms .max_ms .owner .renewers .requester), DelegationTokens, Limit(.0),
        QuotaEntity, Quotas(.0), ScramCredential(.iterations .salt .server_key .stored_key), ScramUsers }
    jackdaw_broker_core::metadata::catalog, jackdaw_broker::metadata::catalog, jackdaw_broker::topics::catalog {
        AddPartitions(.assignments .count .topic), AddPartitionsError(Assignment Assignment.0 NotAnIncrease
        NotAnIncrease.current NotAnIncrease.topic NotAnIncrease.wanted ReadOnly ReadOnly.0 ReplicationFactor
        ReplicationFactor.0 SameCount SameCount.0 Storage Storage.0 TooManyPartitions TooManyPartitions.0 UnknownTopic),
        ApplyError(TopicExists TopicExists.0 UnknownBroker UnknownBroker.broker UnknownBroker.epoch UnknownPartition
        UnknownPartition.id UnknownPartition.partition UnknownTopic UnknownTopic.0), AssignmentError(Empty Gap
        NobodyActive NobodyActive.0 Repeated Repeated.0 RepeatedBroker RepeatedBroker.0 Uneven Uneven.expected
        Uneven.found UnknownBroker UnknownBroker.0 WrongCount WrongCount.added WrongCount.given), Catalog(add_partitions
        allocate_producer_ids apply create_topics image restored), CheckConfigs, CreateTopic(.assignments .configs .name
        .partitions .replication_factor with_defaults), CreateTopicError(AlreadyExists AlreadyExists.name Assignment
        Assignment.0 AssignmentAnd AssignmentAnd.0 Collides Collides.existing Collides.name InvalidConfig
        InvalidConfig.0 InvalidName InvalidName.0 InvalidPartitions MetadataTopic NullConfigs NullConfigs.names
        ReplicationFactor ReplicationFactor.0 Storage Storage.0 TooManyPartitions TooManyPartitions.0),
        MAX_PARTITIONS_PER_REQUEST, PRODUCER_ID_BLOCK, ReplicationFactorError(NotPositive Unreachable Unreachable.reason
        Unreachable.wanted), Rules(.brokers .check_configs .default_partitions .default_replication_factor .new_id),
        TooManyPartitions }
    jackdaw_broker_core::metadata::checkpoint, jackdaw_broker::metadata::checkpoint { decode_offsets, encode,
        encode_offsets }
    jackdaw_broker_core::metadata::election, jackdaw_broker::controller::election, jackdaw_broker::metadata::election,
        jackdaw_broker_core::controller::election { Election(Online Preferred Unclean), Goal(.adding .awaits_all
        .election .isr .lost .min_insync_replicas .removing .replicas elect), is_enough, least, rules, settle }
    jackdaw_broker_core::metadata::features, jackdaw_broker::metadata::features, jackdaw_broker::topics::features { ALL,
        DEAD_LETTERS_LEVEL, Feature(.max .may_fall .min .name is_enabled is_supported level), GROUP_VERSION,
        METADATA_VERSION, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION, find }
    jackdaw_broker_core::metadata::growth, jackdaw_broker::metadata::growth { MAX_TOKEN_RENEWERS, OverLimit(Bytes
        Bytes.bytes Bytes.entries Bytes.limit Partitions Partitions.limit Partitions.partitions Token TokensOfOwner
        TokensOfOwner.bytes TokensOfOwner.limit), check }
    jackdaw_broker_core::metadata::image, jackdaw_broker::metadata::image, jackdaw_broker::topics::image {
        BrokerImage(.cordoned .fenced .in_controlled_shutdown .registration is_active), Configs, Image(.access
        .broker_configs .brokers .client_metrics .cluster_configs .features .group_configs .log_dirs .mirrors
        .next_producer_id .tiered .version broker_of_epoch is_active is_in_sync partition_count topic topic_by_id topics
        topics_from topics_removed_since topics_resized_since), NamedConfigs, PartitionImage(.isr .leader .leader_epoch
        .partition_epoch .rare .replicas NO_LEADER adding elr is_recovering last_known_elr new removing state),
        RarePartition(.adding .elr .last_known_elr .recovering .removing), TopicImage(.configs .id .name .partitions) }
    jackdaw_broker_core::metadata::machine, jackdaw_broker::metadata::machine { CommandResult(Applied Applied.0 Refused
        Refused.0 Stale Stale.0), MetadataMachine(catalog new), News(close take wait_beyond), Touched(.everything
        .topics), by_command, command, result_of }
    jackdaw_broker_core::metadata::mirrors, jackdaw_broker::metadata::mirrors { Cause, FIRST_SEPARATE_PRODUCER_ID,
        Mirror(.bootstrap_servers .failback .group_patterns .properties .released .source_cluster_id .state .throttle
        .topic_patterns matches_group matches_topic), MirrorPartition(.caught_up_ms .diverged_at .is_adopted .is_done
        .lost_offsets), MirrorState, MirrorTopic(.mirror .overtaken .partitions .problem .since_ms .source_id .state
        partition), Mirrors(.by_name .topics get is_empty read_only topic topics_of), Problem(.cause .reason),
        Properties(.0), is_local_setting }
    jackdaw_broker_core::metadata::names, jackdaw_broker::metadata::names, jackdaw_broker::topics::names {
        CLUSTER_METADATA, CONSUMER_OFFSETS, InvalidName(BadCharacter BadCharacter.0 Dots Dots.0 Empty TooLong
        TooLong.0), MAX_NAME_LENGTH, SHARE_GROUP_STATE, TRANSACTION_STATE, check, collision_key, is_internal }
    jackdaw_broker_core::metadata::persistent_map, jackdaw_broker::metadata::persistent_map { Iter,
        PersistentMap(changes_since clear contains_key get get_key_value insert is_empty iter keys len new remove retain
        summary values), Summary(add remove) }
    jackdaw_broker_core::metadata::placement, jackdaw_broker::controller::placement,
        jackdaw_broker::metadata::placement, jackdaw_broker_core::controller::placement { Broker(.id .rack .state),
        PlacementError(AllFenced TooFewBrokers TooFewBrokers.brokers TooFewBrokers.wanted), State(Active Fenced
        Stopping), brokers, place }
    jackdaw_broker_core::metadata::read_only, jackdaw_broker::metadata::read_only { ReadOnly(.is_stopping),
        check_settings, check_writable }
    jackdaw_broker_core::metadata::record, jackdaw_broker::metadata::record, jackdaw_broker::topics::record {
        DecodeError(Malformed Malformed.0 TooNew TooNew.kind TooNew.version), ElectionDefaults(.min_insync_replicas
        .unclean with_min_isr), Endpoint(.host .name .port .security_protocol), PartitionState(.adding .elr .isr
        .last_known_elr .leader .leader_epoch .partition_epoch .recovering .removing .replicas), Record(AccessChanged
        AccessChanged.change BrokerConfigsChanged BrokerConfigsChanged.broker BrokerConfigsChanged.configs
        BrokerCordoned BrokerCordoned.broker BrokerCordoned.cordoned BrokerCordoned.epoch BrokerFenced
        BrokerFenced.broker BrokerFenced.defaults BrokerFenced.epoch BrokerInControlledShutdown
        BrokerInControlledShutdown.broker BrokerInControlledShutdown.defaults BrokerInControlledShutdown.epoch
        BrokerRegistered BrokerRegistered.broker BrokerRegistered.defaults BrokerRegistered.registration
        BrokerRegistered.unclean BrokerStarted BrokerStarted.broker BrokerUnfenced BrokerUnfenced.broker
        BrokerUnfenced.defaults BrokerUnfenced.epoch BrokerUnregistered BrokerUnregistered.broker ClientMetricsChanged
        ClientMetricsChanged.configs ClientMetricsChanged.name FeatureLevelChanged FeatureLevelChanged.level
        FeatureLevelChanged.name GroupConfigsChanged GroupConfigsChanged.configs GroupConfigsChanged.group
        LeaderEpochsRaised LeaderEpochsRaised.epochs LeaderEpochsRaised.id LogDirsChanged LogDirsChanged.broker
        LogDirsChanged.dirs MirrorChanged MirrorChanged.mirror MirrorChanged.name MirrorTopicChanged
        MirrorTopicChanged.id MirrorTopicChanged.topic PartitionChanged PartitionChanged.id PartitionChanged.partition
        PartitionChanged.state PartitionsAdded PartitionsAdded.assignments PartitionsAdded.id ProducerIdsAllocated
        ProducerIdsAllocated.broker ProducerIdsAllocated.next TieredHeadChanged TieredHeadChanged.head
        TieredHeadChanged.id TieredHeadChanged.partition TieredOwnerChanged TieredOwnerChanged.owner TopicConfigsChanged
        TopicConfigsChanged.configs TopicConfigsChanged.id TopicCreated TopicCreated.assignments TopicCreated.configs
        TopicCreated.id TopicCreated.name TopicRemoved TopicRemoved.id decode encode), Registration(.dirs .epoch
        .incarnation .listeners .message_max_bytes .min_insync_replicas .rack .reads .replica_fetch_max_bytes .settings
        .write_caching) }
    jackdaw_broker_core::metadata::record_versions, jackdaw_broker::metadata::reads,
        jackdaw_broker::metadata::record_versions, jackdaw_broker_core::metadata::reads { READS, Unread(.node), check,
        of }
    jackdaw_broker_core::metadata::snapshot, jackdaw_broker::metadata::snapshot, jackdaw_broker::topics::snapshot {
        SnapshotError(Malformed Malformed.0 TooNew TooNew.version Twice Twice.0), decode, encode }
    jackdaw_broker_core::metadata::tiered, jackdaw_broker::metadata::tiered { Head(.bytes .end .generation .last_epoch
        .log_start .manifest .uploaded_ms contains is_empty next_offset), Owner(.fenced .number .token), Tiered(.owner
        changed_since head heads heads_of is_empty topics), is_enabled }
    jackdaw_broker_core::mirroring { batches, fetch_size, progress }
    jackdaw_broker_core::mirroring::batches { Bounds(.end .high_watermark .is_empty .local_epoch .source_epoch),
        Checked(.batches .has_gap .rejected), Position(.last_epoch .offset after), Rejected(Corrupt Corrupt.offset
        Corrupt.reason EpochAhead EpochAhead.epoch OldFormat OldFormat.magic OldFormat.offset Overlaps
        Overlaps.base_offset), check }
    jackdaw_broker_core::mirroring::fetch_size { MAX_BYTES, MIN_BYTES, next }
    jackdaw_broker_core::mirroring::progress { Contact(responded), Copied(.bytes .end_offset .high_watermark .is_first
        .newest_ms .records), MirrorProgress(.bytes .end_offset .error .lag_ms .last_contact_ms .records
        .source_high_watermark), Tracker(caught_up_ms leave_session may_miss_tombstones progress record set_error) }
    jackdaw_broker_core::quota, jackdaw_broker::quota { Door(Closed Closed.0 Open Wait Wait.0), Kind(ALL Fetch Mutation
        Produce Request key), Quotas(changed changed_together connected connections_from fetched follow has_mutations
        is_on most_fetched new produced sweep used worked), Rates(.address .broker .listener), Rules(connections find
        new), Use(.client_id .kind .limit .rate .throttled_ms .user), Who(.client_id .user), Worked(add let_off take),
        book, meter, rules }
    jackdaw_broker_core::quota::meter, jackdaw_broker::quota::meter { Bucket(excess_ms take), Meter(is_idle), Rate(add
        add_within excess_ms measure), Windows(.count .size_ms new whole_seconds) }
    jackdaw_broker_core::quota::rules, jackdaw_broker::quota::rules { CLIENT_ID, CONNECTION_RATE, IP, Kind, Rules, USER,
        Who }
    jackdaw_broker_core::share { coordinator, partition, session, state }
    jackdaw_broker_core::share::coordinator { Command(Delete Initialize Initialize.start_offset Initialize.state_epoch
        Read Read.leader_epoch Summary Write Write.0), NO_STATE_EPOCH, Shard(attach end_offset execute
        forget_deleted_topics needed_from renew_snapshots replay resume written written_up_to), State(.batches
        .delivery_complete_count .leader_epoch .start_offset .state_epoch), StateConfig(.image .max_record_bytes
        .updates_per_snapshot), Step(.config .now_ms .records), records }
    jackdaw_broker_core::share::coordinator::records { Record(Snapshot Snapshot.0 Snapshot.1 Tombstone Tombstone.0
        Update Update.0 Update.1 decode encode), RecordError(Codec Codec.0 DeliveryState DeliveryState.0 Truncated),
        Snapshot, Update }
    jackdaw_broker_core::share::partition { AckBatch(.first .last .types validate), AckError(NeverDelivered
        NeverDelivered.0 NotAcquired NotAcquired.0 Order Order.0 Order.1 RenewDisabled TypeCount TypeCount.0 TypeCount.1
        TypeCount.2 UndeclaredRenew UnknownType UnknownType.0), Acquired(.delivery_count .first .last),
        Cause(DeliveryLimit Rejected), Demand(.batch_size .is_exact .max_records), Limits(.delivery_count
        .has_dead_letters .lock_duration_ms .record_locks), LogBatch(.first .is_aborted .last), Owner(.0),
        Plan(.acquired .is_full .records is_empty), SharePartition(acknowledge acquire begin_write dead_letters_written
        end_write expire_locks is_idle needs_write new next_expiry_ms next_offset plan release set_log_start_offset
        start_offset stored_start_offset undeliverable), Undeliverable(.cause .delivery_count .first .last),
        Update(.batches .delivery_complete_count .start_offset) }
    jackdaw_broker_core::share::session { FINAL_EPOCH, INITIAL_EPOCH, MAX_PARTITIONS, SessionError(InvalidEpoch
        InvalidEpoch.expected InvalidEpoch.received NotFound TooManyPartitions TooManySessions TooManySessions.0),
        SessionKey(.group .member), Sessions(close connection_closed open resize resume) }
    jackdaw_broker_core::share::state { DeliveryState(Acknowledged Acquired Archived Archiving Available from_id),
        ShareKey(.group .partition .topic_id), StateBatch(.delivery_count .first_offset .last_offset .state),
        StateError(FencedLeaderEpoch FencedStateEpoch Invalid Invalid.0 LoadInProgress NotAvailable NotAvailable.0
        NotCoordinator OverBudget OverBudget.0 Uninitialized UnknownPartition), StateWrite(.batches
        .delivery_complete_count .leader_epoch .start_offset .state_epoch), StoredState(.batches .start_offset
        .state_epoch), UNINITIALIZED_OFFSET }
    jackdaw_broker_core::txn, jackdaw_broker::txn { Described(.partitions .producer_epoch .producer_id .started_ms
        .state .timeout_ms), Effects(.endings .records .timers), EndTxn(.commit .fresh_id .producer_epoch .producer_id
        .version), Ending(.commit .id .number .partitions .producer_epoch .producer_id .version), InitProducer(.current
        .fresh_id .timeout_ms), Listed(.id .producer_id .started_ms .state), Partitions, Record(.id .value decode id key
        value), Shard(add_partitions add_partitions_to_txn apply attach depends_on describe end evict_idle expire init
        is_ending list markers_written partition_ended resume timer_fired verify verify_partitions written
        written_up_to), State(ALL CompleteAbort CompleteCommit Empty Ongoing PrepareAbort PrepareCommit name),
        Step(.config .effects .now_ms), TimerChange(.after_ms .key), TransactionalId, TxnConfig(.eviction_idle_ms
        .id_expiration_ms .max_record_bytes .max_timeout_ms .version), TxnError(ConcurrentTransactions
        InvalidProducerIdMapping InvalidRequest InvalidRequest.0 InvalidTransactionTimeout InvalidTransactionTimeout.got
        InvalidTransactionTimeout.max InvalidTxnState LoadInProgress NeedsProducerId NotAvailable NotAvailable.0
        NotCoordinator OverBudget OverBudget.0 ProducerFenced RecordTooLarge RecordTooLarge.limit RecordTooLarge.size
        TooManyIds TransactionAbortable), TxnVersion(V0 V1 V2 bumps_epoch from_level level), effects, limits, records,
        shard }
    jackdaw_broker_core::txn::effects, jackdaw_broker::txn::effects { Effects, Ending, TimerChange }
    jackdaw_broker_core::txn::limits, jackdaw_broker::txn::limits { MAX_IDS_PER_SHARD, MAX_ID_BYTES_PER_SHARD,
        MAX_NAME }
    jackdaw_broker_core::txn::records, jackdaw_broker::txn::records { NO_PRODUCER_ID, NO_TIME, Record,
        RecordError(UnknownState UnknownState.0 UnknownVersion UnknownVersion.0 Wire Wire.0), State,
        TransactionValue(.client_version .is_flexible .next_producer_id .partitions .previous_producer_id
        .producer_epoch .producer_id .started_ms .state .timeout_ms .updated_ms) }
    jackdaw_broker_core::txn::shard, jackdaw_broker::txn::shard { Described, Listed, Shard }

    jackdaw_checker { Anomaly(.key .shown_by .what), Cause(Empty Io Io.0 Json Json.0 LineTooLong Missing Missing.0
        NegativeOffset NegativeOffset.0 NoGroup NoGroup.0 NotOpen NotOpen.process OtherFunction OtherFunction.begun
        OtherFunction.ended OtherFunction.line OtherFunction.process SentTwice SentTwice.first SentTwice.key
        SentTwice.value StillOpen StillOpen.begun StillOpen.process TimeGoesBack TimeGoesBack.last TimeGoesBack.time
        TooMany), Finding(.count .kind .shown .weight), History, HistoryError(.cause .column .line), Kind(AbortedRead
        CommitRegressed CommitUnknown ConsumedTwice DeliveryCountRegressed DoubleOwner Duplicate G0 G0Process G0Realtime
        G1c G1cProcess G1cRealtime G1cWrites GroupDuplicate GroupSkip InconsistentOffsets InternalNonmonotonicPoll
        InternalNonmonotonicSend InternalPollSkip InternalSendSkip LostWrite LsoStall MemberEpochRegressed
        NonmonotonicPoll NonmonotonicSend PhantomRead PollSkip PrecommittedRead RealtimeLag RealtimeSend ShareLost
        ShareRedelivered ShareStaleDelivery SubscribedNonmonotonicPoll SubscribedPollSkip Unseen UnseenYet
        WatermarkRegressed), LINE_BYTES_MAX, Limits(.lso_wait_max .realtime_lag_max .request_max .shown_max),
        Missing(.kinds .what), Report(.findings .not_exercised .summary .valid count is_exercised),
        Summary(.acknowledged_sends .duration_ms .failed .faults .groups .has_final_phase .keys .lines
        .longest_lso_wait_ms .ok .operations .polled .processes .unknown .worst_realtime_lag_ms), Weight(Allowed Error),
        check, entry, read }
    jackdaw_checker::entry { Ends(.epoch .high .lso .start), Entry(.error .function .group .keys .kind .mark .node .note
        .ops .process .rebalanced .seek_to_beginning .time), EntryType(Fail Info Invoke Ok), Function(Assign Crash
        Observe Poll Send Subscribe Txn), Mark(Fault Final Whole), Member(.epoch .id .joined .keys), Micro(Acknowledge
        Acknowledge.is_accept Acknowledge.key Acknowledge.offsets Acquire Acquire.key Acquire.records Acquire.since
        Commit Commit.0 Committed Committed.0 Ends Ends.0 Finished Finished.delivery_limit Finished.key Finished.offset
        Member Member.0 Poll Poll.0 Send Send.key Send.offset Send.value) }

    jackdaw_oauth { discard, fetch, token }

    jackdaw_protocol { codec, crc, extensions, fetch, frame, guard, log_facts, login, messages, mirror_state, misuse,
        pattern, produce, records, splice, structs, wire }
    jackdaw_protocol::codec { CodecError(.field .problem), Described(FIELDS FLEXIBLE SHAPE), Format(.is_flexible
        .version), Nullable(read_nullable write_nullable), Problem(BadLength NotInVersion NotInVersion.0 NotUtf8 Null
        TooLong Truncated UnknownVersion UnknownVersion.0), Sink(append), Spec(check_tags has_tag ignorable is_tagged_in
        is_untagged_in must_be_default_in new not_in nullable_since read read_tagged shape since tag until write),
        StrBytes, TagWriter(begin finish write), Value(HOLDS IS_NULLABLE initial read write), decode, encode,
        encoded_size, read_tag, read_varint, support }
    jackdaw_protocol::codec::support { BTreeMap, ByteBuf, ByteBufMut, Bytes, Decodable, Encodable, Field, Holds,
        Message, Result, VersionRange, paste }
    jackdaw_protocol::crc { Crc32c(finish update), crc32c, crc32c_of_parts }
    jackdaw_protocol::extensions { CONTROLLER_TAG, CORDONED_TAG, END_TAG, FULL_TAG, LOG_FACTS_TAG, MIN_ISR_TAG,
        MISSED_TAG, MONITORING_KEYS, OFFLINE_TAG, OWN_SOFTWARE_NAME, QUORUM_KEY, QUORUM_MESSAGE, QUORUM_WHO,
        RECORD_TIMES_TAG, REGISTRATION_TAG, REMOVAL_OFFSET_TAG, REPLICATED_OFFSET_TAG, START_OVER_TAG, SURE_TAG,
        TRANSACTION_VERSION_TAG, VERSION_TAG, read_brokers, read_longs, read_partitions, write_brokers, write_longs,
        write_partitions }
    jackdaw_protocol::fetch { BATCHES_SINCE, FLEXIBLE_SINCE, LEADER_HINTS_SINCE, MAX_BYTES_SINCE, PartitionBody(.aborted
        .current_leader .diverging_epoch .extensions .preferred_replica .records), PartitionHead(.error_code
        .high_watermark .index .last_stable_offset .log_start_offset), PartitionRequest(.current_leader_epoch
        .fetch_offset .index .last_fetched_epoch .log_start_offset .max_bytes), RACK_SINCE, Request(.forgotten
        .forgotten_topics .isolation_level .max_bytes .max_wait_ms .min_bytes .partitions .rack .replica_epoch
        .replica_id .session_epoch .session_id .topics from_codec read), ResponseHead(.error_code .session_id
        .throttle_time_ms), ResponseWriter(empty_partition finish new partition topic), TOPIC_ID_SINCE,
        with_current_fields }
    jackdaw_protocol::frame { Frame(.api_key .api_version .body .client_id .correlation_id .size),
        FrameError(BadClientId BadClientId.0 BadTags Http Negative Negative.0 TlsHello TooLarge TooLarge.limit
        TooLarge.size Truncated Truncated.0), Next(Frame Frame.0 NeedMore NeedMore.at_least), Splitter(new next),
        parse_header }
    jackdaw_protocol::guard { Fault(BadMarker BadMarker.0 BadTag BadTag.0 BadVarint LongString LongString.claimed
        NegativeLength NegativeLength.0 NotUtf8 Null OverLimit OverLimit.limit OverLimit.what TagSize TagSize.claimed
        TagSize.taken TooManyElements TooManyElements.claimed TooManyElements.remaining TrailingBytes
        TrailingBytes.remaining Truncated Truncated.claimed Truncated.remaining UnknownApi UnknownVersion),
        GuardError(.api_key .fault .kind .position .version api path), Kind(ConsumerAssignment ConsumerSubscription
        Request Response), MAX_ELEMENTS, MAX_UNKNOWN_TAGS, api, apis, check_consumer_assignment,
        check_consumer_subscription, check_request, check_response, consumer_assignment, consumer_subscription,
        readable_request, shape }
    jackdaw_protocol::guard::shape { Api(.key .name .request .response request_header_version response_header_version),
        Field(.holds .name .null_since .since .tag .until is_in is_nullable), Holds(Array Array.fields Array.least Bytes
        Object Object.0 Scalar Scalar.0 Scalars Scalars.0 String Strings), Message(.fields .flexible .newest .oldest
        has), Scalar(Bool Float64 Int16 Int32 Int64 Int8 Uint16 Uuid width) }
    jackdaw_protocol::log_facts { LogFacts(.cleanable_ratio_e9 .compacts .damaged_from_offset .distinct_keys
        .first_dirty_offset .keyed_records .log_end_offset .log_start_offset .seen_bytes .seen_records .segments
        cleanable_ratio decode encode with_cleanable_ratio), TAG }
    jackdaw_protocol::login { Ask(.body .key .version frame), Login(begin take), LoginError(Answer Answer.0 Handshake
        Handshake.0 Mechanism Mechanism.asked Mechanism.served Refused Refused.code Refused.message), Step(Ask Ask.0
        Done Done.0), answer }
    jackdaw_protocol::messages { *, AddRaftVoterRequest(.ack_when_committed .cluster_id .listeners .timeout_ms
        .voter_directory_id .voter_id), AddRaftVoterResponse(.error_code .error_message .throttle_time_ms),
        AdvanceTieredHeadsRequest(.broker_epoch .broker_id .partitions), AdvanceTieredHeadsResponse(.error_code
        .metadata_version .partitions .throttle_time_ms), AlterMirrorRequest(.action .bootstrap_servers
        .checked_partitions .failback .group_patterns .is_checked .name .properties .throttle_bytes_per_second
        .topic_patterns .topics .validate_only), AlterMirrorResponse(.error_code .error_message .source_cluster_id
        .throttle_time_ms .topics), AlterReplicaLogDirsRequest(.dirs), AlterReplicaLogDirsResponse(.results
        .throttle_time_ms), ApiVersionsRequest(.client_software_name .client_software_version .cluster_id .node_id),
        ApiVersionsResponse(.api_keys .error_code .finalized_features .finalized_features_epoch .supported_features
        .throttle_time_ms .zk_migration_ready), ByteBuf, ByteBufMut, CreateAclsRequest(.creations),
        CreateAclsResponse(.results .throttle_time_ms), CreateDelegationTokenRequest(.max_lifetime_ms
        .owner_principal_name .owner_principal_type .renewers), CreateDelegationTokenResponse(.error_code
        .expiry_timestamp_ms .hmac .issue_timestamp_ms .max_timestamp_ms .principal_name .principal_type
        .throttle_time_ms .token_id .token_requester_principal_name .token_requester_principal_type),
        CreateTopicsRequest(.timeout_ms .topics .validate_only), CreateTopicsResponse(.throttle_time_ms .topics),
        Decodable, DeleteAclsRequest(.filters), DeleteAclsResponse(.filter_results .throttle_time_ms),
        DeleteGroupsRequest(.groups_names), DeleteGroupsResponse(.results .throttle_time_ms),
        DeleteTopicsRequest(.timeout_ms .topic_names .topics), DeleteTopicsResponse(.responses .throttle_time_ms),
        DescribeAclsRequest(.host_filter .operation .pattern_type_filter .permission_type .principal_filter
        .resource_name_filter .resource_type_filter), DescribeAclsResponse(.error_code .error_message .resources
        .throttle_time_ms), DescribeClientsRequest(.max_connections), DescribeClientsResponse(.connections .error_code
        .error_message .findings .node_id .omitted_connections .throttle_time_ms),
        DescribeConfigsRequest(.include_documentation .include_synonyms .resources), DescribeConfigsResponse(.results
        .throttle_time_ms), DescribeDelegationTokenRequest(.owners), DescribeDelegationTokenResponse(.error_code
        .throttle_time_ms .tokens), DescribeLogDirsRequest(.topics), DescribeLogDirsResponse(.error_code .results
        .throttle_time_ms), DescribeMirrorsRequest(.copy_offsets_of .names), DescribeMirrorsResponse(.error_code
        .error_message .metadata_version .mirrors .node_id .throttle_time_ms), DescribeNodeRequest(.max_topics),
        DescribeNodeResponse(.apis .bytes_in .bytes_out .certificates .connections .cpu_count .cpu_time_ms .error_code
        .error_message .is_broker .is_controller .latency_bounds_us .max_connections .max_descriptors .messages_in
        .node_id .omitted_topics .open_descriptors .resident_memory_bytes .throttle_time_ms .topics .total_memory_bytes
        .uptime_ms .version), DescribeShareGroupOffsetsRequest(.groups), DescribeShareGroupOffsetsResponse(.groups
        .throttle_time_ms), DescribeTieringRequest(.topics), DescribeTieringResponse(.checkpoint_age_ms
        .checkpoint_error .error_code .is_enabled .is_fenced .store_error .throttle_time_ms .topics), Encodable,
        ExpireDelegationTokenRequest(.expiry_time_period_ms .hmac), ExpireDelegationTokenResponse(.error_code
        .expiry_timestamp_ms .throttle_time_ms), HeaderVersion, ListOffsetsRequest(.isolation_level .replica_id
        .timeout_ms .topics), ListOffsetsResponse(.throttle_time_ms .topics), Message,
        OffsetCommitRequest(.generation_id_or_member_epoch .group_id .group_instance_id .member_id .retention_time_ms
        .topics), OffsetCommitResponse(.throttle_time_ms .topics), OffsetFetchRequest(.group_id .groups .require_stable
        .topics), OffsetFetchResponse(.error_code .groups .throttle_time_ms .topics),
        OffsetForLeaderEpochRequest(.replica_id .topics), OffsetForLeaderEpochResponse(.throttle_time_ms .topics),
        ReadShareGroupStateSummaryRequest(.group_id .topics), ReadShareGroupStateSummaryResponse(.results),
        RenewDelegationTokenRequest(.hmac .renew_period_ms), RenewDelegationTokenResponse(.error_code
        .expiry_timestamp_ms .throttle_time_ms), ReportMirrorPartitionsRequest(.broker_epoch .broker_id .partitions),
        ReportMirrorPartitionsResponse(.error_code .throttle_time_ms), Request, ResponseError,
        ShareAcknowledgeRequest(.group_id .is_renew_ack .member_id .share_session_epoch .topics),
        ShareAcknowledgeResponse(.acquisition_lock_timeout_ms .error_code .error_message .node_endpoints .responses
        .throttle_time_ms), ShareFetchRequest(.batch_size .forgotten_topics_data .group_id .is_renew_ack .max_bytes
        .max_records .max_wait_ms .member_id .min_bytes .share_acquire_mode .share_session_epoch .topics),
        ShareFetchResponse(.acquisition_lock_timeout_ms .error_code .error_message .node_endpoints .responses
        .throttle_time_ms), StrBytes, StreamsGroupDescribeRequest(.group_ids .include_authorized_operations
        .include_topology_description), StreamsGroupDescribeResponse(.groups .throttle_time_ms),
        StreamsGroupHeartbeatRequest(.active_tasks .client_tags .endpoint_information_epoch .group_id .instance_id
        .member_epoch .member_id .process_id .rack_id .rebalance_timeout_ms .shutdown_application .standby_tasks
        .task_end_offsets .task_offsets .topology .user_endpoint .warmup_tasks),
        StreamsGroupHeartbeatResponse(.acceptable_recovery_lag .acceptable_recovery_lag_legacy .active_tasks
        .endpoint_information_epoch .error_code .error_message .heartbeat_interval_ms .member_epoch .member_id
        .partitions_by_user_endpoint .standby_tasks .status .task_offset_interval_ms .throttle_time_ms
        .topology_description_required .warmup_tasks), StreamsGroupTopologyDescriptionUpdateRequest(.group_id .member_id
        .topology_description .topology_epoch), StreamsGroupTopologyDescriptionUpdateResponse(.error_code .error_message
        .throttle_time_ms), TxnOffsetCommitRequest(.generation_id .group_id .group_instance_id .member_id
        .producer_epoch .producer_id .topics .transactional_id), TxnOffsetCommitResponse(.throttle_time_ms .topics),
        UnregisterControllerRequest(.controller_id), UnregisterControllerResponse(.error_code .error_message
        .throttle_time_ms), VersionRange, WriteShareGroupStateRequest(.group_id .topics),
        WriteShareGroupStateResponse(.results), WriteTxnMarkersRequest(.markers), WriteTxnMarkersResponse(.markers),
        add_raft_voter_request, add_raft_voter_response, advance_tiered_heads_request, advance_tiered_heads_response,
        alter_mirror_request, alter_mirror_response, alter_replica_log_dirs_request, alter_replica_log_dirs_response,
        api_versions_request, api_versions_response, create_acls_request, create_acls_response,
        create_delegation_token_request, create_delegation_token_response, create_topics_request,
        create_topics_response, delete_acls_request, delete_acls_response, delete_groups_request,
        delete_groups_response, delete_topics_request, delete_topics_response, describe_acls_request,
        describe_acls_response, describe_clients_request, describe_clients_response, describe_configs_request,
        describe_configs_response, describe_delegation_token_request, describe_delegation_token_response,
        describe_log_dirs_request, describe_log_dirs_response, describe_mirrors_request, describe_mirrors_response,
        describe_node_request, describe_node_response, describe_share_group_offsets_request,
        describe_share_group_offsets_response, describe_tiering_request, describe_tiering_response, error_codes,
        expire_delegation_token_request, expire_delegation_token_response, is_flexible, list_offsets_request,
        list_offsets_response, offset_commit_request, offset_commit_response, offset_fetch_request,
        offset_fetch_response, offset_for_leader_epoch_request, offset_for_leader_epoch_response,
        read_share_group_state_summary_request, read_share_group_state_summary_response, renew_delegation_token_request,
        renew_delegation_token_response, report_mirror_partitions_request, report_mirror_partitions_response,
        request_versions, response_header_version, share_acknowledge_request, share_acknowledge_response,
        share_fetch_request, share_fetch_response, streams_group_describe_request, streams_group_describe_response,
        streams_group_heartbeat_request, streams_group_heartbeat_response,
        streams_group_topology_description_update_request, streams_group_topology_description_update_response,
        txn_offset_commit_request, txn_offset_commit_response, unregister_controller_request,
        unregister_controller_response, write_share_group_state_request, write_share_group_state_response,
        write_txn_markers_request, write_txn_markers_response }
    jackdaw_protocol::messages::add_raft_voter_request { AddRaftVoterRequest, Listener(.host .name .port) }
    jackdaw_protocol::messages::add_raft_voter_response { AddRaftVoterResponse }
    jackdaw_protocol::messages::advance_tiered_heads_request { AdvanceTieredHeadsRequest, TieredHeadAdvance(.end_offset
        .generation .index .last_epoch .leader_epoch .manifest .size_bytes .start_offset .topic_id .uploaded_ms) }
    jackdaw_protocol::messages::advance_tiered_heads_response { AdvanceTieredHeadsResponse,
        TieredHeadResult(.error_code) }
    jackdaw_protocol::messages::alter_mirror_request { AlterMirrorRequest, MirrorProperty(.name .value) }
    jackdaw_protocol::messages::alter_mirror_response { AlterMirrorResponse, AlteredMirrorTopic(.error_code
        .error_message .name .partitions .previous_state .state) }
    jackdaw_protocol::messages::alter_replica_log_dirs_request { AlterReplicaLogDir(.path .topics),
        AlterReplicaLogDirTopic(.name .partitions), AlterReplicaLogDirsRequest }
    jackdaw_protocol::messages::alter_replica_log_dirs_response { AlterReplicaLogDirPartitionResult(.error_code
        .partition_index), AlterReplicaLogDirTopicResult(.partitions .topic_name), AlterReplicaLogDirsResponse }
    jackdaw_protocol::messages::api_versions_request { ApiVersionsRequest }
    jackdaw_protocol::messages::api_versions_response { ApiVersion(.api_key .max_version .min_version),
        ApiVersionsResponse, FinalizedFeatureKey(.max_version_level .min_version_level .name),
        SupportedFeatureKey(.max_version .min_version .name) }
    jackdaw_protocol::messages::create_acls_request { AclCreation(.host .operation .permission_type .principal
        .resource_name .resource_pattern_type .resource_type), CreateAclsRequest }
    jackdaw_protocol::messages::create_acls_response { AclCreationResult(.error_code .error_message),
        CreateAclsResponse }
    jackdaw_protocol::messages::create_delegation_token_request { CreatableRenewers(.principal_name .principal_type),
        CreateDelegationTokenRequest }
    jackdaw_protocol::messages::create_delegation_token_response { CreateDelegationTokenResponse }
    jackdaw_protocol::messages::create_topics_request { CreatableReplicaAssignment(.broker_ids .partition_index),
        CreatableTopic(.assignments .configs .name .num_partitions .replication_factor), CreatableTopicConfig(.name
        .value), CreateTopicsRequest }
    jackdaw_protocol::messages::create_topics_response { CreatableTopicConfigs(.config_source .is_sensitive .name
        .read_only .value), CreatableTopicResult(.configs .error_code .error_message .name .num_partitions
        .replication_factor .topic_config_error_code .topic_id), CreateTopicsResponse }
    jackdaw_protocol::messages::delete_acls_request { DeleteAclsFilter(.host_filter .operation .pattern_type_filter
        .permission_type .principal_filter .resource_name_filter .resource_type_filter), DeleteAclsRequest }
    jackdaw_protocol::messages::delete_acls_response { DeleteAclsFilterResult(.error_code .error_message
        .matching_acls), DeleteAclsMatchingAcl(.error_code .error_message .host .operation .pattern_type
        .permission_type .principal .resource_name .resource_type), DeleteAclsResponse }
    jackdaw_protocol::messages::delete_groups_request { DeleteGroupsRequest }
    jackdaw_protocol::messages::delete_groups_response { DeletableGroupResult(.error_code .error_message .group_id),
        DeleteGroupsResponse }
    jackdaw_protocol::messages::delete_topics_request { DeleteTopicState(.name .topic_id), DeleteTopicsRequest }
    jackdaw_protocol::messages::delete_topics_response { DeletableTopicResult(.error_code .error_message .name
        .topic_id), DeleteTopicsResponse }
    jackdaw_protocol::messages::describe_acls_request { DescribeAclsRequest }
    jackdaw_protocol::messages::describe_acls_response { AclDescription(.host .operation .permission_type .principal),
        DescribeAclsResource(.acls .pattern_type .resource_name .resource_type), DescribeAclsResponse }
    jackdaw_protocol::messages::describe_clients_request { DescribeClientsRequest }
    jackdaw_protocol::messages::describe_clients_response { ClientConnection(.age_ms .bytes_in .bytes_in_per_second
        .bytes_out .bytes_out_per_second .client_id .connection_id .host .is_node .listener .port .principal .requests
        .requests_per_second .software_name .software_version), DescribeClientsResponse, Measure(.name .value),
        MisuseFinding(.client_id .evidence .first_seen_ms .group .host .kind .last_seen_ms .measures .principal
        .topic) }
    jackdaw_protocol::messages::describe_configs_request { DescribeConfigsRequest,
        DescribeConfigsResource(.configuration_keys .resource_name .resource_type) }
    jackdaw_protocol::messages::describe_configs_response { DescribeConfigsResourceResult(.config_source .config_type
        .documentation .is_default .is_sensitive .name .read_only .synonyms .value), DescribeConfigsResponse,
        DescribeConfigsResult(.configs .error_code .error_message .resource_name .resource_type),
        DescribeConfigsSynonym(.name .source .value) }
    jackdaw_protocol::messages::describe_delegation_token_request { DescribeDelegationTokenOwner(.principal_name
        .principal_type), DescribeDelegationTokenRequest }
    jackdaw_protocol::messages::describe_delegation_token_response { DescribeDelegationTokenResponse,
        DescribedDelegationToken(.expiry_timestamp .hmac .issue_timestamp .max_timestamp .principal_name .principal_type
        .renewers .token_id .token_requester_principal_name .token_requester_principal_type),
        DescribedDelegationTokenRenewer(.principal_name .principal_type) }
    jackdaw_protocol::messages::describe_log_dirs_request { DescribableLogDirTopic(.partitions .topic),
        DescribeLogDirsRequest }
    jackdaw_protocol::messages::describe_log_dirs_response { DescribeLogDirsPartition(.is_future_key .offset_lag
        .partition_index .partition_size), DescribeLogDirsResponse, DescribeLogDirsResult(.error_code .is_cordoned
        .log_dir .topics .total_bytes .usable_bytes), DescribeLogDirsTopic(.name .partitions) }
    jackdaw_protocol::messages::describe_mirrors_request { DescribeMirrorsRequest }
    jackdaw_protocol::messages::describe_mirrors_response { DescribeMirrorsResponse, DescribedMirror(.bootstrap_servers
        .failback .group_patterns .name .offsets_age_ms .offsets_error .poll_error .sasl_mechanism .security_protocol
        .skipped_groups .skipped_topics .source_cluster_id .state .throttle_bytes_per_second .topic_patterns .topics),
        DescribedMirrorPartition(.diverged_at .end_offset .error .index .lag_ms .last_contact_ms .lost_offsets
        .source_high_watermark), DescribedMirrorTopic(.cause .name .partition_count .partitions .reason .source_topic_id
        .state), SkippedResource(.name .reason) }
    jackdaw_protocol::messages::describe_node_request { DescribeNodeRequest }
    jackdaw_protocol::messages::describe_node_response { ApiStatistics(.api_key .errors .latency_buckets .latency_sum_us
        .name .requests), DescribeNodeResponse, ErrorCount(.count .error_code), ListenerCertificate(.expires_ms
        .listener .subject), TopicTraffic(.bytes_in .bytes_out .messages_in .name) }
    jackdaw_protocol::messages::describe_share_group_offsets_request { DescribeShareGroupOffsetsRequest,
        DescribeShareGroupOffsetsRequestGroup(.group_id .topics), DescribeShareGroupOffsetsRequestTopic(.partitions
        .topic_name) }
    jackdaw_protocol::messages::describe_share_group_offsets_response { DescribeShareGroupOffsetsResponse,
        DescribeShareGroupOffsetsResponseGroup(.error_code .error_message .group_id .topics),
        DescribeShareGroupOffsetsResponsePartition(.error_code .error_message .lag .leader_epoch .partition_index
        .start_offset), DescribeShareGroupOffsetsResponseTopic(.partitions .topic_id .topic_name) }
    jackdaw_protocol::messages::describe_tiering_request { DescribeTieringRequest }
    jackdaw_protocol::messages::describe_tiering_response { DescribeTieringResponse, DescribedTieredPartition(.error
        .index .lag_ms .local_bytes .local_start_offset .pending_bytes .remote_bytes .tiered_end_offset),
        DescribedTieredTopic(.is_copy_disabled .name .partitions) }
    jackdaw_protocol::messages::error_codes { CONTROLLER_ID_NOT_REGISTERED, GROUP_DELETION_FAILED,
        STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED, name }
    jackdaw_protocol::messages::expire_delegation_token_request { ExpireDelegationTokenRequest }
    jackdaw_protocol::messages::expire_delegation_token_response { ExpireDelegationTokenResponse }
    jackdaw_protocol::messages::list_offsets_request { ListOffsetsPartition(.current_leader_epoch .max_num_offsets
        .partition_index .timestamp), ListOffsetsRequest, ListOffsetsTopic(.name .partitions) }
    jackdaw_protocol::messages::list_offsets_response { ListOffsetsPartitionResponse(.error_code .leader_epoch .offset
        .old_style_offsets .partition_index .timestamp), ListOffsetsResponse, ListOffsetsTopicResponse(.name
        .partitions) }
    jackdaw_protocol::messages::offset_commit_request { OffsetCommitRequest,
        OffsetCommitRequestPartition(.commit_timestamp .committed_leader_epoch .committed_metadata .committed_offset
        .partition_index), OffsetCommitRequestTopic(.name .partitions .topic_id) }
    jackdaw_protocol::messages::offset_commit_response { OffsetCommitResponse, OffsetCommitResponsePartition(.error_code
        .partition_index), OffsetCommitResponseTopic(.name .partitions .topic_id) }
    jackdaw_protocol::messages::offset_fetch_request { OffsetFetchRequest, OffsetFetchRequestGroup(.group_id
        .member_epoch .member_id .topics), OffsetFetchRequestTopic(.name .partition_indexes),
        OffsetFetchRequestTopics(.name .partition_indexes .topic_id) }
    jackdaw_protocol::messages::offset_fetch_response { OffsetFetchResponse, OffsetFetchResponseGroup(.error_code
        .group_id .topics), OffsetFetchResponsePartition(.committed_leader_epoch .committed_offset .error_code .metadata
        .partition_index), OffsetFetchResponsePartitions(.committed_leader_epoch .committed_offset .error_code .metadata
        .partition_index), OffsetFetchResponseTopic(.name .partitions), OffsetFetchResponseTopics(.name .partitions
        .topic_id) }
    jackdaw_protocol::messages::offset_for_leader_epoch_request { OffsetForLeaderEpochRequest,
        OffsetForLeaderPartition(.current_leader_epoch .leader_epoch .partition), OffsetForLeaderTopic(.partitions
        .topic) }
    jackdaw_protocol::messages::offset_for_leader_epoch_response { EpochEndOffset(.end_offset .error_code .leader_epoch
        .partition), OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult(.partitions .topic) }
    jackdaw_protocol::messages::read_share_group_state_summary_request { PartitionData(.leader_epoch .partition),
        ReadShareGroupStateSummaryRequest, ReadStateSummaryData(.partitions .topic_id) }
    jackdaw_protocol::messages::read_share_group_state_summary_response { PartitionResult(.delivery_complete_count
        .error_code .error_message .leader_epoch .partition .start_offset .state_epoch),
        ReadShareGroupStateSummaryResponse, ReadStateSummaryResult(.partitions .topic_id) }
    jackdaw_protocol::messages::renew_delegation_token_request { RenewDelegationTokenRequest }
    jackdaw_protocol::messages::renew_delegation_token_response { RenewDelegationTokenResponse }
    jackdaw_protocol::messages::report_mirror_partitions_request { MirrorPartitionReport(.event .index .leader_epoch
        .topic_id), ReportMirrorPartitionsRequest }
    jackdaw_protocol::messages::report_mirror_partitions_response { ReportMirrorPartitionsResponse }
    jackdaw_protocol::messages::share_acknowledge_request { AcknowledgePartition(.acknowledgement_batches
        .partition_index), AcknowledgeTopic(.partitions .topic_id), AcknowledgementBatch(.acknowledge_types
        .first_offset .last_offset), ShareAcknowledgeRequest }
    jackdaw_protocol::messages::share_acknowledge_response { LeaderIdAndEpoch(.leader_epoch .leader_id),
        NodeEndpoint(.host .node_id .port .rack), PartitionData(.current_leader .error_code .error_message
        .partition_index), ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse(.partitions .topic_id) }
    jackdaw_protocol::messages::share_fetch_request { AcknowledgementBatch(.acknowledge_types .first_offset
        .last_offset), FetchPartition(.acknowledgement_batches .partition_index), FetchTopic(.partitions .topic_id),
        ForgottenTopic(.partitions .topic_id), ShareFetchRequest }
    jackdaw_protocol::messages::share_fetch_response { AcquiredRecords(.delivery_count .first_offset .last_offset),
        LeaderIdAndEpoch(.leader_epoch .leader_id), NodeEndpoint(.host .node_id .port .rack),
        PartitionData(.acknowledge_error_code .acknowledge_error_message .acquired_records .current_leader .error_code
        .error_message .partition_index .records), ShareFetchResponse, ShareFetchableTopicResponse(.partitions
        .topic_id) }
    jackdaw_protocol::messages::streams_group_describe_request { StreamsGroupDescribeRequest }
    jackdaw_protocol::messages::streams_group_describe_response { Assignment(.active_tasks .standby_tasks
        .warmup_tasks), DescribedGroup(.assignment_epoch .assignor_name .authorized_operations .error_code
        .error_message .group_epoch .group_id .group_state .members .topology .topology_description
        .topology_description_status), Endpoint(.host .port), KeyValue(.key .value), Member(.assignment .client_host
        .client_id .client_tags .instance_id .is_classic .member_epoch .member_id .process_id .rack_id
        .target_assignment .task_end_offsets .task_offsets .topology_epoch .user_endpoint),
        StreamsGroupDescribeResponse, Subtopology(.repartition_sink_topics .repartition_source_topics .source_topics
        .state_changelog_topics .subtopology_id), TaskIds(.partitions .subtopology_id), TaskOffset(.offset .partition
        .subtopology_id), TopicInfo(.name .partitions .replication_factor .topic_configs), Topology(.epoch
        .subtopologies), TopologyDescription(.global_stores .subtopologies), TopologyDescriptionGlobalStore(.processor
        .source), TopologyDescriptionNode(.name .node_type .sink_topic .source_topics .stores .successors),
        TopologyDescriptionSubtopology(.nodes .subtopology_id) }
    jackdaw_protocol::messages::streams_group_heartbeat_request { CopartitionGroup(.repartition_source_topics
        .source_topic_regex .source_topics), Endpoint(.host .port), KeyValue(.key .value), StreamsGroupHeartbeatRequest,
        Subtopology(.copartition_groups .repartition_sink_topics .repartition_source_topics .source_topic_regex
        .source_topics .state_changelog_topics .subtopology_id), TaskIds(.partitions .subtopology_id),
        TaskOffset(.offset .partition .subtopology_id), TopicInfo(.name .partitions .replication_factor .topic_configs),
        Topology(.epoch .subtopologies) }
    jackdaw_protocol::messages::streams_group_heartbeat_response { Endpoint(.host .port),
        EndpointToPartitions(.active_partitions .standby_partitions .user_endpoint), Status(.status_code
        .status_detail), StreamsGroupHeartbeatResponse, TaskIds(.partitions .subtopology_id), TopicPartition(.partitions
        .topic) }
    jackdaw_protocol::messages::streams_group_topology_description_update_request {
        StreamsGroupTopologyDescriptionUpdateRequest, TopologyDescription(.global_stores .subtopologies),
        TopologyDescriptionGlobalStore(.processor .source), TopologyDescriptionNode(.name .node_type .sink_topic
        .source_topics .stores .successors), TopologyDescriptionSubtopology(.nodes .subtopology_id) }
    jackdaw_protocol::messages::streams_group_topology_description_update_response {
        StreamsGroupTopologyDescriptionUpdateResponse }
    jackdaw_protocol::messages::txn_offset_commit_request { TxnOffsetCommitRequest,
        TxnOffsetCommitRequestPartition(.committed_leader_epoch .committed_metadata .committed_offset .partition_index),
        TxnOffsetCommitRequestTopic(.name .partitions .topic_id) }
    jackdaw_protocol::messages::txn_offset_commit_response { TxnOffsetCommitResponse,
        TxnOffsetCommitResponsePartition(.error_code .partition_index), TxnOffsetCommitResponseTopic(.name .partitions
        .topic_id) }
    jackdaw_protocol::messages::unregister_controller_request { UnregisterControllerRequest }
    jackdaw_protocol::messages::unregister_controller_response { UnregisterControllerResponse }
    jackdaw_protocol::messages::write_share_group_state_request { PartitionData(.delivery_complete_count .leader_epoch
        .partition .start_offset .state_batches .state_epoch), StateBatch(.delivery_count .delivery_state .first_offset
        .last_offset), WriteShareGroupStateRequest, WriteStateData(.partitions .topic_id) }
    jackdaw_protocol::messages::write_share_group_state_response { PartitionResult(.error_code .error_message
        .partition), WriteShareGroupStateResponse, WriteStateResult(.partitions .topic_id) }
    jackdaw_protocol::messages::write_txn_markers_request { WritableTxnMarker(.coordinator_epoch .producer_epoch
        .producer_id .topics .transaction_result .transaction_version), WritableTxnMarkerTopic(.name
        .partition_indexes), WriteTxnMarkersRequest }
    jackdaw_protocol::messages::write_txn_markers_response { WritableTxnMarkerPartitionResult(.error_code
        .partition_index), WritableTxnMarkerResult(.producer_id .topics), WritableTxnMarkerTopicResult(.name
        .partitions), WriteTxnMarkersResponse }
    jackdaw_protocol::mirror_state { Cause(BadBatch Diverged LeaderEpochs OtherCluster SourceDeleted SourceMoved
        SourceRecreated TombstonesExpired name), MirrorState(Failed Mirroring Paused Rewinding Stopped Stopping is_final
        name) }
    jackdaw_protocol::misuse { Misuse(ALL CommitPerRecord ConnectionPerMessage EndlessRebalances HotKey MetadataLoop
        SmallFetchSize TinyBatches from_name name) }
    jackdaw_protocol::pattern { matches }
    jackdaw_protocol::produce { BATCHES_SINCE, Data(.index .records), LEADER_HINTS_SINCE, Leaders(.nodes .of),
        Node(.host .id .port .rack), Outcome, PartitionResponse(.base_offset .error_code .error_message .index
        .log_append_time_ms .log_start_offset .record_errors), Request(.acks .data .timeout_ms .topics .transactional_id
        clear read), TIMESTAMPS_SINCE, Topic(.id .name .partitions), with_current_fields, write_answer }
    jackdaw_protocol::records { Batch(body bytes check from_log header size_in_bytes split_all with_max_timestamp),
        BatchBuilder(base_offset build control count is_empty leader_epoch level new producer push size transactional),
        BatchError(BadCount BadCount.last_offset_delta BadCount.records BadCrc BadCrc.computed BadCrc.stored BadLength
        BadLength.claimed BadLength.have BadMagic BadMagic.0 TooShort TooShort.0 UnknownCodec UnknownCodec.0),
        Batches(remaining), Codec(ALL Gzip Lz4 None Snappy Zstd compress compress_into decompress decompress_into
        from_id from_name name), CompressionError(Corrupt Corrupt.codec Corrupt.reason Failed Failed.codec Failed.reason
        TooLarge TooLarge.cap TooLarge.codec), ControlError(BadVersion BadVersion.0 ShortKey ShortKey.0 ShortValue
        ShortValue.0), ControlRecord(.kind .type_id .value coordinator_epoch parse), ControlType(Abort Commit
        KraftVersion KraftVoters LeaderChange ProducerReset SnapshotFooter SnapshotHeader), DecodeError(Batch Batch.0
        Compression Compression.0 Count Count.claimed Count.found Record Record.error Record.index), Decoded(batch body
        iter offset renumbered timestamp), DecodedIter, EndTransactionMarker(.committed .coordinator_epoch
        .producer_epoch .producer_id to_batch), HEADER_LEN, Header(attributes base_offset base_sequence base_timestamp
        batch_length bytes codec crc emptied has_delete_horizon is_control is_log_append_time is_transactional
        is_unlabelled last_offset last_offset_delta leader_epoch magic max_timestamp of_remains parse producer_epoch
        producer_id record_count size_in_bytes), LENGTH_END, PATCHED_LEN, Record(.key .offset_delta .timestamp_delta
        .value headers), RecordError(BadHeaderCount BadHeaderCount.claimed BadHeaderCount.left BadLength BadLength.0
        BadVarint Overrun Overrun.claimed Overrun.left TrailingBytes TrailingBytes.0), RecordHeader(.key .value),
        RecordHeaders, RecordIter(new), RecordMark(.has_key .offset_delta .timestamp), RecordSpan(.end .has_value .key
        .key_start .offset_delta .start .timestamp_delta), RecordSpans(new), Remains(.base_timestamp .codec .count
        .has_delete_horizon .max_timestamp), filler, largest_timestamp, legacy, patched_head, producer_reset, records,
        repack, stamp_log_append_time, stamp_producer, verify_produced, verify_stored, visit_records,
        write_with_timestamp }
    jackdaw_protocol::records::legacy { Converted(.batch .codec compressed), DownConverter(decompressed_bytes finish new
        push push_large resume_offset), LegacyError(BadCrc BadCrc.computed BadCrc.stored BadMagic BadMagic.0 BadOffset
        BadOffset.offset BadOffset.previous BadSize BadSize.0 Compression Compression.0 Empty MixedMagic Nested TooLarge
        TooLarge.max TooLarge.size Truncated Truncated.0 UnknownCodec UnknownCodec.0), LogConverter(.leader_epoch flush
        push), Magic(V0 V1), convert_produced, is_message_set }
    jackdaw_protocol::splice { Appender(.0), Parts(into_frame into_parts is_empty len with_records), SPLICE_MIN }
    jackdaw_protocol::wire { Reader(array bytes count i16 i32 i64 i8 new nullable_string rest set_flexible string tags
        take varint), WireError(NotUtf8 NotUtf8.field Null Null.field Truncated Truncated.field), Writer(bytes count
        finish i16 i32 i64 i8 new nullable_string string tags varint), tags_len }

    jackdaw_quorum { Append(reserve sync write), At(.index .term), COMMAND_MAX, Call, CallError(NoAnswer NoAnswer.0
        Unreachable Unreachable.0), Command(.0), DirectoryId(.0), Disk(append load name replace run),
        JournalError(Damaged Damaged.at Damaged.path Damaged.proof Io Io.error Io.path Unknown Unknown.error
        Unknown.number Unknown.path), Leadership(.leader .ready .term), MESSAGE_MAX, Machine(apply follows restore
        snapshot), Member(.address .directory .voter), MemberStatus(.matched .member .reads .refused .since_contact),
        MembershipError(Behind Behind.id Behind.why Behind.within Busy Fatal Fatal.0 Known Known.address Known.id
        LastVoter LastVoter.id NoRoom NoRoom.why NotLeader NotLeader.leader NotThere NotThere.address NotThere.why
        TimedOut TimedOut.within TooFewLeft TooFewLeft.id TooFewLeft.left Unknown Unknown.id), NoTransport,
        ObserveError(Gap Gap.applied Gap.got NoLeader Refused Refused.0 Snapshot Snapshot.0 Wire Wire.0),
        Observer(applied is_superseded leadership new read request take voters), Options(.address .cluster_id .directory
        .directory_id .election_timeout .heartbeat .id .kept_entries .reads .request_timeout .snapshot_bytes
        .snapshot_entries .snapshot_interval .voters new), Peer(.address .directory), ProposeError(Deposed
        Deposed.leader Fatal Fatal.0 NoRoom NoRoom.why NotLeader NotLeader.leader TimedOut TimedOut.within TooLarge
        TooLarge.bytes TooLarge.limit WaitsForRoom WaitsForRoom.why), Quorum(add_founders add_learner applied
        compact_before_stop ended failed failure halted handle is_confirmed is_empty is_seeding last_index
        leader_connection_lost leadership members promote propose propose_blocking read remove remove_learner shutdown
        start start_as_seed start_on start_wrapped status vote), Recovery(finish open survivor), Refusal(Diverged
        Diverged.index Diverged.term Ended Ended.0 NoRoom NoRoom.0 NotUnderstood NotUnderstood.0 OtherCluster
        OtherCluster.other OtherCluster.own OtherDirectory OtherDirectory.id OtherDirectory.known OtherDirectory.other
        OtherNode OtherNode.asked OtherNode.own), Reply(.0), StartError(Io Io.error Io.path Journal Journal.0 NoIdentity
        NoIdentity.path NoJournal NoJournal.path NoSnapshot NoSnapshot.kept NoSnapshot.path NoSnapshot.purged NotAVoter
        NotAVoter.configured NotAVoter.id OtherCluster OtherCluster.configured OtherCluster.path OtherCluster.stored
        OtherNode OtherNode.configured OtherNode.path OtherNode.stored OtherVoters OtherVoters.configured
        OtherVoters.stored Raft Raft.error SameAddress SameAddress.address SameAddress.first SameAddress.second Timeouts
        Timeouts.error), StateMachine(applied open read), Status(.changing .high_watermark .leader .members .term),
        Store(open), Survivor(.cluster .last .node .voters), Target(.address .id), Transport(call), TypeConfig,
        Voters(AsStored Founding Founding.0), WireError(Malformed Malformed.0 TooLarge TooLarge.bytes), Writer(run
        run_paused), inspect }
    jackdaw_quorum::inspect { Entry(Blank Command Command.0 Members Members.0), FileKind(Identity Journal Snapshot of),
        Identity(.cluster .directory .founders .node), Members(.nodes .voters), Place(.at .end .what), Record(Committed
        Committed.upto Entry Entry.at Entry.entry Purge Purge.upto Truncate Truncate.from Vote Vote.elected Vote.node
        Vote.term), Snapshot(.at .members .state), What(Damaged Record Record.record Record.sync Torn Unknown
        Unknown.reason), identity, journal, snapshot }

    jackdaw_security { Principal(.kind .name anonymous user), acl, client, principal, properties, providers, sasl, text,
        tls }
    jackdaw_security::acl { Acl(.host .operation .pattern .permission .principal .resource .resource_type decides),
        CLUSTER, Filter(.host .operation .pattern .permission .principal .resource .resource_type any from_codes
        matches), Index(allows_somewhere deciding denial insert is_ruled new remove rights), Lookup(contains find insert
        remove), Operation(All Alter AlterConfigs ClusterAction Create CreateTokens Delete Describe DescribeConfigs
        DescribeTokens IdempotentWrite Read TwoPhaseCommit Write bit), PatternFilter(Any Is Is.0 Match code from_code),
        PatternType(Literal Prefixed), Permission(Allow Deny), ResourceType(Cluster DelegationToken Group Topic
        TransactionalId User operations), Rights(.allowed .denied allows denies), WILDCARD }
    jackdaw_security::client { Entrance(.login .tls new), Login(ClientCredentials ClientCredentials.0 TokenFile
        TokenFile.0 With With.0), NoEntrance(Nobody Nobody.0 Nobody.1 Setting Setting.name Setting.reason Setting.value
        Tls Tls.0), credentials, file_of }
    jackdaw_security::principal { NoPrincipal(.0), Principal, USER }
    jackdaw_security::properties { Malformed(Binary Escape Escape.line), Pair(.key .line .value), decode, is_quoted,
        parse }
    jackdaw_security::providers { PROVIDERS, Providers(new resolve undeclared) }
    jackdaw_security::sasl { Mechanism(ALL OAuthBearer Plain ScramSha256 ScramSha512 from_name hash login_module name),
        Refusal(.told .why silent told), Secret(reveal), client, client_credentials, jaas, jwt, oauth, plain, scram,
        token }
    jackdaw_security::sasl::client { Credentials(Bearer Bearer.0 BearerWithExtensions BearerWithExtensions.0
        BearerWithExtensions.1 Password Password.is_token Password.mechanism Password.name Password.password begin
        mechanism), Login(take), Next(Done Send Send.0 message) }
    jackdaw_security::sasl::client_credentials { Grant(.lifetime .token parse), TokenEndpoint(authorization credentials
        form new tls_options url), error_of }
    jackdaw_security::sasl::jaas { Entry(.module .options is_module option to_setting), JaasError(Empty NoEnd NoFlag
        Option Option.0), file, parse }
    jackdaw_security::sasl::jaas::file { JaasFile(client_section load module path path_in server_section) }
    jackdaw_security::sasl::jwt { Invalid(Other Other.0 Scope UnknownKey UnknownKey.0), Keys(is_empty parse),
        Rules(.audience .issuer .name_claim .scope_claim .skew_ms check), Token(.name .until_ms), Unsecured(.name_claim
        .required_scope .scope_claim .skew_ms check) }
    jackdaw_security::sasl::oauth { ACKNOWLEDGED, Bearer(.authorization .token), MAX_RESPONSE_BYTES, REQUEST_TIMEOUT,
        message, parse, redacted_url }
    jackdaw_security::sasl::plain { Passwords(check new), message }
    jackdaw_security::sasl::scram { Credential(.iterations .salt .server_key .stored_key of_password of_salted),
        Hash(Sha256 Sha512 salted_password size), MAX_ITERATIONS, MIN_ITERATIONS, client, fresh_nonce, random_bytes,
        server, users }
    jackdaw_security::sasl::scram::client { Greeted(prove), Proven(check), greet }
    jackdaw_security::sasl::scram::server { Challenged(finish), Hello(.is_token .name challenge parse), Looks(add choose
        remove), made_up }
    jackdaw_security::sasl::scram::users { MAX_NAME_BYTES, ScramUser(.credential .mechanism .name of), is_name_too_long,
        parse, parse_with_credentials }
    jackdaw_security::sasl::token { TokenKey(hmac is_of new password), fresh_id }
    jackdaw_security::text { escape, needs_escape }
    jackdaw_security::tls { Dialer(.config), Identity(.chain .key all_from_store from_pem from_store), NoRule(.name
        .rules), Rules(parse principal), Server(.config check_successor_of config_for principal skipped_keys subject
        validity), Settings(dialer new server), StoreError(Damaged Damaged.0 Encryption Encryption.0 NoCertificate NoKey
        NoPassword NoPassword.0 Revocation Revocation.0 Unacceptable Unacceptable.0 Unknown Unreadable Unreadable.0
        WrongPassword WrongPassword.0), TlsError(Mismatch Mismatch.0 NoKey Other Other.new Other.old Other.setting
        Rustls Rustls.0 Setting Setting.reason Setting.setting Setting.value Store Store.fault Store.place),
        Unacceptable(Unsupported Unsupported.0 Weak Weak.0), cryptography, explain, names, reload, settings, store }
    jackdaw_security::tls::names { NoRule, Rules, subject, validity }
    jackdaw_security::tls::reload { Active(dialer new reload restore server settings validate), Reloaded(.active
        .rejected), Usage(.accepts .connects) }
    jackdaw_security::tls::settings { Dialer, Server, Settings, TlsError }
    jackdaw_security::tls::store { Identity, StoreError, trusted }

    jackdaw_storage { AbortedTxn(.first_offset .last_offset .last_stable_offset .producer_id), Append(.batch
        .leader_epoch .origin), AppendError(CoordinatorFenced CoordinatorFenced.current CoordinatorFenced.epoch
        EpochFalls EpochFalls.base_offset EpochFalls.epoch EpochFalls.latest Fenced Fenced.current Fenced.epoch
        InvalidProducerEpoch InvalidProducerEpoch.current InvalidProducerEpoch.epoch InvalidProducerEpoch.producer_id
        InvalidRecord InvalidRecord.reason InvalidTimestamp InvalidTimestamp.earliest InvalidTimestamp.latest
        InvalidTimestamp.timestamp InvalidTxnState InvalidTxnState.producer_id LargerThanSegment LargerThanSegment.max
        LargerThanSegment.size NotInTransaction NotInTransaction.producer_id NotNext NotNext.base_offset NotNext.end
        OutOfOrderSequence OutOfOrderSequence.epoch OutOfOrderSequence.last_sequence OutOfOrderSequence.producer_id
        OutOfOrderSequence.sequence Storage Storage.0 TooLarge TooLarge.max TooLarge.size), Appended(.base_offset
        .duplicate .last_offset .log_append_time .log_start_offset), Boundary(.epochs .offset .producers),
        CleanerMemory(new), CompactError(Damaged Damaged.path Damaged.position Damaged.reason Interrupted Storage
        Storage.0 TooLarge TooLarge.base TooLarge.partition TooLarge.topic), Compacted(.bytes_in .bytes_out .clean_until
        .keys .map_bytes .records_in .records_out .segments_in .segments_out .unreadable), CompactionHooks(throttle),
        DAMAGE_REPORT, DamagedRange(.error .from .partition .quarantined .to .topic), DeleteRecordsError(OutOfRange
        OutOfRange.high_watermark OutOfRange.offset Storage Storage.0), Dirty(.clean_bytes .cleanable_bytes
        .first_dirty_offset .first_uncleanable_offset .overdue_ms .was_reset is_due ratio), Dropped(.base_offset .bytes
        .end_offset .reason), EpochStart(.epoch .start_offset), FileSystem(before create_dir evict open read_at
        read_file remove_dir_all remove_file rename reserve set_len sync sync_all sync_all_tells sync_dir write_at),
        FutureLog(cancel copy end_offset is_close lag size_bytes source sync take_over), History(.later_bytes .log_start
        .spans expiry), Hold(.keep_from .max_bytes .max_ms NONE), Journaled(.done .left), KeyEstimate(.keyed .keys
        .read_bytes .records .seen_bytes .size_bytes), LoadedLog(.checked_bytes .cut_bytes .partition .topic),
        LocalSegment(.base_offset .bytes .end_offset .newest_ms), Log(aborted_probably_cold aborted_transactions append
        append_as_follower append_checked begin_epoch certain_epoch_before cleanable_ratio cleaned_offset compact
        compact_replica compaction_candidate config delete_local_before delete_records_before distinct_keys
        durable_offset end_tiered_transactions epoch_at epoch_end_offset evict_producers expire_producers
        expire_producers_at_start fence fence_and first_damaged_offset first_record_from first_unstable_offset flush
        flushed_offset follow_log_start forget_empty_epochs has_open_transaction_before high_watermark is_deleted
        is_unlocked_within knows_producer last_segment_modified_by last_stable_offset latest_epoch learn_topic_id
        load_aborted local_segments local_start_offset log_end_offset log_start_offset make_sketches max_timestamp
        may_have_aborted needs_flush needs_tending next_upload offset_for_timestamp partition path probably_cold
        producer_last_writes producers producers_added quarantine raise_removal_offset read removal_offset restart_at
        restart_at_tiered retain retention_outlook segment_boundaries segment_count set_cleaned_offset
        set_high_watermark set_tiering size_bytes tend ticket tiering topic topic_id truncate_to untiered_bytes
        update_config uploadable_end), LogConfig(.compact .delete .delete_retention_ms .file_delete_delay_ms
        .index_interval_bytes .max_compaction_lag_ms .max_message_bytes .min_cleanable_dirty_ratio
        .min_compaction_lag_ms .preallocate .producer_id_expiration_ms .retention_bytes .retention_ms .segment_bytes
        .segment_index_bytes .segment_jitter_ms .segment_ms .timestamp_after_max_ms .timestamp_before_max_ms
        .timestamp_type max_segment_ms), LogDir(begin_move check_place checkpoint close cluster_id create damaged_ranges
        delete detach directory_id empty_journal finish_recovery flush_many has_deleted has_quarantined_logs
        holds_too_many_files interrupted_moves is_closing is_fresh is_full is_journal_idle is_online journal
        journal_needs_tending let_go_of_idle_files logs logs_to_compact make_durable offline_reason open path
        previous_broker_epoch probe_space purge purge_all retention_candidates set_aside set_broker_epoch set_time
        take_unsketched tend_journal total_and_usable_bytes unmap_large_maps upload_candidates),
        LogDirOptions(.cluster_id .descriptor_budget .faults .importing .journal_bytes .map_budget .node_id
        .recovery_threads new), OpenError(BadFile BadFile.path BadFile.reason KafkasMetadata KafkasMetadata.found
        KafkasMetadata.path Locked Locked.path OtherCluster OtherCluster.expected OtherCluster.found OtherCluster.path
        OtherFormat OtherFormat.found OtherFormat.known OtherFormat.path OtherNode OtherNode.expected OtherNode.found
        OtherNode.path Storage Storage.0 UnfinishedImport UnfinishedImport.path), OpenMode(Existing New Replace),
        Operation(Allocate Create Remove Rename Sync Truncate Write), Origin(Client Coordinator Leader),
        Outlook(.goes_at_ms .is_due .look_at_ms .near_until), Pace(Go Stop Wait), ProcessUsage(.cpu_ms .disk_read_bytes
        .disk_write_bytes .max_descriptors .open_descriptors .resident_bytes .threads .virtual_bytes memory_limit read),
        ProducerState(.coordinator_epoch .epoch .last_sequence .last_timestamp .producer_id .txn_start_offset),
        ReadError(NotLocal NotLocal.local_start NotLocal.offset OutOfRange OutOfRange.end OutOfRange.offset
        OutOfRange.start Storage Storage.0), Reason(LogStart Size Time), RecoveryProgress(.bytes_done .bytes_total
        .loaded .log .total), Retained(.dropped .held_bytes), SENDFILE_MIN, Slice(.bytes .first_offset populate),
        Span(.bytes .end_offset .newest_ms), StorageError(BadName BadName.name Corrupt Corrupt.path Corrupt.position
        Corrupt.reason Deleted Deleted.partition Deleted.topic Exists Exists.path Io Io.operation Io.path Io.source
        Moved Moved.partition Moved.topic Truncated Truncated.partition Truncated.topic io_kind is_full_disk
        is_want_of_descriptors remedy), Ticket(NONE new), Tiering(.local_retention_bytes .local_retention_ms .tiered_end
        .upload_age_ms), TimestampOffset(.leader_epoch .offset .timestamp), TimestampType(CreateTime LogAppendTime),
        TxnCheck(EarlierEpoch None Open Open.0), UNFINISHED_IMPORT, Upload(.aborted .base_offset .end .size
        .written_ms), cluster_id_of, inspect, is_directory, let_go_of_program, map_budget, same_directory,
        send_from_file }
    jackdaw_storage::inspect { BatchAt(.check .position header), Check(Bad Bad.0 TooLargeToHold Whole Whole.0),
        Damage(.end .position .reason), DirectoryMeta(.cluster_id .directory_id .node_id), EpochStart,
        FileKind(CleanShutdown ClosedIndex DamageReport Journal KeySketch KeySketch.base LeaderEpochs Leftover
        Leftover.suffix LocalStart Lock MetaProperties MetadataSnapshot MetadataSnapshot.end_offset
        MetadataSnapshot.epoch OffsetCheckpoint OffsetIndex OffsetIndex.base PartitionMetadata ProducerSnapshot
        ProducerSnapshot.offset QuorumState Segment Segment.base TimeIndex TimeIndex.base TxnIndex TxnIndex.base
        UnfinishedImport Unknown of), INDEX_ENTRY_LEN, IndexEntry(.position .relative_offset), Item(Batch Batch.0 Damage
        Damage.0 Legacy Legacy.0), JournalFlaw(.frames_after .is_corrupt .position), LegacyMessage(.codec .is_sound
        .magic .offset .position .size .timestamp), ProducerBatch(.last_offset .last_sequence .offset_delta .timestamp),
        ReadAt(read_at), SegmentReader(len new next next_offset position), SnapshotProducer(.batches .coordinator_epoch
        .epoch .last_timestamp .producer_id .txn_first_offset), TIME_ENTRY_LEN, TXN_ENTRY_LEN,
        TimeIndexEntry(.relative_offset .timestamp), abort_flag_base, abort_flag_name, checkpoint_entries,
        directory_meta, encode_checkpoint, encode_directory_meta, encode_epoch_starts, encode_topic_id_file,
        epoch_starts, id_from_text, id_to_text, index_entry, journal_flaw, partition_dir, segment_file_name,
        snapshot_for_kafka, snapshot_producers, time_entry, topic_id_of, txn_entry }

    jackdaw_tiered { CacheStats(.capacity .hits .misses .used), EndState(.epochs .producers), Error(AlreadyExists
        AlreadyExists.key Config Config.0 Corrupt Corrupt.key Corrupt.reason Invalid Invalid.0 NotFound NotFound.key
        Unavailable Unavailable.key Unavailable.reason Unsupported Unsupported.format Unsupported.key), FORMAT,
        Kind(Manifest Page Segment), Listed(.key .modified_ms .size), Manifest(.pages .tail base_offset bytes end_offset
        last), NewSegment(.aborted .base_offset .bytes .end_offset .state .written_ms), ObjectId(.generation
        .leader_epoch .nonce .owner new), PageRef(.base_offset .bytes .end_offset .id .max_timestamp),
        PartitionId(.partition .topic_id dir key), Records(.aborted .bytes .next_offset), Remote(aborted cache_stats
        end_state first_record_from manifest max_timestamp new offset_for_timestamp publish reachable read segments
        segments_page store upload verify), Result, SegmentRef(.base_offset .bytes .end_offset .id .index_len
        .last_epoch .max_timestamp .state_len .written_ms object_len), Store(create delete get list list_dirs open put
        spawn stats url within), StoreConfig(.access_key .endpoint .region .secret_key .timeout .url new validate),
        StoreStats(.bytes_read .bytes_written .corrupt .deletes .errors .gets .last_error .lists .puts), TOPICS_DIR,
        View(.manifest .partition .start_offset), checkpoint, mock, owner, parse_key, seal, sweep, topic_dir, unseal }
    jackdaw_tiered::checkpoint { CheckpointId(.owner .version get key list put), OffsetsId(.end_offset .leader_epoch
        .owner .partition .topic_id get key latest list put) }
    jackdaw_tiered::mock { Fault(Corrupt Down Hang LoseResponse Missing Slow Slow.0 Throttle), MockS3(address config
        endpoint faults_applied heal inject inject_times keys object open_uploads requests set_object start), Op(Any
        Delete Get List Put) }
    jackdaw_tiered::owner { Fenced(Missing Missing.0 OtherCluster OtherCluster.0 Restored Restored.0), check, claim,
        confirm_mounted, take_over }
    jackdaw_tiered::sweep { Committed(Deleted Partition Partition.generation Partition.leader_epoch Partition.view
        Unknown), Inventory(scan take), Scan(.unreadable backlog sweep), Swept(Deleted Deleted.0 Fenced Fenced.0
        NoCheckpoint) }

    jackdaw_broker_core::metadata::mirrors, jackdaw_broker::metadata::mirrors { Mirror(.source_brokers) }
}
