use super::*;

#[test]
fn what_is_removed_while_its_directory_is_listed_is_no_failure() {
    let temp = tempfile::tempdir().unwrap();
    let files = ["a", "b"].map(|name| temp.path().join(name));
    files.iter().for_each(|file| fs::write(file, "1").unwrap());
    let listed: Vec<_> = fs::read_dir(temp.path()).unwrap().map(Result::unwrap).collect();
    fs::remove_file(&files[0]).unwrap();
    let found: Vec<_> = listed.iter().filter_map(|entry| measured(entry).unwrap()).collect();
    assert_eq!(found.iter().map(|entry| (&*entry.name, entry.len)).collect::<Vec<_>>(), [("b", 1)]);
}
