use std::sync::mpsc::{Sender, channel};

use super::*;

fn open(path: &Path) -> Arc<dyn Disk> {
    Arc::new(Directory::open(path).unwrap())
}

fn callback(results: &Sender<io::Result<()>>) -> Done {
    let results = results.clone();
    Box::new(move |result| results.send(result).unwrap())
}

#[test]
fn only_the_owner_can_access_a_new_directory() {
    use std::os::unix::fs::PermissionsExt;
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data/quorum");
    open(&path);
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o700);
}

#[test]
fn interrupted_rewrite_leaves_the_old_journal() {
    let directory = tempfile::tempdir().unwrap();
    let disk = open(directory.path());
    let (journal, _) = Journal::open(&disk, "journal").unwrap();
    journal.note(vec![b"a".to_vec()]);
    drop(journal);
    std::fs::write(directory.path().join("journal.new"), b"half of it").unwrap();
    let (journal, payloads) = Journal::open(&disk, "journal").unwrap();
    assert_eq!(payloads, [b"a".to_vec()]);
    assert!(!directory.path().join("journal.new").exists());
    let (results, outcomes) = channel();
    journal.rewrite(vec![b"b".to_vec()], callback(&results));
    journal.append(vec![b"c".to_vec()], callback(&results));
    outcomes.recv().unwrap().unwrap();
    drop(journal);
    assert_eq!(Journal::open(&disk, "journal").unwrap().1, [b"b".to_vec(), b"c".to_vec()]);
}
