//! DescribeUserScramCredentials, 0 (KIP-554): for which mechanisms users have credentials, and of how many iterations.

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::access::ScramCredential;
use jackdaw_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use jackdaw_protocol::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ResponseError, StrBytes,
};
use jackdaw_security::acl::Operation;

use super::errors::Failure;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};
use crate::authentication::scram_users::{NOBODY, mechanism};

/// Kafka's numbers of the mechanisms.
const MECHANISMS: [i8; 2] = [1, 2];

impl Handler for DescribeUserScramCredentialsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeUserScramCredentialsResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            return Reply::Now(failed(denied));
        }
        let image = ctx.broker.topics.image();
        let known = &image.access.scram;
        // How often each is asked for.
        let mut users: BTreeMap<StrBytes, usize> = BTreeMap::new();
        for user in self.users.into_iter().flatten() {
            *users.entry(user.name).or_default() += 1;
        }
        if users.is_empty() {
            let all = known.keys().filter(|name| *name != NOBODY);
            users = all.map(|name| (StrBytes::from_string(name.clone()), 1)).collect();
        }
        let results = users.into_iter().map(|(user, times)| {
            let credentials = known.get(&*user).filter(|_| &*user != NOBODY);
            let result = DescribeUserScramCredentialsResult::default().with_user(user.clone());
            match credentials {
                _ if times > 1 => {
                    let twice = "Cannot describe SCRAM credentials for the same user twice in a single request: ";
                    refused(result, ResponseError::DuplicateResource, format!("{twice}{}", &*user))
                }
                None => {
                    let unknown = "Attempt to describe a user credential that does not exist: ";
                    refused(result, ResponseError::ResourceNotFound, format!("{unknown}{}", &*user))
                }
                Some(credentials) => result.with_error_message(None).with_credential_infos(infos(credentials)),
            }
        });
        Reply::Now(match ResponseLimit::new(ctx).collect(results) {
            Ok(results) => DescribeUserScramCredentialsResponse::default().with_results(results),
            Err(too_large) => failed(too_large.into()),
        })
    }
}

fn failed(failure: Failure) -> DescribeUserScramCredentialsResponse {
    let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
    DescribeUserScramCredentialsResponse::default().with_error_code(failure.error.code()).with_error_message(message)
}

fn infos(credentials: &BTreeMap<String, ScramCredential>) -> Vec<CredentialInfo> {
    let info = |code: i8| {
        let credential = credentials.get(mechanism(code)?.name())?;
        Some(CredentialInfo::default().with_mechanism(code).with_iterations(credential.iterations))
    };
    MECHANISMS.into_iter().filter_map(info).collect()
}

fn refused(
    result: DescribeUserScramCredentialsResult,
    error: ResponseError,
    message: String,
) -> DescribeUserScramCredentialsResult {
    result.with_error_code(error.code()).with_error_message(Some(StrBytes::from_string(message)))
}
