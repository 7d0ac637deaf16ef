use super::*;

/// A segment of 10 bytes from 10.77.0.1:1000 to 10.77.0.2:9092, sequence 500, acknowledging 900.
fn segment() -> Vec<u8> {
    let mut packet = reset([&[10, 77, 0, 1], &[10, 77, 0, 2]], [&[3, 0xe8], &[0x23, 0x84]], 500, 900);
    packet[IP_HEADER + 13] = FLAG_ACK;
    packet.extend([0; 10]);
    packet
}

#[test]
fn both_ends_are_reset_at_the_very_byte_that_they_expect() {
    assert_eq!(hosts(&segment()), Some((1, 2)));
    let [onward, back] = resets(&segment()).unwrap();
    let number = |packet: &[u8], at: usize| u32::from_be_bytes(packet[at..at + 4].try_into().unwrap());
    assert_eq!((hosts(&onward), hosts(&back)), (Some((1, 2)), Some((2, 1))));
    assert_eq!((number(&onward, 24), number(&back, 24)), (500, 900));
    assert_eq!(number(&back, 28), 510);
    assert!(resets(&onward).is_none(), "a reset is not answered with resets");
}

#[test]
fn checksums_of_what_is_made_are_right() {
    let [packet, _] = resets(&segment()).unwrap();
    assert_eq!(checksum(&packet[..IP_HEADER], 0), 0);
    let pseudo = u32::from(PROTOCOL_TCP) + TCP_HEADER as u32 + words(&packet[12..IP_HEADER]);
    assert_eq!(checksum(&packet[IP_HEADER..], pseudo), 0);
}

#[test]
fn what_is_no_packet_is_left_alone() {
    assert_eq!(hosts(&[0x60; 40]), None);
    assert_eq!(hosts(&[0x45; 10]), None);
    let mut short = segment();
    short.truncate(IP_HEADER + 10);
    assert!(resets(&short).is_none());
}
