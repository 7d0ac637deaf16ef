//! A producer and a consumer that return to each replaced leader, as clients with outdated metadata do. Both are correct, so
//! neither may get an error that is final.

use std::cell::Cell;
use std::rc::Rc;

use jackdaw_chaos::external::{ChaosClient, attempt};
use jackdaw_client::topics::NewTopic;
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use tokio::time::sleep;

use super::{PAUSE, create, fetch_from, produce_to, producer_id, retry};

const TOPIC: &str = "returning";
/// The successor gets so many batches before the clients return, because the replaced leader may have received the first.
const BATCHES: usize = 2;
/// How often the clients try a replaced leader that does not know its successor yet, or does not respond.
const RETURNS: usize = 4;

struct Clients {
    producer_id: i64,
    /// The sequence number of the next batch. Each batch has one record, so it is also the consumer's offset.
    next: i32,
}

pub(super) async fn run(mut client: ChaosClient, is_stopping: Rc<Cell<bool>>) -> Option<String> {
    retry(&mut client, async |client| create(client, NewTopic::named(TOPIC)).await).await;
    let mut clients = Clients { producer_id: retry(&mut client, producer_id).await, next: 0 };
    let mut previous = None;
    while !is_stopping.get() {
        let mut leaders = Vec::from_iter(previous);
        for _ in 0..BATCHES {
            let stored = retry(&mut client, async |client| {
                let leader = client.leader(TOPIC, 0).await?;
                match clients.produce(client, leader).await {
                    Err(error) if !is_final(&error) => Err(error),
                    result => Ok(result.map(|()| leader)),
                }
            });
            match stored.await {
                Ok(leader) => leaders.push(leader),
                Err(error) => return Some(format!("a correct producer of {TOPIC}-0 has failed: {error}")),
            }
            clients.next += 1;
        }
        previous = leaders.pop();
        leaders.dedup();
        for replaced in leaders.into_iter().filter(|leader| Some(*leader) != previous) {
            if let Some(error) = clients.return_to(&mut client, replaced).await {
                return Some(format!(
                    "broker {replaced} has sent a final error to a correct client of {TOPIC}-0: {error}"
                ));
            }
        }
        sleep(3 * PAUSE).await;
    }
    None
}

impl Clients {
    async fn produce(&self, client: &Client, broker: i32) -> Result<(), ClientError> {
        let batch = BatchBuilder::new(Codec::None).producer(self.producer_id, 0, self.next);
        let responses = produce_to(&*client.broker(broker).await?, TOPIC, [batch]).await?;
        ClientError::check("produce", responses[0].error_code, None)
    }

    async fn fetch(&self, client: &Client, broker: i32) -> Result<(), ClientError> {
        let topic = client.topic(TOPIC).await?;
        fetch_from(&*client.broker(broker).await?, &topic, 0, self.next.into()).await.map(drop)
    }

    /// Sends the next requests of both clients to `broker`, and returns the first final error.
    async fn return_to(&self, client: &mut ChaosClient, broker: i32) -> Option<ClientError> {
        for _ in 0..RETURNS {
            let Ok(connected) = client.get().await else { continue };
            let results =
                tokio::join!(attempt(self.produce(connected, broker)), attempt(self.fetch(connected, broker)));
            if let Some(error) = <[_; 2]>::from(results).into_iter().filter_map(Result::err).find(is_final) {
                return Some(error);
            }
        }
        None
    }
}

fn is_final(error: &ClientError) -> bool {
    matches!(error.code(), Some(ResponseError::OutOfOrderSequenceNumber | ResponseError::OffsetOutOfRange))
}
