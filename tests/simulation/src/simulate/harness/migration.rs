//! The steps of a migration. Without one, they do nothing.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Harness;
use crate::Result;
use crate::workloads::migration::{self, Migration, Side};

/// How long a node may still be shutting down, or a command electing a leader, after a recovery.
const SETTLING: Duration = Duration::from_secs(5);

impl Harness<'_, '_> {
    /// Requires that each client completes a new round, on this side if one is given.
    pub(super) async fn expect_migrating_clients(&mut self, absent: Option<usize>, side: Option<Side>) -> Result {
        let since = Instant::now();
        self.expect_migration(absent, |it| it.stalled_client(since, side)).await
    }

    pub(super) async fn move_clients(&mut self) -> Result {
        if self.migration.as_mut().is_some_and(Migration::begin_final_move) {
            self.expect_migrating_clients(None, Some(Side::Local)).await?;
        }
        Ok(())
    }

    /// The clients move first, so that no shrunk plan leaves a producer at the source.
    pub(super) async fn stop_mirror(&mut self, action: &'static str) -> Result {
        self.move_clients().await?;
        self.migration.iter_mut().for_each(|it| it.stop_mirror(action));
        Ok(())
    }

    /// One step, so that no shrunk plan has a fault meanwhile.
    pub(super) async fn expect_smooth_promotion(&mut self, since: i64) -> Result {
        self.move_clients().await?;
        self.expect_recovery(since).await?;
        sleep(SETTLING).await;
        self.expect_recovery(since).await?;
        self.migration.iter().for_each(|it| drop(it.take_disturbance()));
        self.stop_mirror(migration::PROMOTE).await?;
        self.expect_recovery(since).await?;
        let error = self.migration.as_ref().and_then(Migration::take_disturbance);
        error.map_or(Ok(()), |error| Err(format!("a promotion without faults disturbed a producer: {error}").into()))
    }

    /// Completes the migration, and compares the logs of both clusters with what they have acknowledged.
    pub(super) async fn verify_migration(&mut self) -> Result {
        self.stop_mirror(migration::PROMOTE).await?;
        self.expect_migration(None, Migration::pending_stop).await?;
        self.migration.iter_mut().for_each(Migration::stop_clients);
        self.expect_migration(None, |it| it.is_busy().then(|| "a migrating client does not stop".to_owned())).await?;
        self.migration.iter_mut().for_each(Migration::check_logs);
        self.expect_migration(None, |it| it.is_busy().then(|| "the mirrored topic is unreadable".to_owned())).await?;
        self.migration = None;
        Ok(())
    }

    pub(super) async fn expect_migration(
        &mut self,
        absent: Option<usize>,
        problem: impl Fn(&Migration) -> Option<String>,
    ) -> Result {
        if self.migration.is_none() {
            return Ok(());
        }
        self.expect(absent, async |it| it.migration.as_ref().and_then(&problem)).await
    }
}
