use super::*;

pub(in crate::inspect) fn message(offset: i64, magic: i8, value: &[u8]) -> Vec<u8> {
    let mut body = vec![magic as u8, 0];
    if magic == 1 {
        body.extend_from_slice(&1234i64.to_be_bytes());
    }
    body.extend_from_slice(&(-1i32).to_be_bytes());
    body.extend_from_slice(&(value.len() as i32).to_be_bytes());
    body.extend_from_slice(value);
    let mut bytes = offset.to_be_bytes().to_vec();
    bytes.extend_from_slice(&(body.len() as i32 + 4).to_be_bytes());
    bytes.extend_from_slice(&crc32fast::hash(&body).to_be_bytes());
    bytes.extend_from_slice(&body);
    bytes
}

#[test]
fn old_messages_are_read_and_checked() {
    for magic in [0, 1] {
        let mut bytes = message(7, magic, b"value");
        assert_eq!(size_of(&bytes), Some(bytes.len() as u64));
        let read_back = read(&bytes, 40).unwrap();
        assert_eq!((read_back.offset, read_back.magic, read_back.is_sound), (7, magic, true));
        assert_eq!(read_back.timestamp, (magic == 1).then_some(1234));
        *bytes.last_mut().unwrap() ^= 1;
        assert!(!read(&bytes, 40).unwrap().is_sound);
    }
}
