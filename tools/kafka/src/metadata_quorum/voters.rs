//! `kafka-metadata-quorum add-controller` and `remove-controller`.

use std::collections::BTreeMap;
use std::path::Path;

use jackdaw_admin::topics::id_text;
use jackdaw_client::{read_properties, text};
use jackdaw_commands::cluster::quorum::{directory_id, send_add_voter, send_remove_voter};
use jackdaw_protocol::messages::add_raft_voter_request::Listener;
use jackdaw_protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::CliError;
use serde::Deserialize;
use uuid::Uuid;

use super::endpoint;
use crate::bootstrap::Bootstrap;
use crate::cluster::unregister_controller;
use crate::options::{Options, usage};
use crate::printing::{joined, print};

/// Shorter than the client's own timeout, so that the controller's error arrives.
const TIMEOUT_MS: i32 = 25_000;

/// The configuration file of the controller to add.
struct Config<'a>(&'a BTreeMap<String, String>);

impl Config<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    fn list(&self, key: &str) -> impl Iterator<Item = &str> {
        self.get(key).unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    fn invalid(&self, key: &str, expected: &str) -> CliError {
        let value = self.get(key).unwrap_or_default();
        usage(format!(
            "{key} is '{value}' in --command-config, but must be {expected}: pass the configuration file of the new \
             controller"
        ))
    }

    fn node_id(&self) -> Result<i32, CliError> {
        let id = self.get("node.id").and_then(|id| id.parse().ok()).filter(|id| *id >= 0);
        let id = id.ok_or_else(|| self.invalid("node.id", "a node id"))?;
        if !self.list("process.roles").any(|role| role == "controller") {
            return Err(self.invalid("process.roles", "a list that includes controller"));
        }
        Ok(id)
    }

    /// The id with which the node votes. Jackdaw stores it with the quorum's log, and Kafka in `meta.properties`.
    fn directory_id(&self) -> Result<Uuid, CliError> {
        #[derive(Deserialize)]
        struct Identity {
            directory: Uuid,
        }
        let directory =
            self.get("metadata.log.dir").or_else(|| self.list("log.dirs").next()).or_else(|| self.get("log.dir"));
        let directory = Path::new(directory.ok_or_else(|| self.invalid("log.dirs", "the node's log directories"))?);
        let identity = directory.join("quorum/quorum.json");
        let id = if identity.exists() {
            let identity = serde_json::from_str::<Identity>(&input_file::read(&identity)?);
            identity.map(|it| it.directory).map_err(|error| error.to_string())
        } else {
            let properties = read_properties(&directory.join("meta.properties"));
            properties.and_then(|it| directory_id(it.get("directory.id").map_or("", String::as_str)))
        };
        id.map_err(|reason| {
            usage(format!(
                "No directory id found in {}: {reason}; start the new controller, and run this command on its machine",
                directory.display()
            ))
        })
    }

    /// The controller listeners, with their advertised addresses where they have some.
    fn listeners(&self) -> Result<Vec<Listener>, CliError> {
        let listener = |name: &str| {
            let all = self.list("advertised.listeners").chain(self.list("listeners"));
            let found = all.filter_map(|it| it.split_once("://")).find(|(known, _)| known.eq_ignore_ascii_case(name));
            let address = found.and_then(|(_, address)| jackdaw_protocol::address::split(address));
            let expected = || self.invalid("listeners", &format!("a list that includes {name}://HOST:PORT"));
            let (host, port) = address.ok_or_else(expected)?;
            let host = if host.is_empty() { "localhost" } else { host };
            Ok(Listener::default().with_name(text(&name.to_uppercase())).with_host(text(host)).with_port(port))
        };
        if self.list("controller.listener.names").next().is_none() {
            return Err(self.invalid("controller.listener.names", "the name of a listener"));
        }
        self.list("controller.listener.names").map(listener).collect()
    }
}

pub(super) async fn add(bootstrap: &Bootstrap, options: &Options) -> Result<(), CliError> {
    options.required("command-config")?;
    let config = Config(&bootstrap.properties);
    let (id, directory, listeners) = (config.node_id()?, config.directory_id()?, config.listeners()?);
    let endpoints = joined(listeners.iter().map(|it| endpoint(&it.name, &it.host, it.port)), ", ");
    let request = AddRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_timeout_ms(TIMEOUT_MS)
        .with_voter_id(id)
        .with_voter_directory_id(directory)
        .with_listeners(listeners);
    let verb = if options.has("dry-run") {
        "DRY RUN of adding"
    } else {
        send_add_voter(&bootstrap.client().await?, &request).await?;
        "Added"
    };
    print(&format!("{verb} controller {id} with directory id {} and endpoints: {endpoints}", id_text(directory)))
}

pub(super) async fn remove(bootstrap: &Bootstrap, options: &Options) -> Result<(), CliError> {
    let id: i32 = options.required_parsed("controller-id")?;
    if id < 0 {
        return Err(usage(format!("--controller-id {id} is negative: `describe --status` lists the voters")));
    }
    let directory = directory_id(options.required("controller-directory-id")?).map_err(|reason| {
        usage(format!("--controller-directory-id: {reason}; `describe --status` lists the voters"))
    })?;
    let request =
        RemoveRaftVoterRequest::default().with_cluster_id(None).with_voter_id(id).with_voter_directory_id(directory);
    let verb = if options.has("dry-run") {
        "DRY RUN of removing"
    } else {
        send_remove_voter(&bootstrap.client().await?, &request).await?;
        "Removed"
    };
    print(&format!("{verb} KRaft controller {id} with directory id {}", id_text(directory)))?;
    if !options.has("unregister") {
        return Ok(());
    }
    let verb = if options.has("dry-run") {
        "DRY RUN of unregistering"
    } else {
        unregister_controller(&bootstrap.client().await?, id).await?;
        "Unregistered"
    };
    print(&format!("{verb} KRaft controller {id}"))
}
