#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_security::sasl::scram::users;

use super::*;

fn upsert(user: &str, code: i8, iterations: i32) -> (String, i8, ScramChange) {
    (user.to_owned(), code, ScramChange::Upsert { iterations, salt: b"salt".to_vec(), salted_password: vec![7; 32] })
}

fn apply(access: &mut Access, records: &[Record]) {
    for record in records {
        let Record::AccessChanged { change } = record else { panic!("{record:?}") };
        access.apply(change);
    }
}

#[test]
fn a_name_is_accepted_only_if_it_can_authenticate() {
    let result = |name: &str| alter(&Access::default(), vec![upsert(name, 1, 4096)], |_, _| false).1[name];
    let longest = "x".repeat(MAX_NAME_BYTES);
    assert_eq!(result(&longest), Ok(()));
    let first_message = format!("n,,n={longest},r={}", "0".repeat(56));
    assert!(jackdaw_security::sasl::scram::server::Hello::parse(first_message.as_bytes()).is_ok());
    assert_eq!(result(&format!("{longest}x")), Err(NotAltered::NameTooLong));
    assert_eq!(result(&",".repeat(MAX_NAME_BYTES / 3 + 1)), Err(NotAltered::NameTooLong));
}

#[test]
fn each_wish_gets_kafkas_answer_and_only_the_good_ones_become_records() {
    let mut access = Access::default();
    let delete = |user: &str, code| (user.to_owned(), code, ScramChange::Delete);
    let changes = vec![
        delete("gone", 1),
        delete("twice", 1),
        upsert("alice", 1, 4096),
        upsert("twice", 1, 4096),
        upsert("", 1, 4096),
        upsert("odd", 3, 4096),
        upsert("few", 2, 4095),
        upsert("many", 2, 16385),
    ];
    let (records, results) = alter(&access, changes, |_, _| false);
    let expected = [
        ("", Err(NotAltered::NoName)),
        ("alice", Ok(())),
        ("few", Err(NotAltered::TooFew)),
        ("gone", Err(NotAltered::NotThere)),
        ("many", Err(NotAltered::TooMany)),
        ("odd", Err(NotAltered::UnknownMechanism)),
        ("twice", Err(NotAltered::Twice)),
    ];
    assert_eq!(results, expected.map(|(user, result)| (user.to_owned(), result)).into());
    apply(&mut access, &records);
    assert_eq!(access.scram.keys().collect::<Vec<_>>(), [NOBODY, "alice"]);
    let (records, results) = alter(&access, vec![delete("alice", 1)], |_, _| false);
    assert_eq!((records.len(), results["alice"]), (1, Ok(())));
    apply(&mut access, &records);
    // The entry that is left keeps the users of the first start out.
    assert_eq!(access.scram.keys().collect::<Vec<_>>(), [NOBODY]);
    let first_users = [users::parse("SCRAM-SHA-256=[name=admin,password=x]").unwrap().0];
    assert_eq!((first(&access, &first_users).len(), first(&Access::default(), &first_users).len()), (0, 2));
}
