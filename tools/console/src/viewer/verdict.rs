//! The doctor's diagnosis, for its own page and for the overview's verdict.
//!
//! A diagnosis needs many more requests than the rest of the overview. So the overview shows the latest one, and renews it
//! in the background: periodically, and at once if the cluster's status contradicts it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_admin::doctor::{self, Diagnosis};
use jackdaw_admin::status::Status;

use super::{Shared, Viewer};

/// A diagnosis is renewed after this many times as long as it took, within the limits below.
const PERIOD_FACTOR: u32 = 20;
const MIN_PERIOD: Duration = Duration::from_secs(10);
const MAX_PERIOD: Duration = Duration::from_secs(120);
/// How long the overview waits if it has no diagnosis to show.
const WAIT: Duration = Duration::from_millis(1500);

/// A diagnosis with its time.
#[derive(Clone)]
pub(super) struct Diagnosed {
    diagnosis: Arc<Diagnosis>,
    finished: Instant,
    period: Duration,
}

impl Viewer {
    pub(crate) async fn diagnosis(&self) -> Shared<Diagnosis> {
        let (client, mut took) = (self.client().await?, None);
        let diagnose = async {
            let started = Instant::now();
            doctor::diagnose(&client).await.inspect(|_| took = Some(started.elapsed()))
        };
        let diagnosis = self.diagnosis.get(Box::pin(diagnose)).await?;
        if let Some(took) = took {
            let period = (took * PERIOD_FACTOR).clamp(MIN_PERIOD, MAX_PERIOD);
            let diagnosed = Diagnosed { diagnosis: Arc::clone(&diagnosis), finished: Instant::now(), period };
            *self.diagnosed.lock() = Some(diagnosed);
        }
        Ok(diagnosis)
    }

    /// A recent diagnosis that agrees with `status`. `None` while the first such one is still running.
    pub(crate) async fn recent_diagnosis(self: &Arc<Viewer>, status: &Status) -> Option<Arc<Diagnosis>> {
        let latest = |periods: u32| {
            let latest = self.diagnosed.lock().clone()?;
            let is_recent = latest.finished.elapsed() < latest.period * periods;
            (is_recent && latest.diagnosis.agrees_with(status)).then_some(latest.diagnosis)
        };
        if let Some(diagnosis) = latest(1) {
            return Some(diagnosis);
        }
        let viewer = Arc::clone(self);
        let renewal = tokio::spawn(async move { viewer.diagnosis().await.is_ok() });
        if let Some(diagnosis) = latest(2) {
            return Some(diagnosis);
        }
        let _ = tokio::time::timeout(WAIT, renewal).await;
        latest(1)
    }
}
