use std::path::Path;

use super::*;

const DIR: &str = "data";

fn starting(node: i32, cluster: Option<&str>, listed: &[i32]) -> Who {
    let (cluster, listed) = (cluster.map(str::to_owned), listed.iter().copied().collect());
    Who { node, is_new: cluster.is_none(), cluster, start: 100 + node as u64, listed, ..Who::default() }
}

fn running(node: i32, cluster: &str, listed: &[i32], voters: &[i32]) -> Who {
    let voters = voters.iter().map(|id| (*id, format!("host{id}:9093"))).collect();
    Who { start: 0, voters, ..starting(node, Some(cluster), listed) }
}

fn check_at(own: &Who, named: Option<i32>, there: &Who) -> Result<(), Misfit> {
    check(own, Path::new(DIR), (named, "there:9093"), there)
}

#[test]
fn a_directory_of_another_cluster_is_told_by_any_controller() {
    let own = starting(3, Some("A"), &[1, 2, 3]);
    assert_eq!(check_at(&own, Some(1), &running(1, "A", &[1, 2, 3], &[1, 2, 3])), Ok(()));
    assert_eq!(check_at(&own, Some(1), &starting(1, None, &[1, 2, 3])), Ok(()));
    let refused = check_at(&own, Some(1), &running(1, "B", &[1, 2, 3], &[1, 2, 3]));
    let text = refused.map_err(|misfit| misfit.to_string());
    assert!(text.as_ref().is_err_and(|text| text.contains("data belongs to cluster A")), "{text:?}");
    assert!(text.as_ref().is_err_and(|text| text.contains("there:9093 belongs to cluster B")), "{text:?}");
}

#[test]
fn a_node_id_that_another_process_has_is_refused_and_one_knows_oneself() {
    let own = starting(1, None, &[1, 2, 3]);
    let in_use = Err(Misfit::NodeIdInUse { node: 1, address: "there:9093".to_owned() });
    assert_eq!(check_at(&own, Some(1), &running(1, "A", &[1, 2, 3], &[1, 2, 3])), in_use);
    assert_eq!(check_at(&own, None, &Who { start: 7, ..own.clone() }), in_use);
    assert_eq!(check_at(&own, Some(1), &own.clone()), Ok(()));
    assert_eq!(check_at(&own, None, &own.clone()), Ok(()));
}

#[test]
fn an_address_where_another_node_answers_is_refused() {
    let own = starting(1, None, &[1, 2, 3]);
    let other = |named, there| Err(Misfit::OtherNode { named, address: "there:9093".to_owned(), there });
    assert_eq!(check_at(&own, Some(2), &starting(3, None, &[1, 2, 3])), other(2, 3));
    assert_eq!(check_at(&own, Some(2), &own.clone()), other(2, 1));
}

#[test]
fn new_voters_need_one_list_and_old_ones_keep_theirs() {
    let own = starting(1, None, &[1, 2, 3]);
    assert!(matches!(check_at(&own, Some(3), &starting(3, None, &[1, 3])), Err(Misfit::OtherVoters { .. })));
    assert_eq!(check_at(&own, Some(3), &starting(3, None, &[1, 2, 3])), Ok(()));
    // The quorum has become what is listed here; one that goes by what is stored lists nobody.
    assert_eq!(check_at(&own, Some(3), &running(3, "A", &[3, 4], &[1, 2, 3])), Ok(()));
    assert_eq!(check_at(&own, Some(3), &running(3, "A", &[], &[3, 4])), Ok(()));
    let settled = starting(1, Some("A"), &[1, 2, 3]);
    assert_eq!(check_at(&settled, Some(3), &running(3, "A", &[3, 4], &[3, 4])), Ok(()));
    // A new one may have been told the id of its cluster, as containers are.
    let told = Who { is_new: true, ..settled };
    let refused = check_at(&told, Some(3), &running(3, "A", &[3, 4], &[3, 4]));
    assert!(matches!(refused, Err(Misfit::OtherVoters { .. })), "{refused:?}");
}

#[test]
fn new_controllers_that_list_no_voters_are_told_the_line_that_makes_them_a_cluster() {
    let at = |who: Who| (format!("host{}:9093", who.node), who);
    let (own, other) = (starting(1, None, &[]), starting(2, None, &[]));
    let check = |own: &Who, there: Vec<(String, Who)>| check_founder(own, Some("host1:9093".to_owned()), there);
    let refused = check(&own, vec![at(other.clone()), at(starting(3, None, &[]))]).map_err(|misfit| misfit.to_string());
    let line = "controller.quorum.voters=1@host1:9093,2@host2:9093,3@host3:9093";
    assert!(refused.as_ref().is_err_and(|text| text.contains(line)), "{refused:?}");
    // One that lists the voters makes the cluster; one that has a cluster takes this node in.
    assert_eq!(check(&own, vec![at(other.clone()), at(starting(3, None, &[2, 3]))]), Ok(()));
    assert_eq!(check(&own, vec![at(other.clone()), at(running(3, "A", &[], &[3]))]), Ok(()));
    assert_eq!(check(&starting(1, None, &[1, 2]), vec![at(other)]), Ok(()));
}

#[test]
fn a_node_that_waits_in_vain_is_told_why_by_those_who_know() {
    let own = Who { start: 0, ..starting(3, Some("A"), &[1, 2, 3]) };
    let active = Who { active: true, ..running(1, "A", &[1, 2, 3], &[1, 2, 3]) };
    let why = |is_led, there: &Who| why_unheard(&own, is_led, "there:9093", there).unwrap_or_default();
    assert!(why(true, &running(1, "B", &[], &[1])).contains("belongs to cluster B"));
    let refuses = Who { refused: [(3, "its disk is another".to_owned())].into(), ..active.clone() };
    assert!(why(true, &refuses).contains("rejects this node: its disk is another"));
    assert!(why(false, &active).contains("expects voter 3 at host3:9093"));
    assert!(why(false, &Who { voters: BTreeMap::new(), ..active.clone() }).contains("add-voter 3"));
    // It hears who decides, and the rest is on its way; others know nothing of it; and it may ask itself.
    assert_eq!(why(true, &active), "");
    assert_eq!(why(false, &Who { active: false, ..active }), "");
    assert_eq!(why(false, &own), "");
}
