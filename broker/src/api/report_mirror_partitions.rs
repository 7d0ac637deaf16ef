//! ReportMirrorPartitions, 0: what the leaders of mirror partitions have observed. Only the controller serves it. The API
//! is specific to Jackdaw.

use jackdaw_broker_core::controller::mirrors::Report;
use jackdaw_protocol::messages::report_mirror_partitions_request::MirrorPartitionReport;
use jackdaw_protocol::messages::{ReportMirrorPartitionsRequest, ReportMirrorPartitionsResponse, ResponseError};
use jackdaw_security::acl::Operation;

use super::{Context, Handler, Reply, errors};

impl Handler for ReportMirrorPartitionsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ReportMirrorPartitionsResponse> {
        let code = apply(&self, ctx).err().map_or(0, |error| error.code());
        Reply::Now(ReportMirrorPartitionsResponse::default().with_error_code(code))
    }
}

fn apply(request: &ReportMirrorPartitionsRequest, ctx: &Context<'_>) -> Result<(), ResponseError> {
    ctx.check_cluster(Operation::ClusterAction).map_err(|denied| denied.error)?;
    let reports: Vec<Report> = request.partitions.iter().filter_map(report).collect();
    let (broker, topics) = (ctx.broker, &ctx.broker.topics);
    match broker.blocking(|| topics.report_mirrors(request.broker_id, request.broker_epoch, &reports)) {
        Ok(true) => Ok(()),
        Ok(false) => Err(ResponseError::StaleBrokerEpoch),
        Err(error) => Err(errors::change(&error).error),
    }
}

/// None for an event that only a later release knows: it must not hold up the others.
fn report(partition: &MirrorPartitionReport) -> Option<Report> {
    let event = serde_json::from_str(partition.event.as_str()).ok()?;
    Some(Report { topic: partition.topic_id, partition: partition.index, leader_epoch: partition.leader_epoch, event })
}
