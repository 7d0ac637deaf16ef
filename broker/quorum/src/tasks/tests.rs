use super::*;

#[tokio::test]
async fn a_panic_is_reported_for_its_task_only() {
    let tasks = Tasks::new();
    let (upkeep, leadership) = (tasks.has_failed(QuorumTask::Upkeep), tasks.has_failed(QuorumTask::Leadership));
    tasks.spawn(QuorumTask::Upkeep, async { panic!("a bug") });
    tasks.spawn(QuorumTask::Leadership, async {});
    drop(tasks);
    assert_eq!((upkeep.await, leadership.await), (true, false));
}
