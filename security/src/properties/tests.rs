#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

/// Random small files, and what Java 17 makes of each: nothing where it refuses the file.
const JAVA: &str = include_str!("../../tests/fixtures/java-17.jsonl");

type Read = Option<BTreeMap<String, String>>;

fn read(text: &str) -> Read {
    let pairs = parse(text.as_bytes()).ok()?;
    Some(pairs.into_iter().map(|pair| (pair.key, pair.value)).collect())
}

/// A backslash alone at the end of a file is a setting without a name to Java, and nothing to us.
fn named(mut read: Read) -> Read {
    if let Some(pairs) = &mut read {
        pairs.remove("");
    }
    read
}

/// `java.util.Properties.load`, stated as one machine that takes a character at a time.
#[derive(Default)]
struct Model {
    /// Where in a line.
    place: Place,
    /// The last character was a backslash that means the next one.
    escaped: bool,
    key: Vec<char>,
    value: Vec<char>,
    read: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Place {
    /// Nothing but blanks so far.
    #[default]
    Start,
    Comment,
    Key,
    /// Behind the key; the flag tells whether its `=` or `:` was there.
    Between(bool),
    Value,
}

impl Model {
    fn read(text: &str) -> Read {
        let mut model = Model::default();
        let mut rest = text.chars().peekable();
        while let Some(c) = rest.next() {
            match c {
                '\r' | '\n' => {
                    if c == '\r' {
                        rest.next_if_eq(&'\n');
                    }
                    if std::mem::take(&mut model.escaped) {
                        // The line goes on behind the blanks of the next.
                        while rest.next_if(|c| BLANKS.contains(c)).is_some() {}
                    } else {
                        model.end_line()?;
                    }
                }
                c => model.take(c),
            }
        }
        model.end_line()?;
        Some(model.read)
    }

    fn take(&mut self, c: char) {
        let escaped = std::mem::take(&mut self.escaped);
        if c == '\\' && !escaped && self.place != Place::Comment {
            self.escaped = true;
            return;
        }
        let is_blank = BLANKS.contains(&c) && !escaped;
        let parts = matches!(c, '=' | ':') && !escaped;
        let text = if escaped { vec!['\\', c] } else { vec![c] };
        match self.place {
            Place::Comment => {}
            Place::Start if is_blank => {}
            Place::Start if matches!(c, '#' | '!') && !escaped => self.place = Place::Comment,
            Place::Start | Place::Key if parts => self.place = Place::Between(true),
            Place::Key if is_blank => self.place = Place::Between(false),
            Place::Start | Place::Key => {
                self.place = Place::Key;
                self.key.extend(text);
            }
            Place::Between(_) if is_blank => {}
            Place::Between(false) if parts => self.place = Place::Between(true),
            Place::Between(_) | Place::Value => {
                self.place = Place::Value;
                self.value.extend(text);
            }
        }
    }

    fn end_line(&mut self) -> Option<()> {
        let (key, value) = (std::mem::take(&mut self.key), std::mem::take(&mut self.value));
        if !matches!(std::mem::take(&mut self.place), Place::Start | Place::Comment) {
            self.read.insert(Self::plain(&key)?, Self::plain(&value)?);
        }
        Some(())
    }

    fn plain(text: &[char]) -> Option<String> {
        let text: String = text.iter().collect();
        let mut parts = text.split("\\\\").map(|part| {
            let mut pieces = part.split('\\');
            let mut units: Vec<u16> = pieces.next()?.encode_utf16().collect();
            for piece in pieces {
                let (first, rest) = piece.split_at(piece.chars().next()?.len_utf8());
                let rest = if first == "u" {
                    let hex = rest.get(..4).filter(|hex| hex.chars().all(|c| c.is_ascii_hexdigit()))?;
                    units.push(u16::from_str_radix(hex, 16).ok()?);
                    &rest[4..]
                } else {
                    let meant =
                        [("t", "\t"), ("n", "\n"), ("r", "\r"), ("f", "\x0c")].into_iter().find(|e| e.0 == first);
                    units.extend(meant.map_or(first, |(_, meant)| meant).encode_utf16());
                    rest
                };
                units.extend(rest.encode_utf16());
            }
            Some(units)
        });
        let mut units = parts.next()??;
        for part in parts {
            units.push(u16::from(b'\\'));
            units.extend(part?);
        }
        Some(String::from_utf16_lossy(&units))
    }
}

#[test]
fn files_mean_what_they_mean_to_java() {
    for line in JAVA.lines() {
        let (text, theirs): (String, Read) = serde_json::from_str(line).unwrap();
        assert_eq!(named(read(&text)), named(theirs.clone()), "{text:?}");
        assert_eq!(named(Model::read(&text)), named(theirs), "the model of {text:?}");
    }
}

/// Pieces of files: whatever has a meaning, and some that have none.
fn text() -> impl Strategy<Value = String> {
    const PIECES: &[&str] = &[
        "a",
        "b",
        "#",
        "!",
        "=",
        ":",
        " ",
        "\t",
        "\x0c",
        "\n",
        "\r",
        "\r\n",
        "\\",
        "\\\\",
        "\\\n",
        "u",
        "\\n",
        "\\u0041",
        "\\ud83d\\ude00",
        "\\u00",
        "ü",
        "😀",
    ];
    prop::collection::vec(prop::sample::select(PIECES), 0..40).prop_map(|pieces| pieces.concat())
}

proptest! {
    #[test]
    fn every_file_is_read_as_the_model_reads_it(text in text()) {
        prop_assert_eq!(named(read(&text)), named(Model::read(&text)));
    }

    #[test]
    fn no_bytes_are_too_strange(bytes: Vec<u8>) {
        let _ = parse(&bytes);
    }
}

#[test]
fn what_editors_save_is_read_alike() {
    const TEXT: &str = "broker.rack=Zürich\n";
    let utf_16 =
        |mark: u16, bytes: fn(u16) -> [u8; 2]| [mark].into_iter().chain(TEXT.encode_utf16()).flat_map(bytes).collect();
    let marked = [b"\xEF\xBB\xBF", TEXT.as_bytes()].concat();
    let (little, big) = (utf_16(0xFEFF, u16::to_le_bytes), utf_16(0xFEFF, u16::to_be_bytes));
    for bytes in [TEXT.as_bytes().to_vec(), marked, little, big] {
        assert_eq!(
            parse(&bytes),
            Ok(vec![Pair { line: 1, key: "broker.rack".into(), value: "Zürich".into() }]),
            "{bytes:?}"
        );
    }
    let unmarked: Vec<u8> = TEXT.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let error = parse(&unmarked).unwrap_err();
    assert!(error.to_string().contains("save it as UTF-8"), "{error}");
}

#[test]
fn only_a_comment_may_be_in_another_encoding() {
    assert_eq!(parse(b"# caf\xe9\n!\xff\nrack=Z\xc3\xbcrich").unwrap()[0].value, "Zürich");
    assert_eq!(parse(b"# caf\xe9\na=b\npassword=caf\xe9\n"), Err(Malformed::Undecodable(Undecodable { line: 3 })));
    assert_eq!(parse("a=\u{fffd}".as_bytes()).unwrap()[0].value, "\u{fffd}", "the file is valid");
}

#[test]
fn a_backslash_in_a_comment_is_no_escape_and_one_at_the_end_loses_nothing() {
    let pairs = parse(b"# owner: CORP\\user\n\nlog.dirs=/data\\").unwrap();
    assert_eq!(pairs, [Pair { line: 3, key: "log.dirs".into(), value: "/data".into() }]);
}
