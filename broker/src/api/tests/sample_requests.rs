//! A well-formed request for each API and version, using one resource name, for tests that iterate over the API table.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::extensions::QUORUM_KEY;
use jackdaw_protocol::messages::*;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use uuid::Uuid;

use super::share_requests::share_coordinators;

/// A topic, a group, a transactional id, all of one name.
#[derive(Clone, Copy)]
pub(crate) struct Thing {
    pub(crate) name: &'static str,
    /// Of the topic.
    pub(crate) id: Uuid,
}

impl Thing {
    fn text(self) -> StrBytes {
        StrBytes::from_static_str(self.name)
    }

    fn topic(self) -> TopicName {
        TopicName(self.text())
    }

    fn group(self) -> GroupId {
        GroupId(self.text())
    }

    fn transaction(self) -> TransactionalId {
        TransactionalId(self.text())
    }
}

pub(super) fn body<R: Request>(version: i16, request: R) -> Option<Bytes> {
    let mut body = BytesMut::new();
    request.encode(&mut body, version).unwrap_or_else(|error| panic!("API key {} {version}: {error}", R::KEY));
    Some(body.freeze())
}

/// The body of a request of that API; none for one that this file does not know yet.
pub(crate) fn request(key: i16, version: i16, thing: Thing) -> Option<Bytes> {
    if key == QUORUM_KEY {
        return Some(Bytes::new());
    }
    if key == StreamsGroupHeartbeatRequest::KEY {
        let request = StreamsGroupHeartbeatRequest::default().with_group_id(thing.group());
        return body(version, request.with_member_id(StrBytes::from_static_str("member")).with_member_epoch(1));
    }
    if key == StreamsGroupDescribeRequest::KEY {
        return body(version, StreamsGroupDescribeRequest::default().with_group_ids(vec![thing.group()]));
    }
    if key == StreamsGroupTopologyDescriptionUpdateRequest::KEY {
        return body(version, StreamsGroupTopologyDescriptionUpdateRequest::default().with_group_id(thing.group()));
    }
    if key == UnregisterControllerRequest::KEY {
        return body(version, UnregisterControllerRequest::default().with_controller_id(77));
    }
    match key {
        AdvanceTieredHeadsRequest::KEY => {
            return body(version, AdvanceTieredHeadsRequest::default().with_broker_id(77));
        }
        DescribeClientsRequest::KEY => return body(version, DescribeClientsRequest::default()),
        SyncSchemasRequest::KEY => return body(version, SyncSchemasRequest::default()),
        PrepareHandoverRequest::KEY => return body(version, PrepareHandoverRequest::default()),
        DescribeDeletedTopicsRequest::KEY => {
            return body(version, DescribeDeletedTopicsRequest::default().with_include_topics(true));
        }
        AlterDeletedTopicRequest::KEY => {
            let request = AlterDeletedTopicRequest::default().with_action(StrBytes::from_static_str("undelete"));
            return body(version, request.with_topic_id(thing.id).with_name(thing.topic()));
        }
        DescribeNodeRequest::KEY => return body(version, DescribeNodeRequest::default()),
        DescribeTieringRequest::KEY => {
            return body(version, DescribeTieringRequest::default().with_topics(vec![thing.topic()]));
        }
        AlterMirrorRequest::KEY => {
            let request = AlterMirrorRequest::default().with_action(StrBytes::from_static_str("failover"));
            return body(version, request.with_name(thing.text()).with_topics(vec![thing.topic()]));
        }
        DescribeMirrorsRequest::KEY => {
            return body(version, DescribeMirrorsRequest::default().with_names(vec![thing.text()]));
        }
        ReportMirrorPartitionsRequest::KEY => {
            return body(version, ReportMirrorPartitionsRequest::default().with_broker_id(77));
        }
        _ => {}
    }
    let key = ApiKey::try_from(key).ok()?;
    let areas =
        [data, groups, transactions, topics, settings, replicas, share_sessions, share_coordinators, access, nodes];
    areas.into_iter().find_map(|area| area(key, version, thing))
}

