use std::io::Write as _;

use super::*;

#[test]
fn pages_are_read_in_where_the_kernel_cannot_populate_a_map() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&vec![7; 8 << 20]).unwrap();
    file.as_file().sync_all().unwrap();
    let data = DataFile::new(file.reopen().unwrap(), file.path(), Arc::new(crate::disk::System), Arc::default());
    let map = Map::new(&data, 8 << 20, Weak::new()).unwrap();
    data.forget_pages(0, 8 << 20);
    map.populate_by(5000, 6 << 20, |_, _, _| Err(io::ErrorKind::InvalidInput.into()));
    assert!((5000..5000 + (6 << 20)).step_by(PAGE).all(|position| map.is_cached(position)));
}

/// The test starts itself again, because the fault ends the process.
#[test]
fn a_fault_in_a_foreign_map_ends_the_process() {
    const CHILD: &str = "JACKDAW_TEST_FOREIGN_FAULT";
    if std::env::var_os(CHILD).is_some() {
        let limit = rustix::process::Rlimit { current: Some(0), maximum: Some(0) };
        rustix::process::setrlimit(rustix::process::Resource::Core, limit).unwrap();
        let data = DataFile::new(
            tempfile::tempfile().unwrap(),
            "empty".as_ref(),
            Arc::new(crate::disk::System),
            Arc::default(),
        );
        let Inner { listed, mmap } = Arc::into_inner(Map::new(&data, PAGE, Weak::new()).unwrap().0).unwrap();
        drop(listed);
        return touch_pages(&mmap);
    }
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    let output = child.arg("a_fault_in_a_foreign_map_ends_the_process").env(CHILD, "1").output().unwrap();
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&output.status), Some(libc::SIGBUS));
}
