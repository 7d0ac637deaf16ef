use super::*;

#[test]
fn a_run_finds_nothing_of_the_one_before_it_in_the_same_folder() {
    let out = tempfile::tempdir().unwrap();
    let plan = Plan::of_one("echo", out.path());
    let mut node = Node::new(&plan, 1, None, Vec::new());
    node.start(&plan).unwrap();
    node.await_end();
    assert!(node.log_len() > 0);
    let data = node.data();
    fs::create_dir_all(&data[0]).unwrap();
    drop(node);
    assert!(!data[0].exists());
    // One that is killed takes nothing away.
    fs::create_dir_all(&data[0]).unwrap();
    let next = Node::new(&plan, 1, None, Vec::new());
    assert_eq!(next.log_len(), 0);
    assert_ne!(next.data(), data);
}

#[test]
fn a_frozen_node_is_not_said_to_be_unable_to_stop() {
    let out = tempfile::tempdir().unwrap();
    let mut node = Node::new(&Plan::of_one("true", out.path()), 1, None, Vec::new());
    node.child = Some(Command::new("sleep").arg("600").spawn().unwrap());
    node.signal(Signal::STOP).unwrap();
    node.stop().unwrap();
    assert_eq!(node.deaths, Vec::<String>::new());
}
