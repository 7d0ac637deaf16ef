//! Sends events of mirror partitions to the active controller.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::Report;
use jackdaw_protocol::messages::report_mirror_partitions_request::MirrorPartitionReport;
use jackdaw_protocol::messages::{ReportMirrorPartitionsRequest, StrBytes};

use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::errors::reason;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns when the controller has applied the reports. Repeating them is harmless.
pub(crate) async fn send(broker: &Arc<Broker>, reports: &[Report]) -> Result<(), String> {
    let mut request = ReportMirrorPartitionsRequest::default()
        .with_broker_id(broker.node_id())
        .with_broker_epoch(broker.lifecycle.epoch());
    for report in reports {
        let event = serde_json::to_string(&report.event).map_err(|error| error.to_string())?;
        let partition = MirrorPartitionReport::default().with_topic_id(report.topic).with_index(report.partition);
        request
            .partitions
            .push(partition.with_leader_epoch(report.leader_epoch).with_event(StrBytes::from_string(event)));
    }
    match call_controller(broker, &request, TIMEOUT).await.map_err(|error| error.to_string())?.error_code {
        0 => Ok(()),
        code => Err(reason(code, None)),
    }
}
