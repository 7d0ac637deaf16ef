//! Finds the copy of the Schema Registry that a restore brings back.

use jackdaw_broker_core::config::schemas::{TOPIC, TOPIC_SETTINGS, is_managed};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_schemas::registry::{Registry, SKIPPED_IDS};
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::schemas::SchemasId;
use jackdaw_tiered::{Error, Store};
use uuid::Uuid;

use super::source::{Checkpoint, failed};

pub(super) struct Schemas {
    pub(super) topic_id: Uuid,
    pub(super) registry: Registry,
    /// The offset of `_schemas` up to which the copy reaches.
    pub(super) end_offset: i64,
    /// Why this is not the newest copy, if it is not.
    pub(super) loss: Option<String>,
}

impl Schemas {
    /// The newest copy of the checkpoint's cluster, even for an older checkpoint. `None` if the cluster had no built-in registry.
    pub(super) async fn read(store: &Store, checkpoint: &Checkpoint) -> Result<Option<Schemas>, CliError> {
        let mut copies = SchemasId::list(store).await.map_err(failed)?;
        copies.sort_unstable();
        let topic = checkpoint.image.topic(TOPIC);
        // The registry may have created or adopted its topic after the checkpoint.
        let later =
            copies.iter().filter(|(id, time_ms)| id.owner == checkpoint.id.owner && *time_ms >= checkpoint.time_ms);
        let later = later.max_by_key(|(_, time_ms)| *time_ms).map(|(id, _)| id.topic_id);
        let Some(topic_id) = topic.filter(|it| is_managed(&it.configs)).map(|it| it.id).or(later) else {
            return Ok(None);
        };
        let (mut registry, mut loss, mut end_offset) = (None, None, 0);
        let of_topic = copies.iter().rev().map(|(id, _)| *id).filter(|id| id.topic_id == topic_id);
        let (own, others): (Vec<_>, Vec<_>) = of_topic.partition(|id| checkpoint.shares_cluster_with(id.owner));
        for id in own {
            match id.get(store).await {
                Ok(copy) => {
                    registry =
                        Some(Registry::from_backup(&copy).map_err(|error| failed(format!("{}: {error}", id.key())))?);
                    end_offset = id.end_offset;
                    break;
                }
                Err(error @ Error::Corrupt { .. }) => {
                    loss = Some(format!("the latest schemas are unreadable ({error})"))
                }
                Err(error) => return Err(failed(error)),
            }
        }
        let loss =
            loss.or_else(|| registry.is_none().then(|| "the bucket lacks the Schema Registry's schemas".to_owned()));
        let mut registry = registry.unwrap_or_default();
        // Clients may know the ids that an earlier attempt has assigned.
        for id in others {
            match id.get(store).await {
                Ok(copy) => registry.skip_ids_of(&Registry::from_backup(&copy).unwrap_or_default()),
                Err(Error::NotFound { .. } | Error::Corrupt { .. }) => {}
                Err(error) => return Err(failed(error)),
            }
        }
        registry.skip_ids(Uuid::new_v4().as_u128() as u32);
        Ok(Some(Schemas { topic_id, registry, end_offset, loss }))
    }

    /// The changes that give `image` the topic. It begins with one replica, and the controller adds the others.
    pub(super) fn topic_records(&self, image: &Image) -> Vec<Record> {
        let (id, known) = (self.topic_id, image.topic(TOPIC));
        let same = known.filter(|it| it.id == id && image.mirrors.read_only(id).is_none());
        let mut configs = same.map(|it| it.configs.clone()).unwrap_or_default();
        let settings = TOPIC_SETTINGS.into_iter().chain([("min.insync.replicas", "1")]);
        configs.extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
        if same.is_some() {
            return vec![Record::TopicConfigsChanged { id, configs }];
        }
        let assignments = vec![image.brokers.keys().take(1).copied().collect()];
        let created = Record::TopicCreated { name: TOPIC.to_owned(), id, assignments, configs };
        known.map(|it| Record::TopicRemoved { id: it.id }).into_iter().chain([created]).collect()
    }

    pub(super) fn note(&self) -> String {
        let count = self.registry.version_count();
        let loss = self.loss.as_ref().map(|it| format!("{it}; ")).unwrap_or_default();
        format!("{loss}{TOPIC} is restored with {count} schema versions, and at least {SKIPPED_IDS} ids are skipped")
    }

    /// Stores the skipped ids, so that a second restore skips further ones.
    pub(super) async fn upload(&self, store: &Store, owner: u32) -> Result<(), CliError> {
        let id = SchemasId { topic_id: self.topic_id, owner, leader_epoch: 0, end_offset: 0 };
        id.put(store, &self.registry.to_backup()).await.map_err(failed)
    }
}
