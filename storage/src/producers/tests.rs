#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};

use super::*;

fn batch(id: i64, epoch: i16, sequence: i32, count: i64, transactional: bool) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(id, epoch, sequence).transactional(transactional);
    for i in 0..count {
        builder.push(1_000 + i, None, Some(b"v"), &[]);
    }
    Batch::check(builder.build()).unwrap()
}

fn marker_batch(id: i64, epoch: i16) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(id, epoch, -1).transactional(true).control(true);
    builder.push(2_000, Some(&[0, 0, 0, 0]), Some(&[0, 0, 0, 0, 0, 0]), &[]);
    Batch::check(builder.build()).unwrap()
}

fn append(p: &mut Producers, b: &Batch, at: i64) -> Result<Admission, AppendError> {
    let admission = p.admit(&b.header(), None, Origin::Client, TxnCheck::None)?;
    if matches!(admission, Admission::New | Admission::First) {
        p.apply(&b.header(), at, b.header().max_timestamp(), None);
    }
    Ok(admission)
}

#[test]
fn the_last_five_batches_are_known_again_and_older_ones_are_out_of_order() {
    let mut p = Producers::default();
    for i in 0..7 {
        let expected = if i == 0 { Admission::First } else { Admission::New };
        assert_eq!(append(&mut p, &batch(9, 0, i * 3, 3, false), i64::from(i) * 3).unwrap(), expected);
    }
    for i in 2..7 {
        let Admission::Duplicate(found) = append(&mut p, &batch(9, 0, i * 3, 3, false), 99).unwrap() else { panic!() };
        assert_eq!((found.first_offset(), found.last_offset), (i64::from(i) * 3, i64::from(i) * 3 + 2));
    }
    let too_old = append(&mut p, &batch(9, 0, 3, 3, false), 99);
    assert!(matches!(too_old, Err(AppendError::OutOfOrderSequence { sequence: 3, last_sequence: 20, .. })));
    let other_length = append(&mut p, &batch(9, 0, 18, 2, false), 99);
    assert!(matches!(other_length, Err(AppendError::OutOfOrderSequence { .. })));
    let gap = append(&mut p, &batch(9, 0, 22, 1, false), 99);
    assert!(matches!(gap, Err(AppendError::OutOfOrderSequence { sequence: 22, last_sequence: 20, .. })));
}

#[test]
fn sequences_wrap_to_zero() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 0, i32::MAX - 1, 1, false), 0).unwrap();
    append(&mut p, &batch(1, 0, i32::MAX, 3, false), 1).unwrap(); // MAX, 0, 1
    assert_eq!(p.states()[0].last_sequence, 1);
    let again = append(&mut p, &batch(1, 0, i32::MAX, 3, false), 9).unwrap();
    assert!(matches!(again, Admission::Duplicate(b) if b.first_offset() == 1));
    append(&mut p, &batch(1, 0, 2, 1, false), 4).unwrap();

    let mut q = Producers::default();
    append(&mut q, &batch(1, 0, i32::MAX, 1, false), 0).unwrap();
    append(&mut q, &batch(1, 0, 0, 1, false), 1).unwrap();
}

#[test]
fn an_older_epoch_is_fenced_and_a_newer_one_starts_at_zero() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 3, 17, 1, false), 0).unwrap(); // unknown producer: any sequence
    let old = append(&mut p, &batch(1, 2, 18, 1, false), 1);
    assert!(matches!(old, Err(AppendError::InvalidProducerEpoch { epoch: 2, current: 3, .. })));
    let not_zero = append(&mut p, &batch(1, 4, 18, 1, false), 1);
    assert!(matches!(not_zero, Err(AppendError::OutOfOrderSequence { .. })));
    append(&mut p, &batch(1, 4, 0, 1, false), 1).unwrap();
}

