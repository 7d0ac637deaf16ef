use std::os::unix::fs::FileExt;
use std::path::Path;

use tokio::io::AsyncWriteExt;

use super::*;

fn args(dir: &Path, answer_size: u64, file_size: u64) -> SendfileArgs {
    SendfileArgs { listen: String::new(), answer_size, dir: dir.to_owned(), file_size, repeat: 2, workers: 1 }
}

#[tokio::test]
async fn answers_have_the_id_of_their_request_and_go_round_the_file() {
    // More than a socket takes at once.
    const RANGE: usize = 5 << 20;
    let dir = tempfile::tempdir().unwrap();
    let source = Source::create(&args(dir.path(), RANGE as u64 + 4, 2 * RANGE as u64 + 100)).unwrap();
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    source.file.write_all_at(&[1], 0).unwrap();
    source.file.write_all_at(&[2], RANGE as u64).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    tokio::spawn(accept(listener, Arc::new(source)));
    for id in 0..5 {
        client.write_all(&[0, 0, 0, 8, 0, 1, 0, 11, 0, 0, 0, id]).await.unwrap();
    }
    let mut range = vec![0; RANGE];
    for (id, mark) in (0..).zip([1, 1, 2, 2, 1]) {
        assert_eq!(client.read_u32().await.unwrap() as usize, RANGE + 4);
        assert_eq!(client.read_u32().await.unwrap(), id);
        client.read_exact(&mut range).await.unwrap();
        assert_eq!(range[0], mark, "answer {id}");
    }
}

#[test]
fn answers_that_are_empty_or_larger_than_the_file_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    for size in [4, 1_001] {
        let refused = Source::create(&args(dir.path(), size, 1_000)).err().unwrap();
        assert!(refused.to_string().contains("--answer-size"), "{refused}");
    }
}
