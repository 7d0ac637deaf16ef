//! Where reading begins.

use std::collections::BTreeMap;

use crate::{Client, ClientError, EARLIEST, LATEST};

/// Where reading of a partition begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// The first record there is.
    Beginning,
    /// The next record to come.
    End,
    /// So many records before the end.
    BeforeEnd(i64),
    /// This offset.
    Offset(i64),
    /// The first record at or after this time, in ms since 1970.
    Time(i64),
    /// Where a group stands, whatever is there now.
    Committed(i64),
}

/// Reads `N`, `-N`, `beginning` or `end`.
pub fn parse_offset(text: &str) -> Result<Start, String> {
    match text {
        "beginning" | "start" | "earliest" => return Ok(Start::Beginning),
        "end" | "latest" => return Ok(Start::End),
        _ => {}
    }
    let number: i64 =
        text.parse().map_err(|_| "give an offset, -N for the last N records, beginning, or end".to_owned())?;
    if text.starts_with('-') { Ok(Start::BeforeEnd(number.saturating_neg())) } else { Ok(Start::Offset(number)) }
}

/// The first and the next offset of partitions.
pub struct Bounds {
    pub starts: BTreeMap<i32, i64>,
    pub ends: BTreeMap<i32, i64>,
}

impl Bounds {
    /// Asks the brokers.
    pub async fn fetch(client: &Client, topic: &str, partitions: &[i32], isolation: i8) -> Result<Bounds, ClientError> {
        let at = |time: i64| partitions.iter().map(|&index| (index, time)).collect::<Vec<_>>();
        let starts = client.list_offsets(topic, &at(EARLIEST), isolation).await?;
        let ends = client.list_offsets(topic, &at(LATEST), isolation).await?;
        Ok(Bounds { starts, ends })
    }

    /// The offset of a start that needs no look-up by time, within the records there are.
    pub fn place(&self, partition: i32, start: Start) -> i64 {
        let first = self.starts.get(&partition).copied().unwrap_or(0);
        let next = self.ends.get(&partition).copied().unwrap_or(first);
        match start {
            Start::Beginning => first,
            Start::End | Start::Time(_) => next,
            Start::BeforeEnd(count) => next.saturating_sub(count).max(first),
            // An offset that is gone or not there yet is brought to the nearest one; kcat would go to its reset policy.
            Start::Offset(offset) => offset.clamp(first, next.max(first)),
            Start::Committed(offset) => offset,
        }
    }
}

/// The offset of `start` in each partition.
pub async fn resolve(
    client: &Client,
    topic: &str,
    partitions: &[i32],
    start: Start,
    isolation: i8,
) -> Result<(BTreeMap<i32, i64>, Bounds), ClientError> {
    let bounds = Bounds::fetch(client, topic, partitions, isolation).await?;
    let timed = match start {
        Start::Time(time) => {
            let wanted: Vec<(i32, i64)> = partitions.iter().map(|&index| (index, time)).collect();
            client.list_offsets(topic, &wanted, isolation).await?
        }
        _ => BTreeMap::new(),
    };
    let place = |&index: &i32| {
        let offset = timed.get(&index).copied().filter(|&offset| offset >= 0);
        (index, offset.unwrap_or_else(|| bounds.place(index, start)))
    };
    let offsets = partitions.iter().map(place).collect();
    Ok((offsets, bounds))
}

#[cfg(test)]
mod tests;
