use super::*;

#[test]
fn group_has_one_change_of_each_broker_and_they_share_its_outcome() {
    let changes = GroupedChanges::<&str>::default();
    let record = |broker, next| Record::ProducerIdsAllocated { broker, next };
    let add = |broker, next| changes.add(broker, move |_: &Catalog| (vec![record(broker, next)], next));
    let results = [add(1, 10), add(1, 11), add(2, 20)];
    let (records, respond) = changes.decide(&Catalog::default());
    assert_eq!(records, [record(1, 10), record(2, 20)]);
    assert!(results[0].try_recv().is_err(), "no result precedes the commit");
    respond(Ok(()));
    assert_eq!(results.each_ref().map(|it| it.try_recv().ok()), [Some(Ok(10)), None, Some(Ok(20))]);
    changes.decide(&Catalog::default()).1(Err("deposed"));
    assert_eq!(results[1].try_recv(), Ok(Err("deposed")));
}
