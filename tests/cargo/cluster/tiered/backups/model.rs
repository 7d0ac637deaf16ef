//! Random writes, transactions, changes of settings, crashes and restores. A restore at any time must give the table as it was
//! at the restored end offset. `JACKDAW_BACKUP_SEEDS=100` runs more histories.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::*;
use crate::tiered::restore::jackdaw;

const RESTORES: usize = 2;
const STEPS: usize = 200;

struct Run {
    random: DefaultHasher,
    table: Table,
    open: Vec<i64>,
    producers: i64,
}

impl Run {
    fn below(&mut self, limit: usize) -> usize {
        limit.hash(&mut self.random);
        self.random.finish() as usize % limit
    }

    fn step(&mut self, client: &mut Client, bucket: &Bucket) {
        // Some keys are rare, so that no later write hides a wrong value.
        let keys = [4, 60][self.below(2)];
        let (key, value) = (self.below(keys).to_string(), format!("{:<200}", self.below(1_000_000)));
        let (value, choice) = ((self.below(4) > 0).then_some(value.as_str()), self.below(6));
        match self.below(100) {
            0..8 if self.open.len() < 3 => {
                self.producers += 1;
                self.open.push(self.producers);
                self.table.write(client, &key, value, Some(self.producers));
            }
            8..22 if !self.open.is_empty() => {
                let (producer, commit) = (self.open.remove(choice % self.open.len()), self.below(2) == 0);
                self.table.end(client, producer, commit);
            }
            22..26 => requests::alter_topic(client, TABLE, &[(INTERVAL, ["1", PAUSED][choice % 2])]),
            26..28 => {
                let policy = if choice == 0 { "delete" } else { "compact,delete" };
                requests::alter_topic(client, TABLE, &[("cleanup.policy", policy)]);
            }
            28 if choice < 2 => {
                ["false", "true"].into_iter().for_each(|it| requests::alter_topic(client, TABLE, &[(ENABLE, it)]))
            }
            29 if self.open.is_empty() => {
                self.table.start += (wait_served(client, TABLE) - self.table.start) / 4;
                requests::delete_records(client, TABLE, 0, self.table.start);
            }
            30..35 => {
                requests::alter_topic(client, TABLE, &[(INTERVAL, "1")]);
                let stable = transactions::fetch(client, 12, TABLE, 1, self.table.start, 1).last_stable_offset;
                wait_restorable(bucket, "the stable records", |it| end_offset(it, TABLE) >= Some(stable));
            }
            _ => {
                self.table.write(client, &key, value, self.open.get(choice).copied());
            }
        }
    }
}

fn run(seed: u64) {
    println!("seed {seed}");
    let bucket = Bucket::new();
    let options = || options(&bucket).set("remote.log.sweep.grace.ms", 200);
    let (mut broker, mut client, table) = start_with_table(options());
    let (mut run, mut dirs) = (Run { random: DefaultHasher::new(), table, open: Vec::new(), producers: 0 }, Vec::new());
    seed.hash(&mut run.random);
    for _ in 0..RESTORES {
        (0..STEPS).for_each(|_| run.step(&mut client, &bucket));
        broker.kill();
        let summary = wait_restorable(&bucket, "anything", |_| true);
        run.table.truncate(end_offset(&summary, TABLE).unwrap());
        run.table.start = summary["topics"][0]["partitions"][0]["log_start_offset"].as_i64().unwrap();
        run.open.clear();
        let (new, dir) = restored(&bucket, options(), TABLE);
        dirs.push(dir);
        broker = new;
        if run.below(2) == 0 {
            broker.kill();
            broker.start_again();
        }
        client = broker.client();
        run.table.check(&mut client);
        requests::alter_topic(&mut client, TABLE, &[(ENABLE, "true")]);
        jackdaw(&broker, &["cluster", "confirm-restore", "--yes"]);
    }
    broker.kill();
}

#[test]
fn each_restore_gives_the_table_at_its_end_offset() {
    (0..std::env::var("JACKDAW_BACKUP_SEEDS").map_or(1, |count| count.parse().unwrap())).for_each(run);
}
