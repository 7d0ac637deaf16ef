//! The last step before a forwarding mirror stops: its leaders delay their writes, so that both logs can end at the same offset.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_protocol::messages::DescribeMirrorsRequest;

use super::{Checked, Goal, NotReady};
use crate::broker::Broker;
use crate::mirror::source::{Isolation, topic_name};

/// The stop needs the rest of the leaders' delay.
const TIMEOUT: Duration = Duration::from_secs(3);

impl Checked {
    /// Delays the forwarded writes, and checks that nothing is left to copy. It does nothing for a mirror that forwards none.
    pub(crate) async fn delay_writes(&mut self, broker: &Arc<Broker>) -> Result<(), NotReady> {
        let Checked { source, promotion, .. } = &*self;
        if promotion.topics.is_empty() || !promotion.image.mirrors.get(&promotion.name).is_some_and(|it| it.forward) {
            return Ok(());
        }
        let (metadata, incomplete) = promotion.compare_topics(source).await?;
        if !incomplete.is_empty() {
            return Err(NotReady::Topics(incomplete));
        }
        let topics = promotion.topics.iter().map(|(topic, _)| topic);
        let leaders = topics.clone().flat_map(|topic| &topic.partitions).map(|it| it.leader).collect();
        let request =
            DescribeMirrorsRequest::default().with_delay_writes_of(topics.map(|it| topic_name(&it.name)).collect());
        let delayed = async {
            promotion.describe(broker, leaders, request).await?;
            let ends = source.ends(&metadata, Isolation::ReadUncommitted).await?;
            promotion.check_copies(broker, &ends, Goal::Reached, incomplete).await.map(|()| ends)
        };
        let late = |_| NotReady::Unknown(format!("the forwarded writes did not complete within {TIMEOUT:?}"));
        self.ends = tokio::time::timeout(TIMEOUT, delayed).await.map_err(late)??;
        Ok(())
    }
}
