use super::*;

#[test]
fn groups_live_where_javas_hash_puts_them() {
    // Computed by Java: Math.abs("my-group".hashCode()) % 50, and so on.
    assert_eq!(partition_for("", 50), 0);
    assert_eq!(partition_for("billing", 2), 1);
    assert_eq!(partition_for("audit", 2), 1);
    assert_eq!(partition_for("polygenelubricants", 50), 0, "whose hash is the smallest integer");
    assert_eq!(partition_for("a", 50), 97 % 50);
    assert_eq!(partition_for("ab", 50), (97 * 31 + 98) % 50);
    assert_eq!(partition_for("😀", 1_000_000), 1_772_899 % 1_000_000);
}

#[test]
fn each_partition_has_a_probe_key() {
    for partitions in [0, 1, 31, 50, 961, 1000] {
        let found: Vec<usize> = probe_keys(partitions).iter().map(|key| partition_for(key, partitions)).collect();
        assert_eq!(found, Vec::from_iter(0..partitions));
    }
}
