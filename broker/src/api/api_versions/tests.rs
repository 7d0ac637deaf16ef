use super::*;

#[test]
fn software_names_are_checked_as_kip_511_says() {
    for good in ["apache-kafka-java", "4.3.1", "a", "kafka.js"] {
        assert!(is_software_name(good), "{good}");
    }
    for bad in ["", "-a", "a-", ".", "a b", "ü"] {
        assert!(!is_software_name(bad), "{bad}");
    }
}
