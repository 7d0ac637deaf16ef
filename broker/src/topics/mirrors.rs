//! Commits the active controller's decisions about mirrors.

use jackdaw_broker_core::controller::mirrors::{self, MirrorError, Plan, Report, Surroundings};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::MirrorState;
use jackdaw_broker_core::metadata::{growth, record_versions};

use super::Topics;
use super::commands::check_with;
use super::error::ChangeError;
use super::metadata_store::Writer;

impl Topics {
    /// Decides a change of mirrors under the command lock, commits it unless `validate_only`, and waits until it is
    /// published here. Blocks the thread.
    ///
    /// # Errors
    /// The outer one: the plan was not committed, or only its first commands were. The inner one is that of `decide`.
    pub(crate) fn change_mirror(
        &self,
        validate_only: bool,
        decide: impl FnOnce(&Catalog, &Surroundings<'_>) -> Result<Plan, MirrorError>,
    ) -> Result<Result<Plan, MirrorError>, ChangeError> {
        self.command(|writer| {
            let (catalog, config) = (self.store.active_catalog()?, self.store.config.load_full());
            let mut decided = {
                let check_configs = check_with(&config, &catalog);
                let rules = self.rules(catalog.image(), &config, &check_configs);
                let now_ms = self.store.clock.now_ms();
                decide(&catalog, &Surroundings { rules: &rules, limits: &config.memory, now_ms })
            };
            if let Ok(plan) = &mut decided {
                mirrors::tier_new_topics(plan, &config);
            }
            match &decided {
                // The plan has checked its topics against the limits. Only the first command changes the mirror itself.
                Ok(plan) if validate_only => {
                    plan.commands
                        .iter()
                        .take(1)
                        .try_for_each(|it| growth::check(catalog.image(), it, &config.memory))?;
                    for records in &plan.commands {
                        let voters = || self.store.quorum.voters_read();
                        record_versions::check(catalog.image(), records, self.store.node_id, voters)?;
                    }
                }
                Ok(plan) => {
                    writer.catalog = catalog;
                    self.commit_plan(writer, plan)?;
                }
                Err(_) => {}
            }
            Ok(decided)
        })
    }

    /// Applies the reports of a broker, without waiting for their publication. Returns false if `epoch` is not its broker
    /// epoch. Blocks the thread.
    pub(crate) fn report_mirrors(&self, broker: i32, epoch: i64, reports: &[Report]) -> Result<bool, ChangeError> {
        let mut writer = self.store.lock();
        writer.catalog = self.store.active_catalog()?;
        if writer.catalog.image().broker_of_epoch(broker, epoch).is_none() {
            return Ok(false);
        }
        let plan = mirrors::report(&writer.catalog, broker, reports);
        self.commit_plan(&mut writer, &plan).map(|()| true)
    }

    fn commit_plan(&self, writer: &mut Writer<'_>, plan: &Plan) -> Result<(), ChangeError> {
        for records in &plan.commands {
            let before = writer.catalog.image().clone();
            self.store.commit(writer, records.clone())?;
            log_changes(&before, writer.catalog.image());
        }
        Ok(())
    }
}

/// Logs each mirror and mirror topic whose state has changed.
fn log_changes(before: &Image, after: &Image) {
    for (mirror, old, new) in after.mirrors.by_name.changes_since(&before.mirrors.by_name) {
        match (old, new) {
            (None, Some(new)) => tracing::info!(mirror, source = ?new.bootstrap_servers, "created a mirror"),
            (_, Some(new)) => tracing::info!(mirror, state = %new.state, "changed a mirror"),
            (_, None) => tracing::info!(mirror, "deleted a mirror"),
        }
    }
    for (id, old, new) in after.mirrors.topics.changes_since(&before.mirrors.topics) {
        let (Some(new), Some(topic)) = (new, after.topic_by_id(*id)) else { continue };
        let (mirror, topic, state) = (new.mirror.as_str(), &*topic.name, new.state);
        let is_new_problem = old.is_none_or(|old| old.problem != new.problem);
        match &new.problem {
            Some(problem) if is_new_problem => {
                let (cause, reason) = (problem.cause.name(), problem.reason.as_str());
                match state {
                    MirrorState::Failed => tracing::error!(mirror, topic, cause, reason, "a mirror topic has failed"),
                    _ => tracing::warn!(mirror, topic, cause, reason, "a mirror topic is incomplete"),
                }
            }
            _ if old.is_none_or(|old| old.state != state) => {
                tracing::info!(mirror, topic, %state, "a mirror topic has a new state");
            }
            _ => {}
        }
    }
}