fn data(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    let (name, id) = if version >= 13 { (TopicName::default(), it.id) } else { (it.topic(), Uuid::nil()) };
    match key {
        // Older versions lack the transactional id.
        ApiKey::Produce if version < 3 => Some(data(key, 3, it)?.slice(2..)),
        // Older versions lack the isolation level, and below 3 the response limit.
        ApiKey::Fetch if version < 4 => {
            let body = data(key, 4, it)?;
            Some([&body[..if version == 3 { 16 } else { 12 }], &body[17..]].concat().into())
        }
        ApiKey::Produce => {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(0, None, Some(b"x"), &[]);
            let data = produce_request::PartitionProduceData::default().with_records(Some(batch.build()));
            let topic = produce_request::TopicProduceData::default().with_name(name).with_topic_id(id);
            let topics = vec![topic.with_partition_data(vec![data])];
            body(version, ProduceRequest::default().with_acks(1).with_timeout_ms(1000).with_topic_data(topics))
        }
        ApiKey::Fetch => {
            let partition = fetch_request::FetchPartition::default().with_partition_max_bytes(1000);
            let topic = fetch_request::FetchTopic::default().with_topic(name).with_topic_id(id);
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, FetchRequest::default().with_max_bytes(1000).with_topics(topics))
        }
        ApiKey::ListOffsets => {
            let partition = list_offsets_request::ListOffsetsPartition::default().with_timestamp(-1);
            let topic = list_offsets_request::ListOffsetsTopic::default().with_name(it.topic());
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics))
        }
        ApiKey::Metadata => {
            let topic = metadata_request::MetadataRequestTopic::default();
            let topic = match version {
                12.. => topic.with_topic_id(it.id).with_name(None),
                _ => topic.with_name(Some(it.topic())),
            };
            body(version, MetadataRequest::default().with_topics(Some(vec![topic])))
        }
        ApiKey::OffsetForLeaderEpoch => {
            let partition = offset_for_leader_epoch_request::OffsetForLeaderPartition::default();
            let topic = offset_for_leader_epoch_request::OffsetForLeaderTopic::default().with_topic(it.topic());
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, OffsetForLeaderEpochRequest::default().with_topics(topics))
        }
        _ => None,
    }
}

