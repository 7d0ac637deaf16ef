//! An application that is deployed again and again, with the address of either side. Each instance has a new producer id.
//!
//! In each round it pipelines five requests, with a batch for each of its partitions, and retries until all are acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use jackdaw_client::{Client, ClientError, topic_name};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{ProduceRequest, ResponseError};
use jackdaw_protocol::records::{BatchBuilder, Codec};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep};

use super::{Checked, Side, State};
use crate::plan::{MIRRORED_TOPIC, pick};
use crate::workloads::{IN_FLIGHT, PAUSE, TIMEOUT_MS, producer_id, retry};

/// The records of a batch.
pub(super) const RECORDS: i32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    /// Sometimes repeats a round, as if the responses were lost.
    Idempotent,
    /// The same, but after the final move it repeats one round until the end. So its retries always cross the promotion.
    Repeating,
}

#[derive(Clone)]
struct Batch {
    /// Its number in the ledger, which is also the value of its records.
    number: usize,
    data: PartitionProduceData,
}

pub(super) async fn run(state: Rc<State>, name: String, kind: Kind, partitions: Range<i32>, seed: u64) -> Checked {
    let mut random = StdRng::seed_from_u64(seed);
    state.note_round(&name, Side::Source, Instant::now());
    while !state.is_stopping.get() {
        let side = if state.is_final_move.get() || random.random_bool(0.65) { Side::Local } else { Side::Source };
        let mut client = state.client(side, random.random());
        let id = if kind == Kind::Plain { None } else { Some(retry(&mut client, producer_id).await) };
        let gap = Duration::from_millis(pick(&mut random, &[0, 2, 50]));
        let is_final = || kind == Kind::Repeating && side == Side::Local && state.is_final_move.get();
        for round in 0..random.random_range(2..12) {
            let sequences = (round * IN_FLIGHT..(round + 1) * IN_FLIGHT).map(|index| index * RECORDS);
            let places = sequences.flat_map(|sequence| partitions.clone().map(move |partition| (partition, sequence)));
            let batches =
                Vec::from_iter(places.map(|(partition, sequence)| build(&state, &name, partition, id, sequence)));
            loop {
                let (began, mut pending) = (Instant::now(), batches.clone());
                let sent = retry(&mut client, async |client| {
                    let sent = send(client, &state, side, gap, &mut pending).await;
                    sent.inspect_err(|error| state.produce_error.set(Some(error.clone())))
                });
                sent.await.map_err(|finding| format!("{finding}: {name} with id {id:?} at {side:?}"))?;
                state.longest_round.set(state.longest_round.get().max(began.elapsed()));
                if state.is_stopping.get() {
                    break;
                }
                state.note_round(&name, side, began);
                sleep(PAUSE * random.random_range(0..6)).await;
                if !(is_final() || id.is_some() && random.random_bool(0.2)) {
                    break;
                }
            }
            if side == Side::Source && state.is_final_move.get() {
                break;
            }
        }
    }
    Ok(())
}

fn build(state: &State, name: &str, partition: i32, id: Option<i64>, sequence: i32) -> Batch {
    let number = state.ledger.borrow_mut().add(name, partition, id.is_some());
    let mut builder = BatchBuilder::new(Codec::None);
    if let Some(id) = id {
        builder = builder.producer(id, 0, sequence);
    }
    for _ in 0..RECORDS {
        builder.push(jiff::Timestamp::now().as_millisecond(), None, Some(&number.to_be_bytes()), &[]);
    }
    Batch { number, data: PartitionProduceData::default().with_index(partition).with_records(Some(builder.build())) }
}

/// Sends each pending batch once, and removes those that are acknowledged. An error that a client would not retry is a finding.
async fn send(
    client: &Client,
    state: &State,
    side: Side,
    gap: Duration,
    pending: &mut Vec<Batch>,
) -> Result<Checked, ClientError> {
    let (mut unsent, mut in_flight, mut error) = (pending.clone(), Vec::new(), None);
    let topic = client.topic(MIRRORED_TOPIC).await?;
    while !unsent.is_empty() {
        // The oldest unsent batch of each partition.
        let (mut partitions, mut by_leader) = (BTreeSet::new(), BTreeMap::<i32, Vec<Batch>>::new());
        for batch in unsent.extract_if(.., |batch| partitions.insert(batch.data.index)) {
            match topic.leader(batch.data.index) {
                Ok(leader) => by_leader.entry(leader).or_default().push(batch),
                Err(no_leader) => error = Some(no_leader),
            }
        }
        for (leader, batches) in by_leader {
            let data = batches.iter().map(|batch| batch.data.clone()).collect();
            let data = TopicProduceData::default().with_name(topic_name(MIRRORED_TOPIC)).with_partition_data(data);
            let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(TIMEOUT_MS.into());
            let connection = client.broker(leader).await?;
            batches.iter().for_each(|batch| state.ledger.borrow_mut().note_send(batch.number));
            in_flight.push((connection.start(&request.with_topic_data(vec![data]), []).await?, batches));
        }
        sleep(gap).await;
    }
    for (request, batches) in in_flight {
        let responses = request.wait(Duration::from_millis(TIMEOUT_MS.into())).await?.responses;
        for Batch { number, data } in batches {
            let mut partitions = responses.iter().flat_map(|topic| &topic.partition_responses);
            let Some(response) = partitions.find(|it| it.index == data.index) else {
                return Ok(Err(format!("a response omits batch {number}")));
            };
            let what = format!("batch {number} for {MIRRORED_TOPIC}-{}", data.index);
            let is_oldest = pending.iter().find(|it| it.data.index == data.index).is_some_and(|it| it.number == number);
            match ClientError::check(what, response.error_code, response.error_message.as_deref()) {
                Ok(()) => {
                    state.ledger.borrow_mut().note_acknowledgement(number, side, response.base_offset);
                    pending.retain(|batch| batch.number != number);
                }
                Err(rejection) if rejection.code() == Some(ResponseError::OutOfOrderSequenceNumber) => {
                    if is_oldest {
                        return Ok(Err(format!("the oldest unacknowledged {rejection}")));
                    }
                    error = Some(rejection);
                }
                Err(rejection) if rejection.is_retriable() => error = Some(rejection),
                Err(rejection) => return Ok(Err(rejection.to_string())),
            }
        }
    }
    error.map_or(Ok(Ok(())), Err)
}