#[test]
fn open_transactions_hold_the_stable_offset_until_their_marker_is_replicated() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 0, 0, 2, true), 10).unwrap();
    append(&mut p, &batch(2, 0, 0, 2, true), 12).unwrap();
    assert_eq!(p.first_unstable_offset(), Some(10));
    let plain = append(&mut p, &batch(1, 0, 2, 1, false), 14);
    assert!(matches!(plain, Err(AppendError::InvalidTxnState { producer_id: 1 })));

    let end = marker_batch(1, 0);
    let abort = Marker { abort: true, coordinator_epoch: 5 };
    assert_eq!(p.admit(&end.header(), Some(abort), Origin::Coordinator, TxnCheck::None).unwrap(), Admission::New);
    let aborted = p.apply(&end.header(), 14, 2_000, Some(abort)).unwrap();
    assert_eq!(aborted, AbortedTxn { producer_id: 1, first_offset: 10, last_offset: 14, last_stable_offset: 12 });
    assert_eq!(p.first_unstable_offset(), Some(10));
    p.on_high_watermark(14);
    assert_eq!(p.first_unstable_offset(), Some(10));
    p.on_high_watermark(15);
    assert_eq!(p.first_unstable_offset(), Some(12));

    let zombie = Marker { abort: false, coordinator_epoch: 4 };
    let fenced = p.admit(&end.header(), Some(zombie), Origin::Coordinator, TxnCheck::None);
    assert!(matches!(fenced, Err(AppendError::CoordinatorFenced { epoch: 4, current: 5 })));
}

#[test]
fn idle_producers_are_forgotten_but_not_inside_a_transaction() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 0, 0, 1, false), 0).unwrap();
    append(&mut p, &batch(2, 0, 0, 1, true), 1).unwrap();
    p.expire(1_099, 100);
    assert_eq!(p.states().len(), 2);
    p.expire(1_100, 100);
    assert_eq!(p.states().iter().map(|s| s.producer_id).collect::<Vec<_>>(), [2]);
}

#[test]
fn a_producer_of_old_records_is_idle_only_when_it_appends_no_more() {
    let mut p = Producers::default();
    p.set_time(50_000);
    append(&mut p, &batch(1, 0, 0, 1, false), 0).unwrap();
    p.expire(50_099, 100);
    assert!(matches!(append(&mut p, &batch(1, 0, 0, 1, false), 1), Ok(Admission::Duplicate(_))));
    p.expire(50_100, 100);
    assert!(p.is_empty());
}

#[test]
fn snapshots_survive_the_round_trip_and_any_flipped_bit_is_noticed() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 0, 0, 4, false), 0).unwrap();
    append(&mut p, &batch(2, 7, 0, 2, true), 4).unwrap();
    let as_kafka_writes_it = encode_snapshot(&p);
    assert_eq!(as_kafka_writes_it.len(), 10 + 2 * 46);
    assert_eq!(decode_snapshot(&as_kafka_writes_it).unwrap(), p);
    for i in 0..7 {
        append(&mut p, &batch(1, 0, 4 + i, 1, false), 6 + i64::from(i)).unwrap();
    }
    let bytes = encode_snapshot(&p);
    let again = decode_snapshot(&bytes).unwrap();
    assert_eq!(again, p);
    let oldest_known = batch(1, 0, 6, 1, false);
    let admission = again.admit(&oldest_known.header(), None, Origin::Client, TxnCheck::None).unwrap();
    assert!(matches!(admission, Admission::Duplicate(_)), "the last five are known, not only the last");
    for i in 0..bytes.len() * 8 {
        let mut bad = bytes.clone();
        bad[i / 8] ^= 1 << (i % 8);
        assert!(decode_snapshot(&bad).is_err(), "bit {i}");
    }
    for len in 0..bytes.len() {
        assert!(decode_snapshot(&bytes[..len]).is_err(), "length {len}");
    }
}

fn check(p: &Producers, b: &Batch, ticket: Ticket) -> Result<Admission, AppendError> {
    p.admit(&b.header(), None, Origin::Client, TxnCheck::Open(ticket))
}

fn end(p: &mut Producers, epoch: i16, at: i64) {
    let marker = Marker { abort: true, coordinator_epoch: 0 };
    p.apply(&marker_batch(1, epoch).header(), at, 2_000, Some(marker));
}

#[test]
fn a_transaction_begins_once_its_coordinator_was_asked_and_not_after_its_end() {
    let mut p = Producers::default();
    let first = batch(1, 0, 0, 2, true);
    assert!(matches!(check(&p, &first, Ticket::NONE), Err(AppendError::NotInTransaction { producer_id: 1 })));
    let ticket = p.ticket(&first.header(), false, Ticket::new(1)).unwrap();
    assert_eq!(p.ticket(&first.header(), false, Ticket::new(2)), Some(ticket), "one question for both");
    assert!(check(&p, &first, Ticket::new(2)).is_err());
    assert_eq!(check(&p, &first, ticket).unwrap(), Admission::First);
    end(&mut p, 0, 0);
    assert!(check(&p, &first, ticket).is_err(), "the transaction ended while its coordinator was asked");

    let ticket = p.ticket(&first.header(), false, Ticket::new(3)).unwrap();
    assert_eq!(check(&p, &first, ticket).unwrap(), Admission::New);
    append(&mut p, &first, 1).unwrap();
    let next = batch(1, 0, 2, 2, true);
    assert_eq!(p.ticket(&next.header(), false, Ticket::new(4)), None, "it is open");
    assert_eq!(check(&p, &next, Ticket::NONE).unwrap(), Admission::New);
    end(&mut p, 0, 3);
    assert!(matches!(check(&p, &next, Ticket::NONE), Err(AppendError::NotInTransaction { .. })), "it comes late");
    assert!(matches!(check(&p, &first, Ticket::NONE), Ok(Admission::Duplicate(_))), "it is in the log");
}

