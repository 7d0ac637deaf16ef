//! The clients that have recently waited for the brokers' disks.

use jackdaw_protocol::disk_wait_report::{DiskWait, DiskWaitReport};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeClientsResponse;

use crate::survey::{Cause, Unknown};

/// The waits of one client for one topic, on one broker.
#[derive(Debug, Clone, Default)]
pub struct Waited {
    pub(crate) broker: i32,
    pub wait: DiskWait,
    /// The part of the last seconds in which it was waiting, from 0 to 1.
    pub share: f64,
}

/// The waits on the brokers that have responded to DescribeClients.
#[derive(Debug, Clone, Default)]
pub struct DiskWaits {
    pub waits: Vec<Waited>,
    /// The brokers that report no waits, as before 0.5.0, or only some.
    pub unknown: Vec<Unknown>,
}

impl DiskWaits {
    pub(super) fn add(&mut self, broker: i32, response: &DescribeClientsResponse) {
        let unknown = |cause, reason| Unknown::because(format!("the disk waits on broker {broker}"), cause, reason);
        let Some(report) = response.field(fields::DISK_WAITS).and_then(|it| it.parse::<DiskWaitReport>().ok()) else {
            return self.unknown.push(unknown(Cause::Unsupported, "the broker does not report them"));
        };
        if report.is_truncated {
            self.unknown.push(unknown(Cause::Limited, "more clients and topics have waited than the broker tracks"));
        }
        let window_ms = report.window_ms.max(1) as f64;
        let waited = |wait: DiskWait| Waited { broker, share: wait.waited_ms as f64 / window_ms, wait };
        self.waits.extend(report.waits.into_iter().map(waited));
    }
}
