//! Where partitions begin and end, asked of the broker that leads them.

use std::collections::BTreeMap;

use super::start::{Bounds, Start};
use crate::{Client, ClientError, EARLIEST, LATEST};

/// Where reading of a partition begins, and where the records end that are there now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Range {
    /// The log start offset.
    pub first: i64,
    pub offset: i64,
    pub end: i64,
}

/// The range of each partition that can be found, and what went wrong with the others.
pub async fn find(
    client: &Client,
    leader: i32,
    topic: &str,
    starts: &BTreeMap<i32, Start>,
    isolation: i8,
) -> (BTreeMap<i32, Range>, Result<(), ClientError>) {
    let at = |time: i64| starts.keys().map(|&index| (index, time)).collect::<Vec<_>>();
    let (mut bounds, mut timed) = (Bounds { starts: BTreeMap::new(), ends: BTreeMap::new() }, BTreeMap::new());
    let first = client.list_offsets_at(leader, topic, &at(EARLIEST), isolation, &mut bounds.starts).await;
    let last = client.list_offsets_at(leader, topic, &at(LATEST), isolation, &mut bounds.ends).await;
    let time =
        |(&index, start): (&i32, &Start)| if let Start::Time(time) = start { Some((index, *time)) } else { None };
    let times: Vec<(i32, i64)> = starts.iter().filter_map(time).collect();
    let by_time = match times.is_empty() {
        true => Ok(()),
        false => client.list_offsets_at(leader, topic, &times, isolation, &mut timed).await,
    };
    let range = |(&index, &start): (&i32, &Start)| {
        let (first, end) = (*bounds.starts.get(&index)?, *bounds.ends.get(&index)?);
        let offset = match (start, timed.get(&index)) {
            (Start::Time(_), None) => return None,
            (_, Some(&offset)) if offset >= 0 => offset,
            _ => bounds.place(index, start),
        };
        Some((index, Range { first, offset, end }))
    };
    (starts.iter().filter_map(range).collect(), first.and(last).and(by_time))
}
