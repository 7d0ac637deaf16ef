use super::*;

#[test]
fn a_member_joins_again_while_the_group_is_being_read() {
    assert_eq!(refusal(&GroupError::LoadInProgress), ResponseError::RebalanceInProgress);
    assert_eq!(refusal(&GroupError::NotCoordinator), ResponseError::NotCoordinator);
}
