use super::*;

#[test]
fn the_hosts_file_adds_only_a_domain_to_the_name() {
    let hosts = "127.0.0.1 localhost laptop\n# 10.0.0.1 kafka-0.old kafka-0\n10.0.0.2\tkafka-0.headless.svc\tkafka-0\n";
    assert_eq!(qualified("kafka-0", hosts), Some("kafka-0.headless.svc"));
    assert_eq!(qualified("laptop", hosts), None);
    assert_eq!(qualified("kafka", hosts), None);
}
