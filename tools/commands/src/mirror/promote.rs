//! Waits until a mirror can be promoted. The broker decides that; the command only ends the wait early for a running producer.

use std::time::Duration;

use jackdaw_admin::mirrors::change::{self, Effect};
use jackdaw_admin::mirrors::{Mirror, MirrorTopic};
use jackdaw_client::{Client, human, pattern};
use jackdaw_protocol::mirror_state::MirrorState;
use jackdaw_terminal::output::{self, CliError};
use tokio::time::Instant;

use super::change::{Order, topic_errors};
use super::find;

const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// A write that preceded the command may be seen this long after its start.
const GRACE_MS: i64 = 2_000;

/// Sends a promotion once it is valid. Keeps `mirror` up to date.
pub(super) async fn promote(
    client: &Client,
    order: &Order<'_>,
    mirror: &mut Mirror,
    validate_only: bool,
) -> Result<Effect, CliError> {
    let (started, mut is_announced) = (Instant::now(), false);
    let copied = order.topics(mirror).into_iter().filter(|it| it.is(MirrorState::Mirroring));
    let quiet_ms = copied.map(|it| it.quiet_ms().unwrap_or(0)).min().unwrap_or(i64::MAX);
    let left_ms = order.change.conditions.quiet_ms.saturating_sub(quiet_ms).max(0);
    let limit = order.timeout + Duration::from_millis(left_ms.unsigned_abs());
    loop {
        let is_late = started.elapsed() >= limit + if left_ms > 0 { 2 * POLL_INTERVAL } else { Duration::ZERO };
        let mut effect = change::send(client, &order.change, true).await?;
        let elapsed_ms = started.elapsed().as_millis() as i64;
        // The check has found the groups that are skipped, which a stopped mirror no longer lists.
        *mirror = find(client, order.change.mirror).await?;
        if effect.rejection.is_none() && !validate_only {
            effect = change::send(client, &order.change, false).await?;
        }
        if !effect.is_retriable() || is_late {
            return Ok(effect);
        }
        let is_written = |topic: &&MirrorTopic| topic.last_write_ms().is_some_and(|ms| ms < elapsed_ms - GRACE_MS);
        let written = Vec::from_iter(order.topics(mirror).into_iter().filter(is_written).map(|it| it.name.as_str()));
        if !written.is_empty() {
            topic_errors(&effect).iter().for_each(|error| output::complain(&output::visible(error)));
            let topics = pattern::some(&written);
            return Err(CliError::Failed(format!(
                "the source still receives records in {topics}: stop its producers first; nothing was promoted"
            )));
        }
        if !std::mem::replace(&mut is_announced, true) {
            let mut obstacles = topic_errors(&effect);
            obstacles.extend(effect.rejection.iter().filter(|_| effect.topics.is_empty()).map(ToString::to_string));
            let limit = human::duration(limit.as_secs() as i64 * 1000);
            obstacles
                .iter()
                .for_each(|it| output::complain(&output::visible(&format!("waiting for up to {limit}: {it}"))));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