fn groups(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    let (group, member) = (it.group(), StrBytes::from_static_str("m"));
    match key {
        ApiKey::OffsetCommit => {
            let partition = offset_commit_request::OffsetCommitRequestPartition::default();
            let topic = offset_commit_request::OffsetCommitRequestTopic::default().with_name(it.topic());
            let topic = topic.with_topic_id(it.id);
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, OffsetCommitRequest::default().with_group_id(group).with_topics(topics))
        }
        ApiKey::OffsetFetch if version >= 8 => {
            let topic = offset_fetch_request::OffsetFetchRequestTopics::default().with_name(it.topic());
            let topic = topic.with_topic_id(it.id);
            let topics = Some(vec![topic.with_partition_indexes(vec![0])]);
            let group =
                offset_fetch_request::OffsetFetchRequestGroup::default().with_group_id(group).with_topics(topics);
            body(version, OffsetFetchRequest::default().with_groups(vec![group]))
        }
        ApiKey::OffsetFetch => {
            let topic = offset_fetch_request::OffsetFetchRequestTopic::default().with_name(it.topic());
            let topics = Some(vec![topic.with_partition_indexes(vec![0])]);
            body(version, OffsetFetchRequest::default().with_group_id(group).with_topics(topics))
        }
        ApiKey::FindCoordinator if version >= 4 => {
            body(version, FindCoordinatorRequest::default().with_coordinator_keys(vec![it.text()]))
        }
        ApiKey::FindCoordinator => body(version, FindCoordinatorRequest::default().with_key(it.text())),
        ApiKey::JoinGroup => {
            let protocol = join_group_request::JoinGroupRequestProtocol::default().with_name(it.text());
            let join = JoinGroupRequest::default().with_group_id(group).with_session_timeout_ms(10_000);
            body(version, join.with_protocol_type(it.text()).with_protocols(vec![protocol]))
        }
        ApiKey::Heartbeat => body(version, HeartbeatRequest::default().with_group_id(group).with_member_id(member)),
        ApiKey::LeaveGroup if version >= 3 => {
            let member = leave_group_request::MemberIdentity::default().with_member_id(member);
            body(version, LeaveGroupRequest::default().with_group_id(group).with_members(vec![member]))
        }
        ApiKey::LeaveGroup => body(version, LeaveGroupRequest::default().with_group_id(group).with_member_id(member)),
        ApiKey::SyncGroup => body(version, SyncGroupRequest::default().with_group_id(group).with_member_id(member)),
        ApiKey::DescribeGroups => body(version, DescribeGroupsRequest::default().with_groups(vec![group])),
        ApiKey::ConsumerGroupHeartbeat => body(
            version,
            ConsumerGroupHeartbeatRequest::default().with_group_id(group).with_member_id(member).with_member_epoch(1),
        ),
        ApiKey::ConsumerGroupDescribe => {
            body(version, ConsumerGroupDescribeRequest::default().with_group_ids(vec![group]))
        }
        ApiKey::ListGroups => body(version, ListGroupsRequest::default()),
        ApiKey::DeleteGroups => body(version, DeleteGroupsRequest::default().with_groups_names(vec![group])),
        ApiKey::OffsetDelete => {
            let partition = offset_delete_request::OffsetDeleteRequestPartition::default();
            let topic = offset_delete_request::OffsetDeleteRequestTopic::default().with_name(it.topic());
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, OffsetDeleteRequest::default().with_group_id(group).with_topics(topics))
        }
        _ => None,
    }
}

fn transactions(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    let id = it.transaction();
    match key {
        ApiKey::InitProducerId => {
            let init = InitProducerIdRequest::default().with_transactional_id(Some(id));
            body(version, init.with_transaction_timeout_ms(1000))
        }
        ApiKey::AddPartitionsToTxn => {
            let topic = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default().with_name(it.topic());
            let (topics, request) = (vec![topic.with_partitions(vec![0])], AddPartitionsToTxnRequest::default());
            let transaction = add_partitions_to_txn_request::AddPartitionsToTxnTransaction::default();
            match version {
                4.. => {
                    let transaction = transaction.with_transactional_id(id).with_topics(topics);
                    body(version, request.with_transactions(vec![transaction]))
                }
                _ => {
                    let request = request.with_v3_and_below_transactional_id(id);
                    body(version, request.with_v3_and_below_topics(topics))
                }
            }
        }
        ApiKey::AddOffsetsToTxn => {
            let request = AddOffsetsToTxnRequest::default().with_transactional_id(id);
            body(version, request.with_group_id(it.group()))
        }
        ApiKey::EndTxn => body(version, EndTxnRequest::default().with_transactional_id(id)),
        ApiKey::WriteTxnMarkers => {
            let topic = write_txn_markers_request::WritableTxnMarkerTopic::default().with_name(it.topic());
            let marker = write_txn_markers_request::WritableTxnMarker::default();
            let marker = marker.with_topics(vec![topic.with_partition_indexes(vec![0])]);
            body(version, WriteTxnMarkersRequest::default().with_markers(vec![marker]))
        }
        ApiKey::TxnOffsetCommit => {
            let partition = txn_offset_commit_request::TxnOffsetCommitRequestPartition::default();
            let topic = txn_offset_commit_request::TxnOffsetCommitRequestTopic::default().with_name(it.topic());
            let topic = topic.with_topic_id(it.id);
            let topics = vec![topic.with_partitions(vec![partition])];
            let request = TxnOffsetCommitRequest::default().with_transactional_id(id).with_group_id(it.group());
            body(version, request.with_topics(topics))
        }
        ApiKey::DescribeTransactions => {
            body(version, DescribeTransactionsRequest::default().with_transactional_ids(vec![id]))
        }
        ApiKey::ListTransactions => body(version, ListTransactionsRequest::default()),
        _ => None,
    }
}

