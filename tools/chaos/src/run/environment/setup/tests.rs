use super::*;

#[test]
fn a_setting_that_deletes_records_of_a_run_is_refused() {
    for kept in ["log.retention.ms=-1", "retention.ms=604800000", "log.retention.hours=168", "cleanup.policy=delete"] {
        assert_eq!(keeps_all(kept), Ok(kept.to_owned()));
    }
    assert_eq!(keeps_all("segment.bytes=1048576"), Ok("segment.bytes=1048576".to_owned()));
    for deletes in
        ["retention.ms=60000", "log.retention.hours=1", "retention.bytes=1", "log.cleanup.policy=compact,delete"]
    {
        assert!(keeps_all(deletes).is_err_and(|why| why.contains("would be reported as data loss")), "{deletes}");
    }
}
