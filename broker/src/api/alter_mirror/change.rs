//! An AlterMirror request, validated and copied out of its frame.

use jackdaw_broker_core::controller::mirrors::{self, Definition, MirrorError, Plan, SourceTopic, Surroundings};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Cause, Mirror, MirrorState, Properties};
use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::{AlterMirrorRequest, StrBytes};

/// The most topics, or properties, in one request.
const MAX_ITEMS: usize = 100_000;
const MAX_LEFT_GROUPS: usize = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    Alter,
    Delete,
    Pause,
    Resume,
    Promote,
    Failover,
    Rewind,
}

/// The actions with their names in requests, and their verbs in the audit log.
const ACTIONS: [(Action, &str, &str); 8] = [
    (Action::Create, "create", "created"),
    (Action::Alter, "alter", "altered"),
    (Action::Delete, "delete", "deleted"),
    (Action::Pause, "pause", "paused"),
    (Action::Resume, "resume", "resumed"),
    (Action::Promote, "promote", "promoted"),
    (Action::Failover, "failover", "failed over"),
    (Action::Rewind, "rewind", "rewound"),
];

/// What a request wants changed.
pub(super) struct Change {
    pub(super) action: Action,
    /// The action in the past tense.
    pub(super) verb: &'static str,
    pub(super) name: String,
    pub(super) topics: Vec<String>,
    pub(super) validate_only: bool,
    definition: Definition,
    checked_partitions: Option<usize>,
    without_authorizer: bool,
}

impl Change {
    pub(super) fn parse(request: &AlterMirrorRequest) -> Result<Change, MirrorError> {
        let Some(&(action, name, verb)) = ACTIONS.iter().find(|(_, name, _)| *name == request.action.as_str()) else {
            let known = ACTIONS.map(|(_, name, _)| name).join(", ");
            let shown: String = request.action.chars().take(40).collect();
            return Err(MirrorError::Invalid(format!("{shown:?} is not an action on a mirror: use one of {known}")));
        };
        if request.topics.len().max(request.properties.as_ref().map_or(0, Vec::len)) > MAX_ITEMS {
            return Err(MirrorError::Invalid(format!("a request can have {MAX_ITEMS} topics or properties: split it")));
        }
        if request.left_groups.len() > MAX_LEFT_GROUPS {
            return Err(MirrorError::Invalid(format!("a promotion can leave {MAX_LEFT_GROUPS} groups: use patterns")));
        }
        if matches!(action, Action::Create | Action::Alter | Action::Delete) && !request.topics.is_empty() {
            return Err(MirrorError::Invalid(format!("{name} applies to the whole mirror: name no topics")));
        }
        let texts = |list: &Option<Vec<StrBytes>>| Some(list.as_ref()?.iter().map(ToString::to_string).collect());
        let definition = Definition {
            bootstrap_servers: texts(&request.bootstrap_servers),
            properties: request.properties.as_deref().map(properties).transpose()?,
            topic_patterns: texts(&request.topic_patterns),
            group_patterns: texts(&request.group_patterns),
            throttle: u64::try_from(request.throttle_bytes_per_second).ok(),
            failback: request.failback,
            forward: (request.forward >= 0).then_some(request.forward > 0),
        };
        Ok(Change {
            action,
            verb,
            name: request.name.to_string(),
            topics: request.topics.iter().map(|topic| topic.as_str().to_owned()).collect(),
            validate_only: request.validate_only,
            definition,
            checked_partitions: usize::try_from(request.checked_partitions).ok(),
            without_authorizer: request.without_authorizer,
        })
    }

    /// Whether the action succeeds although some topics have errors.
    pub(super) fn skips_topics(&self) -> bool {
        matches!(self.action, Action::Create | Action::Alter)
    }

