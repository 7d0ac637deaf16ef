//! The requests that a polling client was denied. A broker logs each denial, so repeating them floods its audit log.

use std::collections::HashMap;
use std::time::Duration;

use jackdaw_protocol::messages::{MetadataRequest, MetadataResponse, Request, ResponseError};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{Client, ClientError};

/// After this time, a request is sent again, because the ACLs may have changed.
const MAX_AGE: Duration = Duration::from_secs(10 * 60);
const MAX_ENTRIES: usize = 10_000;

/// The errors by API key and resource, each with its time. The resource is empty for the cluster.
#[derive(Default)]
pub(crate) struct Denials(Mutex<HashMap<(i16, String), (Instant, ClientError)>>);

impl ClientError {
    /// Whether the principal lacks a permission on the cluster, a topic or a group.
    pub fn is_denial(&self) -> bool {
        use ResponseError::{ClusterAuthorizationFailed, GroupAuthorizationFailed, TopicAuthorizationFailed};
        matches!(self.code(), Some(ClusterAuthorizationFailed | GroupAuthorizationFailed | TopicAuthorizationFailed))
    }
}

impl Client {
    /// The same client, which remembers denials from now on. Otherwise the methods below have no effect.
    pub fn remembering_denials(self) -> Client {
        Client { denials: Some(Denials::default()), ..self }
    }

    /// Lets all denied requests be sent again.
    pub fn forget_denials(&self) {
        self.denials.iter().for_each(|denials| denials.0.lock().clear());
    }

    /// The recent denial of this request for a resource.
    pub fn denial<R: Request>(&self, resource: &str) -> Option<ClientError> {
        let denials = self.denials.as_ref()?.0.lock();
        let (time, error) = denials.get(&(R::KEY, resource.to_owned()))?;
        (time.elapsed() < MAX_AGE).then(|| error.clone())
    }

    /// Remembers an error, if it is a denial.
    pub fn note_denial<R: Request>(&self, resource: &str, error: &ClientError) {
        let Some(denials) = self.denials.as_ref().filter(|_| error.is_denial()) else { return };
        let (mut denials, key) = (denials.0.lock(), (R::KEY, resource.to_owned()));
        if denials.len() < MAX_ENTRIES || denials.contains_key(&key) {
            denials.insert(key, (Instant::now(), error.clone()));
        }
    }

    pub(crate) fn note_denied_topics(&self, metadata: &MetadataResponse) {
        for topic in metadata.topics.iter().filter(|topic| self.denials.is_some() && topic.error_code != 0) {
            let Some(name) = topic.name.as_ref().map(|name| name.as_str()).filter(|name| !name.is_empty()) else {
                continue;
            };
            let error = ClientError::kafka(format!("topic {name}"), topic.error_code, None);
            self.note_denial::<MetadataRequest>(name, &error);
        }
    }

    /// Runs `send`, which sends this request for a resource, or else returns its recent denial.
    pub async fn unless_denied<R: Request, T>(
        &self,
        resource: &str,
        send: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        if let Some(error) = self.denial::<R>(resource) {
            return Err(error);
        }
        send.await.inspect_err(|error| self.note_denial::<R>(resource, error))
    }
}
