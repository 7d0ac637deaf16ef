//! Tests of the admission of new sessions.

use super::*;

#[test]
fn a_verification_admits_only_the_sessions_that_were_held_before_it_began() {
    let (early, late) = (Arc::new(Inbox::new(Owner(1))), Arc::new(Inbox::new(Owner(2))));
    let mut turns = Turns::default();
    turns.hold(&early);
    turns.begin_verification();
    turns.hold(&late);
    assert!(turns.is_held(early.owner));

    turns.admit_verified();
    assert!(!turns.is_held(early.owner));
    assert!(turns.is_held(late.owner));
    assert!(turns.can_offer());

    turns.begin_verification();
    turns.admit_verified();
    assert!(!turns.is_held(late.owner));
}