#[test]
fn a_batch_waits_for_the_one_before_it_whose_coordinator_has_not_answered() {
    let mut p = Producers::default();
    let (first, second) = (batch(1, 0, 0, 2, true), batch(1, 0, 2, 2, true));
    let ticket = p.ticket(&first.header(), false, Ticket::new(1)).unwrap();
    assert_eq!(p.ticket(&second.header(), false, Ticket::new(2)), Some(ticket));
    assert!(matches!(check(&p, &second, ticket), Err(AppendError::OutOfOrderSequence { sequence: 2, .. })));
    assert_eq!(check(&p, &first, ticket).unwrap(), Admission::First);
    // Where each transaction has an epoch of its own, its first batch has sequence 0.
    let late = batch(2, 0, 5, 1, true);
    let ticket = p.ticket(&late.header(), true, Ticket::new(3)).unwrap();
    assert!(matches!(check(&p, &late, ticket), Err(AppendError::OutOfOrderSequence { sequence: 5, .. })));
}

#[test]
fn a_marker_that_comes_late_does_not_end_the_next_transaction() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 6, 0, 1, true), 0).unwrap();
    let late = marker_batch(1, 6);
    let marker = Some(Marker { abort: false, coordinator_epoch: 0 });
    let refused = p.admit(&late.header(), marker, Origin::Coordinator, TxnCheck::EarlierEpoch);
    assert!(matches!(refused, Err(AppendError::InvalidProducerEpoch { epoch: 6, current: 6, .. })));
    let own = marker_batch(1, 7);
    assert!(p.admit(&own.header(), marker, Origin::Coordinator, TxnCheck::EarlierEpoch).is_ok());
    end(&mut p, 7, 1);
    let again = p.admit(&own.header(), marker, Origin::Coordinator, TxnCheck::EarlierEpoch);
    assert!(again.is_ok(), "the coordinator did not hear that it was written");
}

#[test]
fn the_marker_of_the_transaction_before_does_not_make_a_question_void_where_epochs_rise() {
    let mut p = Producers::default();
    append(&mut p, &batch(1, 6, 0, 1, true), 0).unwrap();
    let next = batch(1, 7, 0, 1, true);
    let ticket = p.ticket(&next.header(), true, Ticket::new(1)).unwrap();
    end(&mut p, 7, 1);
    assert_eq!(check(&p, &next, ticket).unwrap(), Admission::New, "it is the next one's epoch by now");
    end(&mut p, 8, 2);
    assert!(check(&p, &next, ticket).is_err(), "this was its own");
}

#[test]
fn write_fenced_during_its_verification_gets_invalid_producer_epoch() {
    let fences: [fn(&mut Producers); 2] =
        [|p| end(p, 7, 0), |p| assert!(p.ticket(&batch(1, 7, 0, 1, true).header(), true, Ticket::new(2)).is_some())];
    for fence in fences {
        let (mut p, write) = (Producers::default(), batch(1, 6, 0, 1, true));
        let ticket = p.ticket(&write.header(), true, Ticket::new(1)).unwrap();
        fence(&mut p);
        let result = check(&p, &write, ticket);
        assert!(matches!(result, Err(AppendError::InvalidProducerEpoch { epoch: 6, current: 7, .. })), "{result:?}");
    }
}

#[test]
fn batches_from_before_a_restart_of_the_sequence_are_not_duplicates() {
    let mut replayed = Producers::default();
    for (offset, sequence) in [(0, 0), (1, 1), (2, 0)] {
        replayed.apply(&batch(1, 0, sequence, 1, false).header(), offset, 1_000, None);
    }
    assert_eq!(append(&mut replayed, &batch(1, 0, 1, 1, false), 3).unwrap(), Admission::New);
}
