//! Group offsets in files, and the lag in `group list`.

use serde_json::json;

use super::Cli;

/// A topic of two partitions with five records each.
fn with_topic(topic: &str) -> Cli {
    let cli = Cli::new();
    cli.ok(&["topic", "create", topic, "-p", "2"]);
    for partition in ["0", "1"] {
        cli.write(&["produce", topic, "-p", partition], "1\n2\n3\n4\n5\n");
    }
    cli
}

#[test]
fn exported_offsets_can_be_imported_into_another_group() {
    let cli = with_topic("saved");
    cli.ok(&["group", "reset", "saver", "saved", "--offset", "3", "--yes"]);
    let csv = cli.ok(&["group", "export", "saver"]);
    assert_eq!(csv, "saved,0,3\nsaved,1,3\n");
    for (group, file) in [("from-csv", csv.clone()), ("from-json", cli.ok(&["group", "export", "saver", "--json"]))] {
        cli.feed(&["group", "import", group, "-", "--yes"], &file).expect(0);
        assert_eq!(cli.ok(&["group", "export", group]), csv);
    }
    assert!(cli.refused(1, &["group", "export", "saver", "other"]).contains("no committed offsets for topic other"));
}

#[test]
fn a_file_is_read_however_it_was_saved() {
    let cli = with_topic("sheet");
    let utf_16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let file = tempfile::NamedTempFile::new().unwrap();
    for bytes in [
        b"\xEF\xBB\xBFsheet,0,1\r\n\r\nsheet, 1, 2".to_vec(),
        b"sep=;\nTopic;Partition;Offset\n\"sheet\";\"0\";\"1\"\nsheet;1;2;\n;;\n".to_vec(),
        b"other,sheet,0,4\r\"a,b\",sheet,0,1\r\"a,b\",sheet,1,2\r".to_vec(),
        b"a,b,sheet, \"0\", \"1\"\nother,42,0,4\na,b;sheet;1;2\n".to_vec(),
        b"\nError: Assignments can only be reset if the group 'c' is inactive, but the current state is Stable.\nsheet,0,1\nsheet,1,2".to_vec(),
        utf_16("sheet\t0\t1\r\nsheet\t1\t2\r\n"),
    ] {
        std::fs::write(file.path(), &bytes).unwrap();
        let plan = cli.json(&["group", "import", "a,b", file.path().to_str().unwrap(), "--dry-run"]);
        let offsets: Vec<_> = plan.as_array().unwrap().iter().map(|it| json!([it["partition"], it["after"]])).collect();
        assert_eq!(offsets, [json!([0, 1]), json!([1, 2])], "{}", bytes.escape_ascii());
    }
}

#[test]
fn a_wrong_file_is_explained_and_changes_nothing() {
    let cli = with_topic("wrong");
    for (file, message) in [
        ("wrong,0,1\nwrong,1,1.5E+3\n", "line 2: the offset \"1.5E+3\" is not a whole number"),
        ("wrong,0,\"1,250\"\nwrong,1,1\n", "line 1: the offset \"1,250\" is not a whole number"),
        ("wrong;0;1,250\nwrong;1;1\n", "line 1: the offset \"1,250\" is not a whole number"),
        ("wrong,0,1\nwrong;1,2\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong;0,1,250\nwrong,1,1\n", "line 1: expected TOPIC,PARTITION,OFFSET"),
        ("untouched,wrong,1,1\nuntouched;wrong;0,1,250\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,1,1\nwrong\t\t0\t5\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,1,1\nuntouched,,wrong,0,5\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        (
            "wrong,1,1\nError: Assignments can only be reset if the group 'untouched' is inactive",
            "line 2: the export failed",
        ),
        ("wrong,0,1,250\nwrong,1,1\n", "line 1: expected TOPIC,PARTITION,OFFSET"),
        ("untouched,wrong,1,1\nuntouched,wrong,0,1,250\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\nwrong,1,2,checked\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\nwrong,1,2,wrong,2,3\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\n\"untouched,wrong,1,2\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\nwrong,1,\"2", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\nwrong,partition,x\n", "line 2: the partition"),
        ("wrong,0,1\nwrong 1 2\n", "line 2: expected TOPIC,PARTITION,OFFSET"),
        ("wrong,0,1\nwrong,0,2\n", "line 2: wrong[0] already has offset 1"),
        ("wrong,0,-1\n", "line 1: the offset -1 is negative"),
        ("wrong,0,1\nwrong,2,1\n", "topic wrong has no partition 2"),
        ("", "no offsets for group untouched"),
    ] {
        let ended = cli.feed(&["group", "import", "untouched", "-", "--yes"], file).expect(1);
        assert!(ended.err.contains(message), "{file:?}: {}", ended.err);
    }
    assert!(cli.refused(1, &["group", "import", "untouched", "missing.csv"]).contains("cannot read missing.csv"));
    assert!(!cli.ok(&["group", "list"]).contains("untouched"));
}

#[test]
fn the_rows_of_other_groups_are_reported() {
    let cli = with_topic("shared");
    let ended = cli.feed(&["group", "import", "one", "-", "--yes"], "one,shared,0,1\nOne,shared,1,2\n").expect(0);
    assert!(ended.err.contains("skipped 1 row that names another group: One"), "{}", ended.err);
}

#[test]
fn an_offset_outside_the_log_is_replaced_by_the_nearest_with_a_warning() {
    let cli = with_topic("short");
    let ended = cli.feed(&["group", "import", "hasty", "-", "--yes"], "short,1,99\n").expect(0);
    assert!(ended.err.contains("offset 99 is outside the log of short[1]: using 5"), "{}", ended.err);
    assert_eq!(cli.ok(&["group", "export", "hasty"]), "short,1,5\n");
}

#[test]
fn the_list_shows_the_lag_or_its_upper_bound() {
    let cli = with_topic("lagged");
    cli.ok(&["group", "reset", "lag-known", "lagged", "--offset", "4", "--yes"]);
    cli.ok(&["group", "reset", "lag-partial", "lagged", "-p", "0", "--offset", "4", "--yes"]);
    let (table, list) = (cli.ok(&["group", "list"]), cli.json(&["group", "list"]));
    for (group, cell, fields) in [("lag-known", " 2", json!([2, 2])), ("lag-partial", " <=6", json!([null, 6]))] {
        assert!(table.lines().any(|line| line.starts_with(group) && line.ends_with(cell)), "{table}");
        let entry = list.as_array().unwrap().iter().find(|entry| entry["group"] == group).unwrap();
        assert_eq!(json!([entry["lag"], entry["max_lag"]]), fields);
    }
}
