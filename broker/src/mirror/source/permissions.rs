//! Finds the permissions that the mirror's principal lacks at the source, where no error would reveal that.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_protocol::messages::{HeartbeatRequest, ResponseError};
use jackdaw_security::acl::Operation;
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::Credentials;
use uuid::Uuid;

use super::{REQUEST_TIMEOUT, Source, SourceError, SourceGroup, Stability, group_id, metadata_request, settings};

/// The last version of Metadata that reports the permissions on the cluster.
const CLUSTER_OPERATIONS_UNTIL: i16 = 10;

impl Source {
    /// The problem and its fix, if ListGroups may omit groups that the mirror's wildcards select. It omits none with Describe on
    /// the cluster. Otherwise the principal needs Describe on a group that matches and does not exist.
    pub(crate) async fn hidden_groups(&self, mirror: &Mirror) -> Result<Option<String>, SourceError> {
        let wildcards = mirror.group_patterns.iter().filter(|it| it.contains(['*', '?']) && !it.starts_with('!'));
        let random = Uuid::new_v4();
        let names = Vec::from_iter(wildcards.map(|it| it.replace('?', "_").replace('*', &random.to_string())));
        if names.is_empty() {
            return Ok(None);
        }
        let connection = self.candidates().into_iter().next().ok_or_else(settings::no_servers)?;
        let request = metadata_request(Some(&[])).with_include_cluster_authorized_operations(true);
        let response = connection.call_in(&request, CLUSTER_OPERATIONS_UNTIL, REQUEST_TIMEOUT).await?;
        let allowed = u32::try_from(response.cluster_authorized_operations).unwrap_or(0);
        if allowed & Operation::Describe.bit() != 0 || connection.denied_groups(names).await?.is_empty() {
            return Ok(None);
        }
        Ok(Some(format!(
            "the principal cannot list all groups at the source, so some may lack their offsets here: name the groups with \
             `alter --groups`, or run there: {}",
            self.acl_command("--operation Describe --group '*'")
        )))
    }

    /// Checks that the principal may write these topics, and commit for the mirror's groups that consume them.
    pub(crate) async fn check_forwarding(&self, mirror: &Mirror, topics: &[Arc<str>]) -> Result<(), SourceError> {
        let check = |permission: &str, kind: &str, denied: &[Arc<str>]| {
            let (names, resource) = match denied {
                [] => return Ok(()),
                [name] if is_plain(name) => (format!("{kind} {name}"), &**name),
                [name] => (format!("{kind} {name:?}"), "*"),
                [name, others @ ..] => (format!("{kind} {name:?} and {} more", others.len()), "*"),
            };
            let command = self.acl_command(&format!("--operation {permission} --{kind} '{resource}'"));
            Err(SourceError::Settings(format!(
                "forwarding needs the {permission} permission on {names}, which the principal lacks: run there: {command}"
            )))
        };
        let metadata = self.permissions(topics).await?;
        let denied = topics.iter().filter(|name| metadata.topic(name).is_some_and(|it| it.denies(Operation::Write)));
        check("Write", "topic", &Vec::from_iter(denied.cloned()))?;
        let (topics, mut denied) = (HashMap::from_iter(topics.iter().map(|name| (name.clone(), ()))), Vec::new());
        for connection in self.brokers() {
            let mut groups =
                connection.groups(&|name| mirror.matches_group(name), &topics, &Stability::Ignored).await?;
            groups.retain(|group| !group.is_share_group && group.offsets.as_ref().is_ok_and(|it| !it.is_empty()));
            // The heartbeat of an unknown member needs the same permission as a commit, and changes nothing.
            let probe = |group: &SourceGroup| HeartbeatRequest::default().with_group_id(group_id(&group.id));
            let (probes, mut responses) = (Vec::from_iter(groups.iter().map(probe)), Vec::new());
            connection.call_all(&probes, &mut responses).await?;
            let is_denied = |code| code == ResponseError::GroupAuthorizationFailed.code();
            denied.extend(groups.into_iter().zip(responses).filter(|it| is_denied(it.1.error_code)).map(|it| it.0.id));
        }
        check("Read", "group", &denied)
    }

    /// The command that gives the principal a permission.
    pub(crate) fn acl_command(&self, permission: &str) -> String {
        let user = match &self.config.login {
            Some(Login::With(Credentials::Password { name, is_token: false, .. })) if is_plain(name) => name,
            _ => "NAME",
        };
        format!("kafka-acls.sh --add --allow-principal User:{user} {permission}")
    }
}

/// Whether a name means itself in a shell.
fn is_plain(name: &str) -> bool {
    name.chars().all(|it| it.is_alphanumeric() || "._-@".contains(it))
}
