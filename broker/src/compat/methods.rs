//! Names that programs of earlier releases use.

use std::sync::Arc;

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
