use super::*;

#[test]
fn each_code_has_kafkas_class() {
    for (code, class) in [
        (-1, "errors.UnknownServerException"),
        (1, "errors.OffsetOutOfRangeException"),
        (12, "errors.OffsetMetadataTooLarge"),
        (36, "errors.TopicExistsException"),
        (87, "InvalidRecordException"),
        (133, "errors.ShareSessionLimitReachedException"),
        (136, "errors.ControllerIdNotRegisteredException"),
        (i16::MAX, "errors.UnknownServerException"),
    ] {
        assert_eq!(class_of_code(code), format!("org.apache.kafka.common.{class}"));
    }
}
