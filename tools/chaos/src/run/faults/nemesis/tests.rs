use std::path::Path;

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use super::*;

/// Of one node, which ends as soon as it is started.
fn of_one(out: &Path) -> Nemesis {
    let plan = Plan::of_one("false", out);
    let nodes = vec![Node::new(&plan, 1, None, Vec::new())];
    Nemesis::new(plan, nodes, Links::new(1), Admin::new(&[]), Vec::new(), 1)
}

async fn injected(kind: Kind) -> Done {
    let out = tempfile::tempdir().unwrap();
    let fault = Fault { kind, node: 1, lasts_ms: 0, rest_ms: 0, overlaps: false };
    of_one(out.path()).inject(&fault, None).await.unwrap()
}

#[tokio::test]
async fn a_node_that_was_taken_for_want_of_the_coordinator_does_not_count() {
    let done = injected(Kind::KillCoordinator).await;
    assert_eq!((done.nodes, done.bit), (vec![1], Some(false)));
}

#[tokio::test]
async fn only_power_cuts_excuse_a_node_that_ends_by_itself() {
    for kind in [Kind::PowerCut, Kind::PowerCutAll] {
        assert!(injected(kind).await.may_die, "{kind:?}");
    }
    for kind in [Kind::KillOne, Kind::KillAll, Kind::Pause, Kind::Mute, Kind::FullDisk, Kind::SlowDisk, Kind::FewFiles]
    {
        assert!(!injected(kind).await.may_die, "{kind:?}");
    }
}

type End = fn(&mut Nemesis) -> Result<(), RunError>;

#[test]
fn who_has_ended_by_itself_does_not_pass_for_one_that_was_killed_or_stopped() {
    let ends: [End; 2] = [|nemesis| nemesis.kill(&[1]), |nemesis| nemesis.stop(1)];
    for end in ends {
        let out = tempfile::tempdir().unwrap();
        let mut nemesis = of_one(out.path());
        nemesis.start(1).unwrap();
        let pid = nemesis.plan.pids.lock().unwrap()[&1];
        // It has ended, and nobody has taken note.
        let pid = Pid::from_raw(pid.try_into().unwrap()).unwrap();
        waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT).unwrap();
        end(&mut nemesis).unwrap();
        let deaths = &nemesis.nodes[0].deaths;
        assert!(deaths.len() == 1 && deaths[0].contains("exited unexpectedly (exit status: 1)"), "{deaths:?}");
    }
}
