//! RE2's character classes, reduced to their ASCII characters.

use std::fmt;

/// The general categories and scripts that re2j knows and that have no ASCII character.
const NON_ASCII_CLASSES: &str = "Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pf Pi So Zl Zp Arabic Armenian Avestan Balinese \
    Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid Canadian_Aboriginal Carian Cham Cherokee Coptic Cuneiform \
    Cypriot Cyrillic Deseret Devanagari Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi \
    Han Hangul Hanunoo Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi Inscriptional_Parthian Javanese \
    Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer Lao Lepcha Limbu Linear_B Lisu Lycian Lydian Malayalam Mandaic \
    Meetei_Mayek Mongolian Myanmar New_Tai_Lue Nko Ogham Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic \
    Oriya Osmanya Phags_Pa Phoenician Rejang Runic Samaritan Saurashtra Shavian Sinhala Sundanese Syloti_Nagri Syriac \
    Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai Tibetan Tifinagh Ugaritic Unknown Vai Yi";

/// A set of ASCII characters, with one bit for each.
#[derive(Clone, Copy, Default)]
pub(super) struct AsciiSet(u128);

impl AsciiSet {
    fn matching(test: impl Fn(&u8) -> bool) -> AsciiSet {
        AsciiSet((0..128).filter(test).fold(0, |bits, byte| bits | 1 << byte))
    }

    fn of(characters: &str) -> AsciiSet {
        AsciiSet(characters.bytes().fold(0, |bits, byte| bits | 1 << byte))
    }

    /// The code points from `first` to `last`, in both cases if `ignore_case`.
    pub(super) fn range(first: u32, last: u32, ignore_case: bool) -> AsciiSet {
        let from = |code: u32| u128::MAX.checked_shl(code).unwrap_or(0);
        let mut set = AsciiSet(from(first) & !from(last + 1));
        // The long s and the Kelvin sign are the only other characters that fold to ASCII letters.
        for (code, letter) in [(0x17f, "s"), (0x212a, "k")] {
            if ignore_case && (first..=last).contains(&code) {
                set = set.union(AsciiSet::of(letter));
            }
        }
        set.folded_if(ignore_case)
    }

    /// The class of `\d`, `\s` or `\w`.
    pub(super) fn perl(letter: char) -> Option<AsciiSet> {
        match letter {
            'd' => AsciiSet::posix("digit"),
            's' => Some(AsciiSet::of("\t\n\x0c\r ")),
            'w' => AsciiSet::posix("word"),
            _ => None,
        }
    }

    /// The class of `[:name:]`.
    pub(super) fn posix(name: &str) -> Option<AsciiSet> {
        Some(match name {
            "alnum" => AsciiSet::matching(u8::is_ascii_alphanumeric),
            "alpha" => AsciiSet::matching(u8::is_ascii_alphabetic),
            "ascii" => AsciiSet(u128::MAX),
            "blank" => AsciiSet::of("\t "),
            "cntrl" => AsciiSet::matching(u8::is_ascii_control),
            "digit" => AsciiSet::matching(u8::is_ascii_digit),
            "graph" => AsciiSet::matching(u8::is_ascii_graphic),
            "lower" => AsciiSet::matching(u8::is_ascii_lowercase),
            "print" => AsciiSet::matching(|byte| !byte.is_ascii_control()),
            "punct" => AsciiSet::matching(u8::is_ascii_punctuation),
            "space" => AsciiSet::of("\t\n\x0b\x0c\r "),
            "upper" => AsciiSet::matching(u8::is_ascii_uppercase),
            "word" => AsciiSet::matching(|byte| byte.is_ascii_alphanumeric() || *byte == b'_'),
            "xdigit" => AsciiSet::matching(u8::is_ascii_hexdigit),
            _ => return None,
        })
    }

    /// The class of `\p{name}`.
    pub(super) fn unicode(name: &str) -> Option<AsciiSet> {
        Some(match name {
            "Any" => AsciiSet(u128::MAX),
            "C" | "Cc" => AsciiSet::posix("cntrl")?,
            "L" | "Latin" => AsciiSet::posix("alpha")?,
            "Common" => AsciiSet::posix("alpha")?.negated_if(true),
            "Ll" => AsciiSet::posix("lower")?,
            "Lu" => AsciiSet::posix("upper")?,
            "N" | "Nd" => AsciiSet::posix("digit")?,
            "P" => AsciiSet::of("_-([{)]}!\"#%&'*,./:;?@\\"),
            "Pc" => AsciiSet::of("_"),
            "Pd" => AsciiSet::of("-"),
            "Pe" => AsciiSet::of(")]}"),
            "Po" => AsciiSet::of("!\"#%&'*,./:;?@\\"),
            "Ps" => AsciiSet::of("([{"),
            "S" => AsciiSet::of("$^`+<=>|~"),
            "Sc" => AsciiSet::of("$"),
            "Sk" => AsciiSet::of("^`"),
            "Sm" => AsciiSet::of("+<=>|~"),
            "Z" | "Zs" => AsciiSet::of(" "),
            _ => return NON_ASCII_CLASSES.split(' ').any(|known| known == name).then(AsciiSet::default),
        })
    }

    pub(super) fn union(self, other: AsciiSet) -> AsciiSet {
        AsciiSet(self.0 | other.0)
    }

    pub(super) fn negated_if(self, negate: bool) -> AsciiSet {
        if negate { AsciiSet(!self.0) } else { self }
    }

    /// Adds the other case of each letter, if `ignore_case`.
    pub(super) fn folded_if(self, ignore_case: bool) -> AsciiSet {
        let letters = (self.0 >> b'A' | self.0 >> b'a') & ((1 << 26) - 1);
        if ignore_case { AsciiSet(self.0 | letters << b'A' | letters << b'a') } else { self }
    }
}

/// The set in `regex-lite`'s syntax.
impl fmt::Display for AsciiSet {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.count_ones() {
            // An empty class cannot be written. This character is in no topic name.
            0 => out.write_str(r"\x{100}"),
            1 => write!(out, r"\x{:02x}", self.0.trailing_zeros()),
            _ => {
                out.write_str("[")?;
                let mut rest = self.0;
                while rest != 0 {
                    let first = rest.trailing_zeros();
                    let end = first + (rest >> first).trailing_ones();
                    write!(out, r"\x{first:02x}-\x{:02x}", end - 1)?;
                    rest &= u128::MAX.checked_shl(end).unwrap_or(0);
                }
                out.write_str("]")
            }
        }
    }
}
