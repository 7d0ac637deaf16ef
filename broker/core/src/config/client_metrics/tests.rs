use super::*;

fn check(name: &str, value: &str) -> Result<(), AlterError> {
    validate_all(&Settings::from([(name.to_owned(), value.to_owned())]))
}

#[test]
fn what_apache_kafka_takes_is_taken() {
    for (name, value) in [
        ("interval.ms", "100"),
        ("interval.ms", "3600000"),
        ("match", "client_software_name=.*java, client_id = x"),
        ("match", "client_id=(?!test).*"),
        ("match", ""),
        ("metrics", "*"),
        ("metrics", "org.apache.kafka.producer.,org.apache.kafka.consumer."),
    ] {
        assert_eq!(check(name, value), Ok(()), "{name}={value}");
    }
}

#[test]
fn what_apache_kafka_refuses_is_refused_with_its_code_and_words() {
    for (name, value, is_request, words) in [
        ("interval.ms", "99", true, "Invalid value 99 for interval.ms, interval must be between 100 and 3600000"),
        ("interval.ms", "3600001", true, "interval must be between"),
        ("interval.ms", "abc", false, "Invalid value abc for configuration interval.ms: Not a number of type INT"),
        ("intervall", "100", true, "Unknown client metrics configuration: intervall"),
        ("match", "a=b", false, "Illegal client matching pattern: a=b"),
        ("match", "client_id=*", false, "Illegal client matching pattern: client_id=*"),
        ("match", "client_id=", false, "Illegal client matching pattern: client_id="),
        ("match", "client_id=a=b", false, "Illegal client matching pattern: client_id=a=b"),
        ("metrics", "a,,b", false, "values must not be empty"),
    ] {
        let Err(error) = check(name, value) else { panic!("{name}={value} was taken") };
        assert_eq!(matches!(error, AlterError::Request(_)), is_request, "{error:?}");
        assert!(error.to_string().contains(words), "{error}");
    }
}
