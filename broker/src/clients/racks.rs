//! Counts the record bytes that cross racks, by topic and cause.
//!
//! The broker that receives a Produce or responds to a fetch counts its bytes, so each transfer counts once in the cluster.
//! Callers check [`Clients::rack`](super::Clients::rack) first: a broker without a rack counts nothing.

use std::net::IpAddr;

use jackdaw_broker_core::config::Config;

use crate::partition::View;
use crate::partition::fetch_set::{Client, FetchSet, Round};
use crate::partition::traffic::{Cause, Locality};

/// Where a client is according to `client.rack.networks`.
pub(crate) fn locate(config: &Config, address: IpAddr) -> Locality {
    let Some(own) = &config.broker_rack else { return Locality::Unknown };
    compare(own, config.rack_of_address(address).as_deref())
}

fn compare(own: &str, peer: Option<&str>) -> Locality {
    match peer {
        Some(rack) if rack == own => Locality::SameRack,
        Some(_) => Locality::OtherRack,
        None => Locality::Unknown,
    }
}

/// Where the client of the current task's connection is.
pub(crate) fn of_connection() -> Locality {
    let mut locality = Locality::Unknown;
    super::monitor::with(|monitor| locality = monitor.locality);
    locality
}

/// Where the sender of a Fetch is. Its `client.rack` overrides its address, which may be that of a proxy.
pub(crate) fn of_fetcher(own: &str, client: &Client, view: &View) -> Locality {
    match (client.follower, &client.rack) {
        (Some(Ok((id, _))), _) => compare(own, view.brokers().get(&id).and_then(|broker| broker.rack.as_deref())),
        (_, Some(rack)) => compare(own, Some(rack)),
        _ => of_connection(),
    }
}

/// Counts a round that is sent to `client`.
pub(crate) fn count_fetch(locality: Locality, client: &Client, set: &FetchSet, round: &Round) {
    if locality == Locality::SameRack {
        return;
    }
    for visit in &round.visits {
        let Some(read) = visit.result.as_ref().ok().filter(|read| !read.records.is_empty()) else { continue };
        let Some(partition) = set.partition(visit.slot) else { continue };
        let fetch_offset = set.partitions.entry(visit.slot).wanted().params.fetch_offset;
        let cause = match client.follower {
            None => Cause::Consume,
            Some(_) if read.has_pointers => Cause::DisklessPointers,
            Some(_) if fetch_offset < read.offsets.high_watermark => Cause::CatchUp,
            Some(_) if read.is_fallback => Cause::DisklessFallback,
            Some(_) => Cause::Replication,
        };
        partition.traffic().add_transfer(locality, cause, read.records.len());
    }
}
