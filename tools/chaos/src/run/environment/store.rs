//! The object store of a run: a mock S3 server in this process.
//!
//! Every node reaches it on its own 127.0.0.1. In a node's namespace, a relay process listens there and forwards through
//! the switch, so faults of the network affect the store's traffic too.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener as StdListener};
use std::process::{Child, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use jackdaw_tiered::mock::MockS3;
use jackdaw_tiered::store_settings;
use tokio::net::{TcpListener, TcpStream};

use super::namespaces::{self, Namespace};
use crate::run::exit::{RunError, block_on, finish};

/// The pause after a failed `accept`.
const BACKOFF: Duration = Duration::from_millis(20);

/// Forward the connections of a node to the object store of its run
#[derive(Debug, Args)]
pub(crate) struct RelayArgs {
    /// Port of the store
    port: u16,
}

/// The server, and the relays to it.
pub(crate) struct ObjectStore {
    pub(crate) s3: Arc<MockS3>,
    relays: Vec<Child>,
}

impl ObjectStore {
    pub(crate) fn start<'a>(namespaces: impl Iterator<Item = &'a Namespace>) -> Result<ObjectStore, RunError> {
        let failed = |error| RunError::system("cannot start the object store", error);
        let mut store = ObjectStore { s3: Arc::new(MockS3::start().map_err(failed)?), relays: Vec::new() };
        let (address, program) = (store.s3.address(), std::env::current_exe().map_err(failed)?);
        for namespace in namespaces {
            let mut command = namespace.command(&program);
            command.args(["chaos", "relay", &address.port().to_string()]).stdin(Stdio::null());
            store.relays.push(command.spawn().map_err(failed)?);
        }
        if !store.relays.is_empty() {
            tokio::spawn(forward(listen(on_switch(address.port())).map_err(failed)?, address));
        }
        Ok(store)
    }

    /// The settings of a node. Timeouts and intervals are short, so that a run has many uploads and sweeps, and the cache
    /// is small, so that reads reach the store.
    pub(crate) fn broker_settings(&self) -> Vec<String> {
        let timing = [
            "remote.log.storage.request.timeout.ms=3000",
            "remote.log.manager.task.interval.ms=300",
            "remote.log.checkpoint.interval.ms=1000",
            "remote.log.sweep.grace.ms=4000",
            "remote.log.cache.bytes=16777216",
        ];
        store_settings::lines(&self.s3.config()).into_iter().chain(timing.map(str::to_owned)).collect()
    }
}

impl Drop for ObjectStore {
    fn drop(&mut self) {
        for relay in &mut self.relays {
            let _ = relay.kill();
            let _ = relay.wait();
        }
    }
}

/// Runs `jackdaw chaos relay` until it is killed.
pub(crate) fn relay(args: &RelayArgs) -> ExitCode {
    finish(block_on(async {
        // Outside a run, the harness's address may belong to another host.
        if !namespaces::is_inside() {
            return Err(RunError::Broken("only `jackdaw chaos run` starts a relay".to_owned()));
        }
        let listener = listen((Ipv4Addr::LOCALHOST, args.port).into());
        forward(listener.map_err(|error| RunError::system("cannot listen", error))?, on_switch(args.port)).await;
        Ok(true)
    }))
}

/// A port of the harness in the run's own network.
fn on_switch(port: u16) -> SocketAddr {
    (Ipv4Addr::new(10, 77, 0, namespaces::HARNESS), port).into()
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = StdListener::bind(address)?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

async fn forward(listener: TcpListener, to: SocketAddr) {
    loop {
        let Ok((mut client, _)) = listener.accept().await else {
            tokio::time::sleep(BACKOFF).await;
            continue;
        };
        tokio::spawn(async move {
            let mut server = TcpStream::connect(to).await?;
            client.set_nodelay(true)?;
            server.set_nodelay(true)?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await
        });
    }
}
