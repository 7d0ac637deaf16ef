#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

/// Gives its bytes one by one, as a slow pipe may.
struct Drops<'a>(&'a [u8]);

impl Read for Drops<'_> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let Some((first, rest)) = self.0.split_first() else { return Ok(0) };
        buf[0] = *first;
        self.0 = rest;
        Ok(1)
    }
}

fn read(bytes: &[u8]) -> (Vec<u8>, Option<String>) {
    let read = |input: &mut dyn Read| {
        let mut out = Vec::new();
        let ended = Text::new(input).read_to_end(&mut out);
        (out, ended.err().map(|error| error.to_string()))
    };
    let whole = read(&mut &*bytes);
    assert_eq!(read(&mut Drops(bytes)), whole);
    whole
}

fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(order).collect()
}

#[test]
fn utf_16_of_both_orders_becomes_utf_8() {
    let text = "Grüße, 世界 🦜\n".repeat(20_000);
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        assert_eq!(read(&utf16(&text, order)), (text.clone().into_bytes(), None));
    }
    assert_eq!(read(b"\xff\xfe"), (Vec::new(), None));
}

#[test]
fn all_else_stays_as_it_is() {
    for bytes in [&b""[..], b"\n", b"\xff", b"\xff\x00\xfe", b"\xef\xbb\xbfa\n", b"a\0b\0"] {
        assert_eq!(read(bytes), (bytes.to_vec(), None));
    }
}

#[test]
fn half_a_character_is_an_error_behind_the_whole_ones() {
    let lone = [&utf16("ab", u16::to_le_bytes)[..], &[0x00, 0xd8, 0x61, 0x00, 0x62, 0x00]].concat();
    let cut = [&utf16("ab", u16::to_le_bytes)[..], &[0x61]].concat();
    for bytes in [lone, cut] {
        let (text, error) = read(&bytes);
        assert_eq!(text, b"ab");
        assert!(error.unwrap().contains("an incomplete character"));
    }
}
