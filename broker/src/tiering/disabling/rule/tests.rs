use jackdaw_protocol::extensions::fields::Packed;

use super::*;

fn log(start: i64, first_recent: i64) -> LocalLog {
    LocalLog { start, first_recent, is_full: false }
}

/// Checks the replicas on brokers 0 and 1, with their reports as they arrive.
fn check_two(isr: &[i32], logs: &[LocalLog]) -> Result<(), Obstacle> {
    let partition = PartitionImage { isr: isr.into(), ..PartitionImage::new([0, 1].into()) };
    check(&partition, |id| Packed::unpack(&mut &logs.get(id as usize).copied().to_packed()[..]).unwrap())
}

#[test]
fn a_replica_may_lack_only_records_that_are_past_a_local_limit() {
    assert_eq!(check_two(&[0, 1], &[log(10, 50), log(50, 50)]), Ok(()));
    assert_eq!(check_two(&[0, 1], &[log(10, 10), LocalLog { is_full: true, ..log(50, 50) }]), Ok(()));
    assert_eq!(check_two(&[0, 1], &[log(10, 49), log(50, 50)]), Err(Obstacle::Short { short: 1, start: 50, long: 0 }));
}

#[test]
fn a_replica_outside_the_isr_or_without_a_report_prevents_the_change() {
    assert_eq!(check_two(&[0], &[log(10, 10), log(10, 10)]), Err(Obstacle::NotInIsr(1)));
    assert_eq!(check_two(&[0, 1], &[log(10, 10)]), Err(Obstacle::Unknown(1)));
}