fn topics(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    match key {
        ApiKey::CreateTopics => {
            let topic = create_topics_request::CreatableTopic::default().with_name(it.topic());
            let topic = topic.with_num_partitions(1).with_replication_factor(1);
            body(version, CreateTopicsRequest::default().with_topics(vec![topic]))
        }
        ApiKey::DeleteTopics if version >= 6 => {
            let topic = delete_topics_request::DeleteTopicState::default().with_name(None).with_topic_id(it.id);
            body(version, DeleteTopicsRequest::default().with_topics(vec![topic]))
        }
        ApiKey::DeleteTopics => body(version, DeleteTopicsRequest::default().with_topic_names(vec![it.topic()])),
        ApiKey::DeleteRecords => {
            let partition = delete_records_request::DeleteRecordsPartition::default().with_offset(-1);
            let topic = delete_records_request::DeleteRecordsTopic::default().with_name(it.topic());
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, DeleteRecordsRequest::default().with_topics(topics).with_timeout_ms(1000))
        }
        ApiKey::CreatePartitions => {
            let topic = create_partitions_request::CreatePartitionsTopic::default().with_name(it.topic());
            body(
                version,
                CreatePartitionsRequest::default().with_topics(vec![topic.with_count(5).with_assignments(None)]),
            )
        }
        ApiKey::DescribeTopicPartitions => {
            let topic = describe_topic_partitions_request::TopicRequest::default().with_name(it.topic());
            let request = DescribeTopicPartitionsRequest::default().with_topics(vec![topic]);
            body(version, request.with_response_partition_limit(10))
        }
        ApiKey::DescribeProducers => {
            let topic = describe_producers_request::TopicRequest::default().with_name(it.topic());
            body(version, DescribeProducersRequest::default().with_topics(vec![topic.with_partition_indexes(vec![0])]))
        }
        _ => None,
    }
}

fn settings(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    const TOPIC: i8 = 2;
    let (setting, value) = (StrBytes::from_static_str("retention.ms"), Some(StrBytes::from_static_str("1")));
    match key {
        ApiKey::DescribeConfigs => {
            let resource = describe_configs_request::DescribeConfigsResource::default().with_resource_type(TOPIC);
            let resources = vec![resource.with_resource_name(it.text()).with_configuration_keys(None)];
            body(version, DescribeConfigsRequest::default().with_resources(resources))
        }
        ApiKey::AlterConfigs => {
            let config = alter_configs_request::AlterableConfig::default().with_name(setting).with_value(value);
            let resource = alter_configs_request::AlterConfigsResource::default().with_resource_type(TOPIC);
            let resources = vec![resource.with_resource_name(it.text()).with_configs(vec![config])];
            body(version, AlterConfigsRequest::default().with_resources(resources))
        }
        ApiKey::IncrementalAlterConfigs => {
            let config = incremental_alter_configs_request::AlterableConfig::default();
            let config = config.with_name(setting).with_value(value);
            let resource = incremental_alter_configs_request::AlterConfigsResource::default().with_resource_type(TOPIC);
            let resources = vec![resource.with_resource_name(it.text()).with_configs(vec![config])];
            body(version, IncrementalAlterConfigsRequest::default().with_resources(resources))
        }
        ApiKey::ListConfigResources => body(version, ListConfigResourcesRequest::default()),
        ApiKey::UpdateFeatures => {
            let update = update_features_request::FeatureUpdateKey::default().with_feature(it.text());
            let update = update.with_max_version_level(1);
            body(version, UpdateFeaturesRequest::default().with_feature_updates(vec![update]))
        }
        _ => None,
    }
}

