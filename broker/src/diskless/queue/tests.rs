use std::time::Duration;

use jackdaw_broker_core::config::Config;

use super::{UPLOAD_BYTES, UploadQueue};

#[test]
fn an_upload_begins_an_interval_after_the_last_or_when_enough_bytes_wait() {
    let (queue, ms) = (UploadQueue::new(&Config::default()), Duration::from_millis);
    assert_eq!(queue.due(ms(1000)), None);
    queue.push("partition", ms(1100));
    queue.add_bytes(UPLOAD_BYTES - 1);
    assert_eq!((queue.due(ms(1000)), queue.due(ms(0))), (Some(ms(1250)), Some(ms(1125))));
    queue.add_bytes(1);
    assert_eq!(queue.due(ms(1000)), Some(ms(1100)));
    assert_eq!((queue.take(), queue.due(ms(1100))), ((vec!["partition"], UPLOAD_BYTES), None));
}
