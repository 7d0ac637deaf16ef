use std::io::Write as _;

use super::*;

#[test]
fn pages_are_read_in_where_the_kernel_cannot_populate_a_map() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&vec![7; 8 << 20]).unwrap();
    file.as_file().sync_all().unwrap();
    let data = DataFile::new(file.reopen().unwrap(), file.path(), Arc::new(crate::disk::System));
    let map = Map::new(&data, 8 << 20).unwrap();
    data.forget_pages(0, 8 << 20);
    map.populate_by(5000, 6 << 20, |_, _, _| Err(io::ErrorKind::InvalidInput.into()));
    assert!((5000..5000 + (6 << 20)).step_by(PAGE).all(|position| map.is_cached(position)));
}
