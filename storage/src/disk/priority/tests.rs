use super::*;

#[test]
fn thread_of_a_background_thread_is_not_lowered_twice_and_others_not_at_all() {
    let (usual, lowered) = (getpriority_process(None).unwrap(), || {
        lower_thread_priority();
        getpriority_process(None).unwrap()
    });
    let both = std::thread::spawn(move || [lowered(), std::thread::spawn(lowered).join().unwrap()]).join().unwrap();
    assert_eq!((both, getpriority_process(None).unwrap()), ([(usual + NICENESS).min(19); 2], usual));
}
