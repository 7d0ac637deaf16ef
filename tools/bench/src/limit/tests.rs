use super::*;

#[test]
fn loopback_counts_every_byte() {
    let report = loopback(2, 4096, 1 << 20).unwrap();
    assert_eq!(report["bytes"], 1 << 20);
}

#[test]
fn syncs_are_timed_one_by_one() {
    let dir = tempfile::tempdir().unwrap();
    let report = fdatasync(dir.path(), 512, 3, None).unwrap();
    assert_eq!(report["fdatasync_us"]["count"], 3);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn a_reused_file_is_written_before_and_never_grows() {
    let dir = tempfile::tempdir().unwrap();
    let mut ring = Ring::create(dir.path(), 5_000, 2_000).unwrap();
    let content = |ring: &Ring| {
        let mut bytes = vec![0; usize::try_from(ring.file.metadata().unwrap().len()).unwrap()];
        ring.file.read_exact_at(&mut bytes, 0).unwrap();
        bytes
    };
    assert_eq!(content(&ring), [FILLING; 5_000]);
    for byte in 1..=3 {
        ring.overwrite(&[byte; 2_000]).unwrap();
    }
    assert_eq!(content(&ring), [&[3; 2_000][..], &[2; 2_000], &[FILLING; 1_000]].concat());
}

#[test]
fn syncs_of_a_reused_file_are_timed_unless_a_write_is_larger_than_it() {
    let dir = tempfile::tempdir().unwrap();
    let report = fdatasync(dir.path(), 512, 3, Some(1_024)).unwrap();
    assert_eq!(report["fdatasync_us"]["count"], 3);
    assert_eq!(report["settings"]["reuse"], 1_024);
    assert!(fdatasync(dir.path(), 512, 3, Some(511)).unwrap_err().to_string().contains("--reuse 511"));
}
