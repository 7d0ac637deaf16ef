use super::*;

fn received(manager: &UnixDatagram) -> String {
    let mut bytes = [0; 64];
    let len = manager.recv(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes[..len]).into_owned()
}

#[test]
fn a_manager_hears_at_a_path_and_at_a_name_without_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    send(path.as_os_str(), READY).unwrap();
    assert_eq!(received(&manager), "READY=1");

    let name = format!("jackdaw-test-{}", std::process::id());
    let manager = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    send(OsStr::new(&format!("@{name}")), STOPPING).unwrap();
    assert_eq!(received(&manager), "STOPPING=1");
}

#[test]
fn a_manager_that_is_gone_is_an_error_and_no_panic() {
    assert!(send(OsStr::new("/nowhere/notify"), READY).is_err());
}
