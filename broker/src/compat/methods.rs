//! Former method names, kept for programs written against earlier releases.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::limits;

use crate::broker::Broker;
use crate::net::Registry;
use crate::net::response_queue::Answers;
use crate::partition::{IsrRequest, Partition, RoleTask, View};

/// [`RoleTask`].
pub type Duty = RoleTask;

/// [`IsrRequest`].
pub type Wish = IsrRequest;

impl View {
    /// [`View::role_tasks`].
    pub async fn duties(&self) -> Vec<(Arc<Partition>, RoleTask)> {
        self.role_tasks().await
    }

    /// [`View::isr_requests`].
    pub async fn wishes(&self) -> Vec<IsrRequest> {
        self.isr_requests().await
    }

    /// [`View::isr_requests_now`].
    pub fn wishes_now(&self) -> Vec<IsrRequest> {
        self.isr_requests_now()
    }
}

impl Partition {
    /// [`Partition::leadership_confirmed`].
    pub fn surely_leads(&self) -> bool {
        self.leadership_confirmed()
    }

    /// [`Partition::sent_to_follower`].
    pub fn follower_gets(self: &Arc<Self>, offset: i64) {
        self.sent_to_follower(offset);
    }

    /// [`Partition::update_replicas`].
    pub fn look_at_replicas(self: &Arc<Self>) {
        self.update_replicas();
    }
}

impl Registry {
    /// Waits until a connection is open, for at most `at_most`. Returns whether the registry stayed empty.
    pub async fn stay_empty(&self, at_most: Duration) -> bool {
        let connected = async {
            while self.count() == 0 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(at_most, connected).await.is_err()
    }

    /// Waits for `usual`, or for `at_most` if no connection is open in that time. Returns whether the registry stayed empty.
    pub async fn rest(&self, usual: Duration, at_most: Duration) -> bool {
        let due = tokio::time::sleep(usual);
        let stayed_empty = self.stay_empty(at_most).await;
        if !stayed_empty {
            due.await;
        }
        stayed_empty
    }
}

impl Answers {
    /// The length of [`Answers::out`]: the bytes that can be written now.
    pub fn ready_bytes(&self) -> usize {
        self.out.len()
    }
}

impl Broker {
    /// The KiB of the request budget that a frame of this size takes, at most the whole budget.
    pub fn request_budget_permits(&self, bytes: usize) -> u32 {
        let budget = self.config().queued_max_request_bytes.unwrap_or(limits::REQUEST_BUDGET_BYTES);
        u32::try_from(bytes.min(budget).div_ceil(1024)).unwrap_or(u32::MAX)
    }
}
