use super::*;

#[test]
fn copies_that_have_no_room_are_refused_with_the_figures() {
    let dir = tempfile::tempdir_in("/dev/shm").unwrap();
    // Of a file system that shares nothing with others.
    let file = FileToCopy { name: "version".to_owned(), path: "/proc/version".into(), len: 1 };
    let mut found = FoundPartition {
        topic: "t".to_owned(),
        partition: 0,
        path: "/proc".into(),
        id: None,
        node_id: 1,
        files: vec![file],
        bytes: 1,
        recovery_point: None,
        log_start: None,
        high_watermark: None,
        cleaned: None,
        latest_epoch: 0,
        end: 0,
    };
    let to = dir.path().join("not/there/yet");
    check_room(&to, std::iter::once(&found)).unwrap();
    found.bytes = 1 << 62;
    let refused = check_room(&to, std::iter::once(&found)).unwrap_err().to_string();
    assert!(refused.contains(&format!("the copy needs {}", bytes(1 << 62))), "{refused}");
    assert!(refused.contains("are free"), "{refused}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);

    // It takes less than its length, as a compressed one does.
    found.files[0].path = dir.path().join("hole");
    let mut hole = File::create(&found.files[0].path).unwrap();
    hole.set_len(1 << 20).unwrap();
    check_room(&to, std::iter::once(&found)).unwrap();
    assert_eq!(least_room(&found), 0);
    hole.write_all(b"x").unwrap();
    assert_ne!(least_room(&found), 0, "what it does hold counts");
}

#[test]
fn a_copy_is_the_same_and_never_replaces_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let (from, to) = (dir.path().join("a"), dir.path().join("b"));
    let bytes: Vec<u8> = (0..3_000_000u32).map(|i| (i % 251) as u8).collect();
    std::fs::write(&from, &bytes).unwrap();
    let mut told = 0;
    assert_eq!(file(&from, &to, |n| told += n).unwrap(), 3_000_000);
    assert_eq!((told, std::fs::read(&to).unwrap() == bytes), (3_000_000, true));
    assert!(file(&from, &to, |_| {}).is_err());
    let third = dir.path().join("c");
    by_hand(&File::open(&from).unwrap(), &File::create(&third).unwrap(), |_| {}).unwrap();
    assert_eq!(std::fs::read(&third).unwrap(), bytes);
}
