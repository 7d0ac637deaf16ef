//! PrepareHandover, 0: the active controller is about to move these leaderships, and waits until the ISR has what acks=1 has
//! acknowledged. The response names the partitions that need longer. The API is specific to Jackdaw.

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::{PrepareHandoverRequest, PrepareHandoverResponse};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply};
use crate::control_plane::handover;

impl Handler for PrepareHandoverRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<PrepareHandoverResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::ClusterAction) {
            return Reply::Now(PrepareHandoverResponse::default().with_error_code(denied.error.code()));
        }
        let led = self.partitions.iter().filter_map(|it| {
            let partition = ctx.broker.topics.partition_by_id(it.topic_id, it.partition_index)?;
            partition.leads_in(it.leader_epoch).then_some(partition)
        });
        let pending = handover::begin(led.collect(), handover::RESPOND_AFTER);
        Reply::later(async move {
            let catching_up = pending.await.iter().map(|it| (it.topic_id(), it.index())).collect();
            PrepareHandoverResponse::default().with_nondefault(fields::CATCHING_UP, catching_up)
        })
    }
}