fn replicas(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    match key {
        ApiKey::AlterReplicaLogDirs => {
            let topic = alter_replica_log_dirs_request::AlterReplicaLogDirTopic::default().with_name(it.topic());
            let dir = alter_replica_log_dirs_request::AlterReplicaLogDir::default();
            let dir = dir.with_path(StrBytes::from_static_str("/x")).with_topics(vec![topic.with_partitions(vec![0])]);
            body(version, AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]))
        }
        ApiKey::DescribeLogDirs => body(version, DescribeLogDirsRequest::default().with_topics(None)),
        ApiKey::ElectLeaders => {
            let topic = elect_leaders_request::TopicPartitions::default().with_topic(it.topic());
            let topics = Some(vec![topic.with_partitions(vec![0])]);
            body(version, ElectLeadersRequest::default().with_topic_partitions(topics))
        }
        ApiKey::AlterPartitionReassignments => {
            let partition = alter_partition_reassignments_request::ReassignablePartition::default();
            let topic = alter_partition_reassignments_request::ReassignableTopic::default().with_name(it.topic());
            let topics = vec![topic.with_partitions(vec![partition.with_replicas(None)])];
            body(version, AlterPartitionReassignmentsRequest::default().with_topics(topics))
        }
        ApiKey::ListPartitionReassignments => {
            let topic = list_partition_reassignments_request::ListPartitionReassignmentsTopics::default();
            let topics = Some(vec![topic.with_name(it.topic()).with_partition_indexes(vec![0])]);
            body(version, ListPartitionReassignmentsRequest::default().with_topics(topics))
        }
        ApiKey::AlterPartition => {
            let partition = alter_partition_request::PartitionData::default();
            let topic = alter_partition_request::TopicData::default().with_topic_id(it.id);
            let topics = vec![topic.with_partitions(vec![partition])];
            body(version, AlterPartitionRequest::default().with_topics(topics))
        }
        _ => None,
    }
}

fn share_sessions(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    let (group, member) = (Some(it.group()), Some(it.text()));
    match key {
        ApiKey::ShareFetch => {
            let topic = share_fetch_request::FetchTopic::default().with_topic_id(it.id);
            let topics = vec![topic.with_partitions(vec![Default::default()])];
            let request = ShareFetchRequest::default().with_group_id(group).with_member_id(member);
            body(version, request.with_max_records(1).with_topics(topics))
        }
        ApiKey::ShareAcknowledge => {
            let request = ShareAcknowledgeRequest::default().with_group_id(group).with_member_id(member);
            body(version, request.with_share_session_epoch(1))
        }
        _ => None,
    }
}

