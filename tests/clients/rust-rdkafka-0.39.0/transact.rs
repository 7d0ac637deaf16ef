//! Writes one transaction after the other, the second of three aborted, while brokers come and go; until a line of input says `done`.
//! Then reads what was committed.
//!
//! Called as: transact BOOTSTRAP TOPIC NAME

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant};

use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{Message, Offset, TopicPartitionList};

const PARTITIONS: i32 = 3;
const RECORDS: usize = 10;
const PATIENCE: Duration = Duration::from_secs(60);

type Outcome = Result<(), Box<dyn std::error::Error>>;

static DONE: AtomicBool = AtomicBool::new(false);

#[derive(Default)]
struct Transactions {
    begun: usize,
    committed: Vec<usize>,
    longest: Duration,
}

impl Transactions {
    fn write(&mut self, settings: &ClientConfig, topic: &str) -> Outcome {
        let mut settings = settings.clone();
        settings.set("transactional.id", topic).set("linger.ms", "5");
        let producer: ThreadedProducer<DefaultProducerContext> = settings.create()?;
        producer.init_transactions(PATIENCE)?;
        // The last one is committed.
        while !DONE.load(SeqCst) || self.begun % 3 != 0 {
            let (number, start) = (self.begun, Instant::now());
            producer.begin_transaction()?;
            for record in 0..RECORDS {
                let (key, value) = (record.to_string(), format!("{number} {record}"));
                producer.send(BaseRecord::to(topic).key(&key).payload(&value)).map_err(|(error, _)| error)?;
            }
            if number % 3 == 1 {
                // Without the flush, librdkafka may send EndTxn while its first AddPartitionsToTxn is in flight. If that
                // request fails, there is no transaction to abort, and Kafka too responds with a fatal INVALID_TXN_STATE
                // (https://github.com/confluentinc/librdkafka/issues/4849).
                producer.flush(PATIENCE)?;
                producer.abort_transaction(PATIENCE)?;
            } else {
                producer.commit_transaction(PATIENCE)?;
                self.committed.push(number);
            }
            if number == 0 {
                println!("workload started");
            }
            self.begun += 1;
            self.longest = self.longest.max(start.elapsed());
        }
        Ok(())
    }

    /// Every record of them is there once, each partition in their order.
    fn compare(&self, settings: &ClientConfig, topic: &str) -> Outcome {
        let consumer: BaseConsumer = settings.clone().set("group.id", topic).create()?;
        let mut partitions = TopicPartitionList::new();
        for partition in 0..PARTITIONS {
            partitions.add_partition_offset(topic, partition, Offset::Beginning)?;
        }
        consumer.assign(&partitions)?;
        let mut missing: HashMap<String, usize> = HashMap::new();
        for number in &self.committed {
            missing.extend((0..RECORDS).map(|record| (format!("{number} {record}"), *number)));
        }
        let mut last = [0; PARTITIONS as usize];
        while !missing.is_empty() {
            let left = missing.len();
            let message = consumer.poll(PATIENCE).ok_or_else(|| format!("{left} are missing"))??;
            let value = String::from_utf8_lossy(message.payload().unwrap_or_default()).into_owned();
            let number = missing.remove(&value).ok_or_else(|| format!("{value} is there twice, or was aborted"))?;
            let last = &mut last[message.partition() as usize];
            if number < *last {
                return Err(format!("{value} is after transaction {last}").into());
            }
            *last = number;
        }
        Ok(())
    }
}

fn main() {
    let [bootstrap, topic, name] = &std::env::args().skip(1).collect::<Vec<_>>()[..] else { panic!("see above") };
    std::thread::spawn(|| {
        std::io::stdin().lines().map_while(Result::ok).any(|line| line == "done");
        DONE.store(true, SeqCst);
    });
    let mut settings = ClientConfig::new();
    settings.set("bootstrap.servers", bootstrap);
    let check = |what: &str, outcome: Outcome| match outcome {
        Ok(()) => println!("ok {name} {what}"),
        Err(error) => {
            // Nobody knows what became of the last transaction: there is nothing to compare.
            println!("FAIL {name} {what}: {error}");
            std::process::exit(1);
        }
    };
    let mut all = Transactions::default();
    check("transactions: none failed", all.write(&settings, topic));
    let (committed, longest) = (all.committed.len(), all.longest.as_millis());
    let what = format!("{committed} of {} transactions were committed, the longest took {longest} ms", all.begun);
    check(&format!("{what}: every acknowledged record is there, and no other [INTEGRITY]"), all.compare(&settings, topic));
}
