//! Finds the permissions that the mirror's principal lacks at the source, where no error would reveal that.

use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_security::acl::Operation;
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::Credentials;
use uuid::Uuid;

use super::{REQUEST_TIMEOUT, Source, SourceError, metadata_request, settings};

/// The last version of Metadata that reports the permissions on the cluster.
const CLUSTER_OPERATIONS_UNTIL: i16 = 10;

impl Source {
    /// The problem and its fix, if ListGroups may omit groups that the mirror's wildcards select. It omits none with Describe on
    /// the cluster. Otherwise the principal needs Describe on a group that matches and does not exist.
    pub(crate) async fn hidden_groups(&self, mirror: &Mirror) -> Result<Option<String>, SourceError> {
        let (wildcards, random) = (mirror.group_patterns.iter().filter(|it| it.contains(['*', '?'])), Uuid::new_v4());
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

    /// The command that gives the principal a permission.
    pub(crate) fn acl_command(&self, permission: &str) -> String {
        let user = match &self.config.login {
            Some(Login::With(Credentials::Password { name, is_token: false, .. }))
                if name.chars().all(|it| it.is_alphanumeric() || "._-@".contains(it)) =>
            {
                name
            }
            _ => "NAME",
        };
        format!("kafka-acls.sh --add --allow-principal User:{user} {permission}")
    }
}
