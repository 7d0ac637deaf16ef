use super::{BACKUP_JOB, CheckpointStatus};

#[test]
fn a_failing_backup_is_named_only_to_a_principal_that_may_describe_its_topic() {
    let status = CheckpointStatus::default();
    status.record(BACKUP_JOB, Err("secret-plans-3: the request for a-b failed: denied".to_owned()));
    assert_eq!(status.error_for(|topic| topic == "secret-plans"), status.error());
    assert!(!status.error_for(|topic| topic != "secret-plans").unwrap().contains("secret"));
}
