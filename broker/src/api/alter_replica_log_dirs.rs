//! AlterReplicaLogDirs, 0 to 2: moves partitions between the log directories of this broker (KIP-113).
//!
//! The answer says that a move has begun; DescribeLogDirs shows how far it is. A partition that does not exist is refused,
//! but its directory is remembered for when it is made.

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use jackdaw_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, StrBytes, TopicName};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};
use crate::topics::MoveError;

impl Handler for AlterReplicaLogDirsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterReplicaLogDirsResponse> {
        let mut wanted: BTreeMap<TopicName, BTreeMap<i32, StrBytes>> = BTreeMap::new();
        for dir in self.dirs {
            for topic in dir.topics {
                // One that is named twice goes to the directory named last.
                let moves = topic.partitions.into_iter().map(|partition| (partition, dir.path.clone()));
                wanted.entry(topic.name).or_default().extend(moves);
            }
        }
        let allowed = ctx.check_cluster(Operation::Alter).map_err(|denied| denied.error.code());
        let begin = |(topic, moves)| begin(topic, moves, allowed, ctx);
        let results = ctx.broker.blocking(|| wanted.into_iter().map(begin).collect());
        Reply::Now(AlterReplicaLogDirsResponse::default().with_results(results))
    }
}

fn begin(
    topic: TopicName,
    moves: BTreeMap<i32, StrBytes>,
    allowed: Result<(), i16>,
    ctx: &Context<'_>,
) -> AlterReplicaLogDirTopicResult {
    let can_be = names::check(&topic).is_ok();
    let begin = |(partition, dir): (i32, StrBytes)| {
        let begin = || match can_be {
            true => ctx.broker.topics.move_partition(&topic, partition, &dir),
            false => Err(MoveError::UnknownPartition),
        };
        let begun = allowed.and_then(|()| begin().map_err(|error| errors::move_partition(&error).code()));
        let code = begun.err().unwrap_or(0);
        AlterReplicaLogDirPartitionResult::default().with_partition_index(partition).with_error_code(code)
    };
    let partitions = moves.into_iter().map(begin).collect();
    AlterReplicaLogDirTopicResult::default().with_topic_name(topic).with_partitions(partitions)
}
