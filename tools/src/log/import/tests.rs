use super::*;

#[test]
fn the_import_of_a_tiered_topic_reports_that_it_lacks_the_remote_records() {
    for (is_tiered, count) in [("true", 1), ("false", 0)] {
        let configs = [("remote.storage.enable", is_tiered), ("retention.ms", "-1")];
        let mut configs = BTreeMap::from(configs.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let notes = keep_accepted_configs("events", &mut configs);
        assert_eq!(notes.len(), count, "{notes:?}");
        assert!(notes.iter().all(|note| note.starts_with("only the local records of the tiered topic events")));
        assert_eq!(configs.into_keys().collect::<Vec<_>>(), ["retention.ms"]);
    }
}
