//! A model of the compacted topic `table`: all that was written to it, from which follows what a consumer must find.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_protocol::records;
use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::messages::TransactionalId;
use jackdaw_test_support::{Client, Cluster, requests, transactions};

use crate::tiered::restore::wait_served;
use crate::tiered::support::until;

pub(super) const TABLE: &str = "table";
const READ_COMMITTED: i8 = 1;

struct Write {
    key: String,
    value: Option<String>,
    /// Each transaction has its own.
    producer: Option<i64>,
}

#[derive(Default)]
pub(super) struct Table {
    writes: BTreeMap<i64, Write>,
    committed: BTreeSet<i64>,
    pub(super) start: i64,
}

fn batch_of(key: &str, value: Option<&str>) -> Batch {
    value.map_or_else(|| Batch::tombstone(key), |value| Batch::of([value]).key(key))
}

impl Table {
    /// Returns the offset.
    pub(super) fn write(&mut self, client: &mut Client, key: &str, value: Option<&str>, producer: Option<i64>) -> i64 {
        let mut batch = batch_of(key, value);
        if let Some(id) = producer {
            let sequence = self.writes.values().filter(|write| write.producer == producer).count();
            batch = batch.producer(id, 0, sequence as i32).transactional();
        }
        let request = requests::produce_request(TABLE, 0, -1, batch.bytes())
            .with_transactional_id(producer.map(|_| TransactionalId(requests::text("writer"))));
        let response = client.call(11, &request).responses.remove(0).partition_responses.remove(0);
        assert_eq!(response.error_code, 0);
        self.writes
            .insert(response.base_offset, Write { key: key.to_owned(), value: value.map(str::to_owned), producer });
        response.base_offset
    }

    /// Writes to the current leader, and retries as a producer does. A leader fails a write while it reaches neither the active
    /// controller nor a follower, as during the election of a controller. The table must have no transactions.
    pub(super) fn produce(&mut self, cluster: &Cluster, key: &str, value: Option<&str>) {
        let first = self.writes.last_key_value().map_or(0, |(offset, _)| offset + 1);
        let acknowledged = cluster.produce(TABLE, 0, &batch_of(key, value));
        assert!(acknowledged >= first, "offset {acknowledged} was acknowledged twice");
        // The attempts that failed may have been appended too.
        for offset in first..=acknowledged {
            self.writes.insert(offset, Write { key: key.to_owned(), value: value.map(str::to_owned), producer: None });
        }
    }

    /// Writes a value that fills half a segment.
    pub(super) fn put(&mut self, client: &mut Client, key: &str) -> i64 {
        self.write(client, key, Some(&format!("{:<400}", self.writes.len())), None)
    }

    pub(super) fn end(&mut self, client: &mut Client, producer: i64, commit: bool) {
        assert_eq!(transactions::end(client, TABLE, producer, commit), 0);
        self.committed.extend(commit.then_some(producer));
    }

    pub(super) fn truncate(&mut self, end: i64) {
        self.writes.retain(|offset, _| *offset < end);
    }

    /// Writes until compaction has removed the record at `offset`.
    pub(super) fn compact_away(&mut self, client: &mut Client, offset: i64) {
        until(&format!("compaction to remove offset {offset}"), || {
            self.put(client, "filler");
            requests::fetch(client, TABLE, 0, offset).iter().all(|record| record.offset != offset).then_some(())
        });
    }

    /// Checks the offset and the value of each key, and that no transaction is open.
    pub(super) fn check(&self, client: &mut Client) {
        let visible =
            self.writes.range(self.start..).filter(|(_, it)| it.producer.is_none_or(|id| self.committed.contains(&id)));
        let mut expected: BTreeMap<_, _> = visible.map(|(offset, it)| (&it.key, (*offset, it.value.clone()))).collect();
        let (mut found, mut next, end) = (BTreeMap::new(), self.start, wait_served(client, TABLE));
        while next < end {
            let data = transactions::fetch(client, 12, TABLE, READ_COMMITTED, next, 1 << 20);
            assert_eq!((data.error_code, data.log_start_offset, data.last_stable_offset), (0, self.start, end));
            let (aborted, bytes) = (transactions::aborted(&data).unwrap_or_default(), data.records.unwrap());
            for record in batch::read(bytes.clone()) {
                let Some(write) = self.writes.get(&record.offset) else {
                    assert_eq!(record.key.unwrap()[0], 0, "offset {} is no marker, and was not written", record.offset);
                    continue;
                };
                if aborted.iter().all(|(producer, _)| Some(*producer) != write.producer) {
                    found.insert(&write.key, (record.offset, record.value.is_some().then(|| record.text().to_owned())));
                }
            }
            next = records::Batch::split_all(bytes).last().unwrap().unwrap().header().last_offset() + 1;
        }
        for table in [&mut expected, &mut found] {
            table.retain(|_, (_, value)| value.as_mut().map(|text| text.truncate(text.trim_end().len())).is_some());
        }
        assert_eq!(found, expected);
    }
}
