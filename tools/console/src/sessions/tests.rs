use super::*;

#[test]
fn a_session_expires_when_it_is_idle_or_old() {
    let (mut sessions, start) = (Sessions::new(), Instant::now());
    let (idle, busy) = (sessions.open("idle", start), sessions.open("busy", start));
    for half_hours in 1..24 {
        assert_eq!(sessions.get(&busy, start + MAX_IDLE / 2 * half_hours), Some("busy"));
    }
    assert_eq!(sessions.get(&idle, start + MAX_IDLE), None);
    assert_eq!(sessions.get(&busy, start + MAX_AGE), None);
}

#[test]
fn a_full_table_evicts_the_least_recently_used_session() {
    let (mut sessions, now) = (Sessions::new(), Instant::now());
    let ids: Vec<String> = (0..MAX_SESSIONS).map(|value| sessions.open(value, now)).collect();
    sessions.get(&ids[0], now);
    sessions.open(MAX_SESSIONS, now);
    assert_eq!((sessions.get(&ids[0], now), sessions.get(&ids[1], now)), (Some(0), None));
}
