use prometheus_client::encoding::text::encode;

use super::*;

#[test]
fn a_counter_of_the_older_text_is_named_as_its_samples_are() {
    let mut registry = Registry::with_prefix("jackdaw");
    let counter: Counter = Counter::default();
    counter.inc_by(7);
    registry.register_with_unit("read", "What was read", Unit::Bytes, counter);
    gauge(&mut registry, "connections", "Open connections", 3);
    let mut text = String::new();
    assert!(encode(&mut text, &registry).is_ok());
    let older = "# HELP jackdaw_read_bytes_total What was read.\n# TYPE jackdaw_read_bytes_total counter\n\
                 jackdaw_read_bytes_total 7\n# HELP jackdaw_connections Open connections.\n\
                 # TYPE jackdaw_connections gauge\njackdaw_connections 3\n";
    assert_eq!(older_text(&text), older, "{text}");
}
