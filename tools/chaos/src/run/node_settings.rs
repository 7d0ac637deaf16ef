//! The settings that make a node part of a test cluster. The chaos run, the operator's trials and the simulation add their own.

/// A node's position in its cluster.
#[derive(Debug)]
pub struct NodeSettings {
    pub id: usize,
    /// The `HOST:PORT` of its listener for clients and brokers, if it is a broker.
    pub broker: Option<String>,
    /// That of its controller listener, if it is a controller.
    pub controller: Option<String>,
    /// The ids of the voters, and the addresses at which this node reaches them.
    pub voters: Vec<(usize, String)>,
    pub log_dirs: Vec<String>,
    /// The partitions of each internal topic.
    pub internal_partitions: usize,
    /// Their replication factor.
    pub internal_replicas: usize,
}

impl NodeSettings {
    /// Lines of a properties file, which Apache Kafka accepts too.
    pub fn lines(&self) -> Vec<String> {
        let broker = self.broker.iter().map(|address| ("broker", format!("PLAINTEXT://{address}")));
        let controller = self.controller.iter().map(|address| ("controller", format!("CONTROLLER://{address}")));
        let (roles, listeners): (Vec<_>, Vec<_>) = broker.chain(controller).unzip();
        let voters = Vec::from_iter(self.voters.iter().map(|(id, address)| format!("{id}@{address}")));
        let mut lines = vec![
            format!("node.id={}", self.id),
            format!("process.roles={}", roles.join(",")),
            format!("listeners={}", listeners.join(",")),
            "controller.listener.names=CONTROLLER".to_owned(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
            format!("controller.quorum.voters={}", voters.join(",")),
            format!("log.dirs={}", self.log_dirs.join(",")),
            "group.initial.rebalance.delay.ms=0".to_owned(),
        ];
        for topic in ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"] {
            lines.push(format!("{topic}.num.partitions={}", self.internal_partitions));
            lines.push(format!("{topic}.replication.factor={}", self.internal_replicas));
        }
        lines
    }
}