fn access(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    // ANY, or LITERAL in the version that has no other.
    let pattern = if version == 0 { 3 } else { 1 };
    match key {
        ApiKey::DescribeAcls => {
            let any = DescribeAclsRequest::default().with_resource_type_filter(1).with_pattern_type_filter(pattern);
            body(version, any.with_operation(1).with_permission_type(1))
        }
        ApiKey::CreateAcls => {
            let acl = create_acls_request::AclCreation::default().with_resource_type(2).with_resource_name(it.text());
            let acl = acl.with_resource_pattern_type(3).with_principal(StrBytes::from_static_str("User:x"));
            let acl = acl.with_host(StrBytes::from_static_str("*")).with_operation(2).with_permission_type(3);
            body(version, CreateAclsRequest::default().with_creations(vec![acl]))
        }
        ApiKey::DeleteAcls => {
            let filter = delete_acls_request::DeleteAclsFilter::default().with_resource_type_filter(2);
            let filter = filter.with_resource_name_filter(Some(it.text())).with_pattern_type_filter(pattern);
            let filters = vec![filter.with_operation(1).with_permission_type(1)];
            body(version, DeleteAclsRequest::default().with_filters(filters))
        }
        ApiKey::DescribeClientQuotas => body(version, DescribeClientQuotasRequest::default()),
        ApiKey::AlterClientQuotas => {
            let user = alter_client_quotas_request::EntityData::default().with_entity_name(Some(it.text()));
            let user = user.with_entity_type(StrBytes::from_static_str("user"));
            let rate = alter_client_quotas_request::OpData::default().with_value(1.0);
            let rate = rate.with_key(StrBytes::from_static_str("producer_byte_rate"));
            let entry = alter_client_quotas_request::EntryData::default().with_entity(vec![user]).with_ops(vec![rate]);
            body(version, AlterClientQuotasRequest::default().with_entries(vec![entry]))
        }
        ApiKey::SaslHandshake => body(version, SaslHandshakeRequest::default().with_mechanism(it.text())),
        ApiKey::SaslAuthenticate => body(version, SaslAuthenticateRequest::default()),
        ApiKey::DescribeUserScramCredentials => {
            body(version, DescribeUserScramCredentialsRequest::default().with_users(None))
        }
        ApiKey::AlterUserScramCredentials => {
            let user = alter_user_scram_credentials_request::ScramCredentialDeletion::default().with_name(it.text());
            body(version, AlterUserScramCredentialsRequest::default().with_deletions(vec![user.with_mechanism(1)]))
        }
        ApiKey::CreateDelegationToken if version >= 3 => {
            let owner = CreateDelegationTokenRequest::default().with_owner_principal_name(Some(it.text()));
            body(version, owner.with_owner_principal_type(Some(StrBytes::from_static_str("User"))))
        }
        ApiKey::CreateDelegationToken => body(version, CreateDelegationTokenRequest::default()),
        ApiKey::RenewDelegationToken => body(version, RenewDelegationTokenRequest::default()),
        ApiKey::ExpireDelegationToken => body(version, ExpireDelegationTokenRequest::default()),
        ApiKey::DescribeDelegationToken => body(version, DescribeDelegationTokenRequest::default().with_owners(None)),
        _ => None,
    }
}

fn nodes(key: ApiKey, version: i16, _: Thing) -> Option<Bytes> {
    match key {
        // With a reserved id: any other would get a different response each time.
        ApiKey::GetTelemetrySubscriptions => {
            body(version, GetTelemetrySubscriptionsRequest::default().with_client_instance_id(Uuid::from_u128(1)))
        }
        ApiKey::PushTelemetry => body(version, PushTelemetryRequest::default()),
        ApiKey::DescribeQuorum => {
            let partition = describe_quorum_request::PartitionData::default();
            let topic = describe_quorum_request::TopicData::default().with_partitions(vec![partition]);
            let topic = topic.with_topic_name(TopicName(StrBytes::from_static_str("__cluster_metadata")));
            body(version, DescribeQuorumRequest::default().with_topics(vec![topic]))
        }
        ApiKey::ApiVersions => {
            let name = StrBytes::from_static_str("tester");
            let request = ApiVersionsRequest::default().with_client_software_name(name.clone());
            body(version, request.with_client_software_version(name))
        }
        ApiKey::Envelope => body(version, EnvelopeRequest::default()),
        ApiKey::DescribeCluster => {
            body(version, DescribeClusterRequest::default().with_include_cluster_authorized_operations(true))
        }
        ApiKey::BrokerRegistration => body(version, BrokerRegistrationRequest::default().with_broker_id(BrokerId(77))),
        ApiKey::BrokerHeartbeat => body(version, BrokerHeartbeatRequest::default().with_broker_id(BrokerId(77))),
        ApiKey::UnregisterBroker => body(version, UnregisterBrokerRequest::default().with_broker_id(BrokerId(77))),
        ApiKey::AllocateProducerIds => {
            body(version, AllocateProducerIdsRequest::default().with_broker_id(BrokerId(77)))
        }
        ApiKey::AddRaftVoter => body(version, AddRaftVoterRequest::default().with_voter_id(77)),
        ApiKey::RemoveRaftVoter => body(version, RemoveRaftVoterRequest::default().with_voter_id(77)),
        _ => None,
    }
}