    /// The mirror as it would be, if the decision needs to know its source. Other changes work without the source.
    pub(super) fn mirror_to_inspect(&self, image: &Image) -> Result<Option<Mirror>, MirrorError> {
        let Change { name, definition, .. } = self;
        match self.action {
            Action::Create => mirrors::defined(image, name, definition).map(Some),
            Action::Alter => {
                let Definition { bootstrap_servers, properties, topic_patterns, failback, .. } = definition;
                let is_needed =
                    bootstrap_servers.is_some() || properties.is_some() || topic_patterns.is_some() || *failback;
                Ok(Some(mirrors::altered(image, name, definition)?).filter(|it| is_needed || it.forward))
            }
            Action::Rewind => {
                // These are recreated, whether or not they still match the mirror's patterns.
                let recreated = image.mirrors.topics_of(name).filter(|(_, topic)| {
                    let cause = topic.problem.as_ref().map(|problem| problem.cause);
                    topic.state == MirrorState::Failed
                        && matches!(
                            cause,
                            Some(Cause::TombstonesExpired | Cause::SourceRecreated | Cause::SourceDeleted)
                        )
                });
                let names = recreated.filter_map(|(id, _)| Some(image.topic_by_id(id)?.name.to_string()));
                let topic_patterns: Vec<String> = names.collect();
                let mirror = image.mirrors.get(name).filter(|_| !topic_patterns.is_empty());
                Ok(mirror.map(|mirror| Mirror { topic_patterns, forward: false, ..mirror.clone() }))
            }
            Action::Delete | Action::Pause | Action::Resume | Action::Promote | Action::Failover => Ok(None),
        }
    }

    /// For a cluster without an authorizer: rejects a change after which the mirror begins to forward with credentials,
    /// unless the request allows that. A mirror that already does so can still be altered, for example to rotate its password.
    pub(super) fn check_lent_credentials(&self, image: &Image, changed: &Mirror) -> Result<(), MirrorError> {
        let lends_already = image.mirrors.get(&self.name).is_some_and(Mirror::forwards_with_credentials);
        if !changed.forwards_with_credentials() || lends_already || self.without_authorizer {
            return Ok(());
        }
        Err(MirrorError::Invalid(
            "this cluster has no authorizer, so forwarding would let each of its clients write to the source as the mirror's \
             principal: set authorizer.class.name on all nodes and run `jackdaw mirror copy-acls`, or pass \
             --without-authorizer"
                .to_owned(),
        ))
    }

    pub(super) fn decide(
        &self,
        catalog: &Catalog,
        surroundings: &Surroundings<'_>,
        source_cluster_id: &str,
        source: &[SourceTopic],
    ) -> Result<Plan, MirrorError> {
        let Change { name, topics, definition, .. } = self;
        match self.action {
            Action::Create => mirrors::create(catalog, surroundings, name, definition, source_cluster_id, source),
            Action::Alter => mirrors::alter(catalog, surroundings, name, definition, source),
            Action::Delete => mirrors::delete(catalog, name),
            Action::Pause => mirrors::pause(catalog, name, topics),
            Action::Resume => mirrors::resume(catalog, name, topics),
            Action::Promote => mirrors::promote(catalog, name, topics, self.checked_partitions),
            Action::Failover => mirrors::failover(catalog, name, topics),
            Action::Rewind => {
                mirrors::check_compared(catalog.image(), name, topics)?;
                mirrors::rewind(catalog, surroundings, name, topics, source)
            }
        }
    }
}

fn properties(list: &[MirrorProperty]) -> Result<Properties, MirrorError> {
    let entry = |property: &MirrorProperty| match String::from_utf8(property.value.to_vec()) {
        Ok(value) => Ok((property.name.to_string(), value)),
        Err(_) => {
            let shown: String = property.name.chars().take(100).collect();
            Err(MirrorError::Invalid(format!("the value of property {shown:?} is not UTF-8: send stores as PEM")))
        }
    };
    list.iter().map(entry).collect::<Result<_, _>>().map(Properties)
}
