use super::*;

/// A TLS record with a payload of `sealed` bytes.
fn record(sealed: u16) -> Vec<u8> {
    let [high, low] = sealed.to_be_bytes();
    [&[23, 3, 3, high, low][..], &vec![0; usize::from(sealed)]].concat()
}

/// Simulates a received TLS record that rustls reads in pieces.
fn send(stranger: &mut PreAuthLimit, sealed: u16) -> Result<(), Next> {
    let record = record(sealed);
    let mut rest = &record[..];
    while !rest.is_empty() {
        match stranger.next(rest) {
            Ok(Next::Take(bytes)) => {
                assert_eq!(bytes, rest.len());
                let taken = bytes.min(4096);
                stranger.took(taken);
                rest = &rest[taken..];
            }
            other => return Err(other.unwrap_or(Next::Pause)),
        }
    }
    Ok(())
}

#[test]
fn a_record_is_taken_once_it_is_whole() {
    let (mut stranger, record) = (PreAuthLimit::new(), record(1000));
    for end in 0..record.len() {
        let needed = if end < HEADER_BYTES { HEADER_BYTES } else { record.len() };
        assert_eq!(stranger.next(&record[..end]), Ok(Next::Read(needed)));
    }
    assert_eq!(stranger.next(&[&record[..], &record[..7]].concat()), Ok(Next::Take(record.len())));
}

#[test]
fn who_asks_for_more_than_a_handshake_is_refused_and_what_follows_one_waits() {
    let mut stranger = PreAuthLimit::new();
    assert_eq!(send(&mut stranger, 16_384), Ok(()));
    assert_eq!(stranger.next(&record(16_384)), Ok(Next::Pause), "the handshake may be over");
    assert_eq!(stranger.next(&record(16_384)), Err(LimitExceeded));
}

#[test]
fn the_longest_request_of_a_login_fits_in_records_of_every_size() {
    for longest in [limits::LOGIN_BYTES, 512 * 1024] {
        for size in [1024, 16_384] {
            let mut stranger = PreAuthLimit::at_login(longest, 0);
            for _ in 0..(4 + longest).div_ceil(size) {
                assert_eq!(send(&mut stranger, size as u16 + 24), Ok(()), "{longest} in records of {size}");
                assert_eq!(stranger.said(size, true), Ok(()));
            }
        }
    }
}

#[test]
fn who_sends_records_of_which_nothing_comes_is_refused() {
    let mut stranger = PreAuthLimit::at_login(limits::LOGIN_BYTES, 0);
    assert_eq!(send(&mut stranger, 16_384), Ok(()));
    assert_eq!(stranger.said(1000, false), Ok(()), "the rest waits for room");
    assert_eq!(stranger.said(0, true), Err(LimitExceeded));
}
