//! The replicas that a topic throttles (`leader.replication.throttled.replicas` and its counterpart).

/// Which replicas a topic throttles: `*`, or `partition:broker` for each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Throttled {
    /// None.
    #[default]
    None,
    /// All.
    All,
    /// These, as partition and broker.
    These(Vec<(i32, i32)>),
}

impl Throttled {
    /// Reads the setting; a value that is not understood was refused when it was set.
    #[must_use]
    pub fn parse(entries: &[&str]) -> Throttled {
        if entries.iter().any(|entry| entry.trim() == "*") {
            return Throttled::All;
        }
        let pair = |entry: &&str| {
            let (partition, broker) = entry.trim().split_once(':')?;
            Some((partition.parse().ok()?, broker.parse().ok()?))
        };
        match entries.iter().filter_map(pair).collect::<Vec<_>>() {
            these if these.is_empty() => Throttled::None,
            these => Throttled::These(these),
        }
    }

    /// Whether a broker's replica of a partition is meant.
    #[must_use]
    pub fn contains(&self, partition: i32, broker: i32) -> bool {
        match self {
            Throttled::None => false,
            Throttled::All => true,
            Throttled::These(these) => these.contains(&(partition, broker)),
        }
    }
}

#[cfg(test)]
mod tests;
