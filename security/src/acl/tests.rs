use super::*;

#[test]
fn numbers_that_stand_for_no_single_thing_are_none() {
    // 0 is unknown, 1 any.
    assert!([0, 1, 8].iter().all(|code| ResourceType::from_code(*code).is_none()));
    assert!([0, 1, 2, 5].iter().all(|code| PatternType::from_code(*code).is_none()));
    assert!([0, 1, 16].iter().all(|code| Operation::from_code(*code).is_none()));
    assert!([0, 1, 4].iter().all(|code| Permission::from_code(*code).is_none()));
    assert!(Operation::ALL.iter().all(|one| Operation::from_code(one.code()) == Some(*one)));
    assert!(ResourceType::ALL.iter().all(|one| ResourceType::from_code(one.code()) == Some(*one)));
    assert!(Operation::ALL.iter().all(|one| one.bit() == 1 << one.code()));
}
#[test]
fn names_are_taken_as_kafkas_tools_take_them() {
    for name in ["DescribeConfigs", "describe_configs", "DESCRIBE_CONFIGS", "describeconfigs"] {
        assert_eq!(Operation::from_name(name), Some(Operation::DescribeConfigs));
    }
    assert_eq!(Operation::from_name("any"), None);
}
