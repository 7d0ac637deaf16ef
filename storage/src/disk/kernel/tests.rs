use super::*;

#[test]
fn a_sync_of_the_file_system_is_believed_only_where_it_tells_of_errors() {
    for (release, believed) in [
        ("5.17.0-63-generic", true),
        ("6.18.44\n", true),
        ("10.0", true),
        ("5.16.20", false),
        ("5.8.0-63-generic", false),
        ("5.4.0-1-amd64", false),
        ("4.18.0-553.el8.x86_64", false),
        ("", false),
        ("unknown", false),
    ] {
        assert_eq!(reports_errors(release, 0xef53), believed, "{release:?}");
        assert!(!reports_errors(release, OVERLAYFS), "{release:?}");
    }
}

#[test]
fn the_maps_of_all_directories_are_fewer_than_the_system_allows() {
    for allowed in [1000, 65_530, 262_144, 1 << 30] {
        for directories in [1, 2, 3, 12] {
            let maps = share_of_maps(allowed, directories) * directories * MAPS_A_SEGMENT;
            assert!(maps <= allowed / 2, "{maps} of {allowed} for {directories}");
        }
    }
    assert_eq!((share_of_maps(65_530, 1), share_of_maps(65_530, 2)), (16_382, 8_191));
    assert_eq!((share_of_maps(1 << 20, 1), share_of_maps(0, 0)), (262_144, 1));
}
