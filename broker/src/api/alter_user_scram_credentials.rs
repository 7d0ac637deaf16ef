//! AlterUserScramCredentials, 0 (KIP-554): gives users credentials for SCRAM, or takes them away. The client has salted the
//! password: it is never sent.
//!
//! Unlike Kafka, this rejects the deletion of a credential that a node authenticates with, and deletes a removed user's tokens.
//! A change of such a credential succeeds with a warning as its message.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use jackdaw_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ResponseError, StrBytes,
};
use jackdaw_security::acl::Operation;
use jackdaw_security::sasl::Mechanism;

use super::create_acls::check_count;
use super::errors::{self, Failure};
use super::shared::response_budget::Room;
use super::{Context, Forwarded, Handler, Reply};
use crate::authentication::scram_users::{self, NotAltered, ScramChange};

const USED_BY_NODES: &str = "nodes of the cluster authenticate with this credential. If the password is new, they cannot reconnect \
                             until all have restarted with it. To avoid that, set the old password again, and move the nodes to \
                             a second user";

impl Handler for AlterUserScramCredentialsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<AlterUserScramCredentialsResponse> {
        let count = self.deletions.len() + self.upsertions.len();
        if let Err(failure) = ctx.check_cluster(Operation::Alter).and_then(|()| check_count(count)) {
            return Reply::Now(self.refuse(ctx.api_version, failure.error, &failure.message.unwrap_or_default()));
        }
        let deletions = self.deletions.iter().map(|one| (one.name.to_string(), one.mechanism, ScramChange::Delete));
        let upsertions = self.upsertions.iter().map(|one| {
            let (salt, salted_password) = (one.salt.to_vec(), one.salted_password.to_vec());
            let change = match one.field(fields::IMPORTED_ITERATIONS) {
                Some(iterations) => ScramChange::Import { iterations, salt, keys: salted_password },
                None => ScramChange::Upsert { iterations: one.iterations, salt, salted_password },
            };
            (one.name.to_string(), one.mechanism, change)
        });
        let changes: Vec<_> = deletions.chain(upsertions).collect();
        let (broker, config) = (ctx.broker, ctx.broker.config.load_full());
        let changed = broker.blocking(|| {
            broker.topics.change(|catalog| {
                let image = catalog.image();
                scram_users::alter(&image.access, changes, |user, mechanism| {
                    broker.authentication.is_node_credential(&config, image, user, mechanism)
                })
            })
        });
        Reply::Now(match changed {
            Ok(results) => {
                tell(ctx, &self, &results);
                let image = broker.topics.image();
                let of_nodes = self.upsertions.iter().filter(|one| {
                    let is_used = |it| broker.authentication.is_node_credential(&config, &image, &one.name, it);
                    scram_users::mechanism(one.mechanism).is_some_and(is_used)
                });
                let of_nodes: BTreeSet<&str> = of_nodes.map(|one| one.name.as_str()).collect();
                let results = results.into_iter().map(|(user, altered)| {
                    if altered.is_ok() && of_nodes.contains(user.as_str()) {
                        tracing::warn!(user, "a SCRAM credential was set: {USED_BY_NODES}");
                        return result(user, None).with_error_message(Some(StrBytes::from_static_str(USED_BY_NODES)));
                    }
                    result(user, altered.err().map(failure))
                });
                AlterUserScramCredentialsResponse::default().with_results(results.collect())
            }
            Err(error) => {
                let failure = errors::change(&error);
                self.refuse(ctx.api_version, failure.error, &failure.message.unwrap_or_default())
            }
        })
    }
}

/// The audit log has whose credentials changed.
fn tell(
    ctx: &Context<'_>,
    request: &AlterUserScramCredentialsRequest,
    results: &BTreeMap<String, Result<(), NotAltered>>,
) {
    let removed = request.deletions.iter().map(|one| ("removed", &one.name, one.mechanism));
    let set = request.upsertions.iter().map(|one| ("set", &one.name, one.mechanism));
    for (what, user, mechanism) in removed.chain(set).filter(|(_, user, _)| results.get(user.as_str()) == Some(&Ok(())))
    {
        let mechanism = scram_users::mechanism(mechanism).map_or("", Mechanism::name);
        ctx.tell_set(what, &format!("{mechanism} credential"), &format!("user {user}"));
    }
}

impl Forwarded for AlterUserScramCredentialsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> AlterUserScramCredentialsResponse {
        let deleted = self.deletions.into_iter().map(|one| one.name);
        let mut users: Vec<_> = deleted.chain(self.upsertions.into_iter().map(|one| one.name)).collect();
        users.sort_unstable();
        users.dedup();
        let (failure, mut room) = (Failure::with(error, message.to_owned()), Room::for_messages());
        let results = users.into_iter().map(|user| {
            let result = AlterUserScramCredentialsResult::default().with_user(user);
            result.with_error_code(error.code()).with_error_message(room.message(&failure))
        });
        AlterUserScramCredentialsResponse::default().with_results(results.collect())
    }
}

fn failure(why: NotAltered) -> Failure {
    let error = match why {
        NotAltered::Twice | NotAltered::Exists => ResponseError::DuplicateResource,
        NotAltered::NoName
        | NotAltered::NameTooLong
        | NotAltered::TooFew
        | NotAltered::TooMany
        | NotAltered::WrongKeySize => ResponseError::UnacceptableCredential,
        NotAltered::UnknownMechanism => ResponseError::UnsupportedSaslMechanism,
        NotAltered::NotThere => ResponseError::ResourceNotFound,
        NotAltered::UsedByNode => ResponseError::PolicyViolation,
    };
    Failure::with(error, why.to_string())
}

fn result(user: String, failure: Option<Failure>) -> AlterUserScramCredentialsResult {
    let result = AlterUserScramCredentialsResult::default().with_user(StrBytes::from_string(user));
    match failure {
        None => result.with_error_message(None),
        Some(failure) => {
            let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
            result.with_error_code(failure.error.code()).with_error_message(message)
        }
    }
}
