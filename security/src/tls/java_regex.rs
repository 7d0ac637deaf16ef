//! Translates the syntax of `java.util.regex.Pattern` to that of [`fancy_regex`].
//!
//! The two differ in ways that would silently map a certificate to another principal: in Java, `\w`, `\d` and `(?i)` cover only
//! ASCII unless a flag says otherwise, and `\h`, `\v`, `\<` and `--` have other meanings. So the flags are applied here, and the
//! result contains only constructs that need no flag of the enclosing group.
//!
//! Rules for earlier releases have Rust's syntax. It is kept where Java's reading is invalid or pointless: `[[:alpha:]]`,
//! `(?P<name>`, `\u{e4}`, and a `(?U)` that would have no effect.

use std::str::Chars;

const LINE_ENDS: &str = r"\n\r\x{85}\x{2028}\x{2029}";
const HORIZONTAL_SPACE: &str = r" \t\x{a0}\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}";
const VERTICAL_SPACE: &str = r"\n\x{b}\f\r\x{85}\x{2028}\x{2029}";

/// The internal flag for Rust's meaning of `(?U)`, which swaps greedy and lazy quantifiers.
const SWAPS_GREED: char = 'G';

/// The POSIX classes: their characters by default, and with `(?U)`.
const POSIX: &[(&str, &str, &str)] = &[
    ("Lower", "a-z", r"\p{Lowercase}"),
    ("Upper", "A-Z", r"\p{Uppercase}"),
    ("ASCII", "[:ascii:]", "[:ascii:]"),
    ("Alpha", "a-zA-Z", r"\p{Alphabetic}"),
    ("Digit", "0-9", r"\p{Nd}"),
    ("Alnum", "a-zA-Z0-9", r"\p{Alphabetic}\p{Nd}"),
    ("Punct", "[:punct:]", r"\p{P}"),
    ("Graph", "[:graph:]", r"[^\p{White_Space}\p{Cc}\p{Cn}]"),
    ("Print", "[:print:]", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Blank", r" \t", r"\p{Zs}\t"),
    ("Cntrl", "[:cntrl:]", r"\p{Cc}"),
    ("XDigit", "0-9a-fA-F", r"\p{Nd}\p{Hex_Digit}"),
    ("Space", "[:space:]", r"\p{White_Space}"),
];

/// The classes that are named after methods of `java.lang.Character`.
const METHODS: &[(&str, &str)] = &[
    ("javaLowerCase", r"\p{Lowercase}"),
    ("javaUpperCase", r"\p{Uppercase}"),
    ("javaAlphabetic", r"\p{Alphabetic}"),
    ("javaLetter", r"\p{L}"),
    ("javaDigit", r"\p{Nd}"),
    ("javaLetterOrDigit", r"\p{L}\p{Nd}"),
    ("javaSpaceChar", r"\p{Z}"),
    ("javaWhitespace", r"\t-\r\x{1c}-\x{1f}[\p{Z}&&[^\x{a0}\x{2007}\x{202f}]]"),
];

/// A pattern for [`fancy_regex`].
pub(super) struct Translated {
    pub(super) pattern: String,
    /// The name of each group, by its number. The pattern has only numbered groups.
    pub(super) groups: Vec<Option<String>>,
}

/// Translates a pattern, or names the construct that is invalid or unsupported.
pub(super) fn translate(java: &str) -> Result<Translated, String> {
    let unquoted = unquote(java);
    let translate = |capital_u: char| -> Result<Translated, String> {
        let mut translator = Translator { rest: unquoted.chars(), flags: String::new(), capital_u, groups: vec![None] };
        Ok(Translated { pattern: translator.pattern()?, groups: translator.groups })
    };
    let (as_in_java, without_flag) = (translate('U')?, translate(' ')?);
    if as_in_java.pattern == without_flag.pattern { translate(SWAPS_GREED) } else { Ok(as_in_java) }
}

/// Replaces `\Q...\E` by escapes of the quoted characters.
fn unquote(java: &str) -> String {
    let (mut rest, mut unquoted) = (java.chars(), String::new());
    while let Some(c) = rest.next() {
        if c == '\\'
            && let Some(quoted) = rest.as_str().strip_prefix('Q')
        {
            let (quoted, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            unquoted.extend(quoted.chars().map(|c| format!(r"\x{{{:x}}}", u32::from(c))));
            rest = after.chars();
        } else {
            unquoted.push(c);
            unquoted.extend(if c == '\\' { rest.next() } else { None });
        }
    }
    unquoted
}

/// The meaning of an escape that may also appear in a class.
enum Escape {
    Literal(char),
    /// A translated class, with its brackets.
    Class(String),
}

struct Translator<'a> {
    rest: Chars<'a>,
    /// The letters of the flags in effect.
    flags: String,
    /// The letter that `(?U)` adds to `flags`.
    capital_u: char,
    groups: Vec<Option<String>>,
}

impl<'a> Translator<'a> {
    fn has(&self, flag: char) -> bool {
        self.flags.contains(flag)
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.as_str().strip_prefix(prefix).map(|after| self.rest = after.chars()).is_some()
    }

    /// The text before `end`. Consumes both.
    fn until(&mut self, end: char) -> Result<&'a str, String> {
        let (text, after) = self.rest.as_str().split_once(end).ok_or_else(|| format!("a {end} is missing"))?;
        self.rest = after.chars();
        Ok(text)
    }

    /// The next character, after the white space and comments that `(?x)` allows.
    fn advance(&mut self) -> Option<char> {
        loop {
            match self.rest.next()? {
                ' ' | '\t'..='\r' if self.has('x') => {}
                '#' if self.has('x') => drop(self.rest.find(|c| *c == '\n')),
                c => return Some(c),
            }
        }
    }

    fn pattern(&mut self) -> Result<String, String> {
        let (mut pattern, mut outer_flags) = (String::new(), Vec::new());
        while let Some(c) = self.advance() {
            let line_ends = if self.has('d') { r"\n" } else { LINE_ENDS };
            pattern += &match c {
                '(' => {
                    let flags = self.flags.clone();
                    let Some(opening) = self.group()? else { continue };
                    outer_flags.push(flags);
                    opening.to_owned()
                }
                ')' => {
                    self.flags = outer_flags.pop().ok_or("a ) closes no group")?;
                    ")".to_owned()
                }
                '[' => self.class().map(|class| self.folded(class))?,
                '\\' => self.escape_outside_class()?,
                '{' => match self.until('}')? {
                    count if count.chars().all(|c| matches!(c, '0'..='9' | ',' | ' ')) => {
                        self.quantifier(&format!("{{{}}}", count.replace(' ', "")))
                    }
                    other => return Err(format!("{{{other}}} is not a number of repetitions")),
                },
                '*' | '+' | '?' => self.quantifier(&c.to_string()),
                '.' if self.has('s') => "(?s:.)".to_owned(),
                '.' => format!("[^{line_ends}]"),
                '^' | '$' if self.has('m') => format!("(?m:{c})"),
                '^' | '$' | '|' => c.to_string(),
                c => self.literal(c),
            };
        }
        Ok(pattern)
    }

    /// Adds the suffix that makes a quantifier possessive or lazy.
    fn quantifier(&mut self, count: &str) -> String {
        if self.eat("+") {
            return format!("{count}+");
        }
        let is_lazy = self.eat("?") != self.has(SWAPS_GREED);
        format!("{count}{}", if is_lazy { "?" } else { "" })
    }

    /// Translates what follows a `(`; none if it only sets flags.
    fn group(&mut self) -> Result<Option<&'static str>, String> {
        if let Some(opening) = ["(?=", "(?!", "(?<=", "(?<!", "(?>"].into_iter().find(|known| self.eat(&known[1..])) {
            return Ok(Some(opening));
        }
        let name = if self.eat("?<") || self.eat("?P<") { Some(self.until('>')?.to_owned()) } else { None };
        if name.is_some() && self.groups.contains(&name) {
            return Err("two groups have the same name".to_owned());
        }
        if name.is_some() || !self.eat("?") {
            self.groups.push(name);
            return Ok(Some("("));
        }
        let mut enables = true;
        loop {
            match self.rest.next().ok_or("a ) is missing")? {
                ':' => return Ok(Some("(?:")),
                ')' => return Ok(None),
                '-' => enables = false,
                flag if !"idmsuxU".contains(flag) => return Err(format!("the flag {flag} is not supported")),
                flag => {
                    let flag = if flag == 'U' { self.capital_u } else { flag };
                    self.flags.retain(|set| set != flag);
                    self.flags.extend(enables.then_some(flag));
                }
            }
        }
    }

    /// Applies `(?i)` for all of Unicode, if the flags request that. [`Translator::range`] applies it for ASCII.
    fn folded(&self, atom: String) -> String {
        if self.has('i') && (self.has('u') || self.has('U')) { format!("(?i:{atom})") } else { atom }
    }

    fn literal(&self, c: char) -> String {
        self.folded(if self.has('i') { format!("[{}]", self.range(c, c)) } else { escaped(c) })
    }

    /// A range of a class. Each is a nested class, because `--`, `~~` and `&&` would be operators.
    fn range(&self, first: char, last: char) -> String {
        let plain = |first: char, last: char| match (first, last) {
            _ if first == last => format!("[{}]", escaped(first)),
            ('-', _) => format!(r"[-][\.-{}]", escaped(last)),
            (_, '-') => format!("[{}-,][-]", escaped(first)),
            _ => format!("[{}-{}]", escaped(first), escaped(last)),
        };
        let other_case = ('A'..='Z').zip('a'..='z').flat_map(|(upper, lower)| [(upper, lower), (lower, upper)]);
        let other_case = other_case.filter(|(c, _)| self.has('i') && (first..=last).contains(c));
        plain(first, last) + &other_case.map(|(_, other)| other).collect::<String>()
    }

    /// Translates what follows a `[`.
    fn class(&mut self) -> Result<String, String> {
        let mut class = if self.eat("^") { "[^" } else { "[" }.to_owned();
        let mut is_first = true;
        loop {
            class += &match self.advance().ok_or("a ] is missing")? {
                ']' if !is_first => return Ok(class + "]"),
                '[' => self.bracket_class().map_or_else(|| self.class(), Ok)?,
                '&' if self.eat("&") => "&&".to_owned(),
                c => match self.class_member(c)? {
                    Escape::Class(nested) => nested,
                    Escape::Literal(first) => self.range_from(first)?,
                },
            };
            is_first = false;
        }
    }

    /// Translates the rest of `[:alpha:]` or `[:^alpha:]` in a class. Java would read it as a set of six characters.
    fn bracket_class(&mut self) -> Option<String> {
        let (name, after) = self.rest.as_str().strip_prefix(':')?.split_once(":]")?;
        let (negation, name) = name.strip_prefix('^').map_or(("", name), |name| ("^", name));
        let name = if self.has('i') && matches!(name, "lower" | "upper") { "alpha" } else { name };
        if name != "word" && !POSIX.iter().any(|(known, ..)| known.to_ascii_lowercase() == name) {
            return None;
        }
        self.rest = after.chars();
        Some(format!("[{negation}[:{name}:]]"))
    }

    fn class_member(&mut self, c: char) -> Result<Escape, String> {
        if c == '\\' { self.escape() } else { Ok(Escape::Literal(c)) }
    }

    fn range_from(&mut self, first: char) -> Result<String, String> {
        let rest = self.rest.as_str();
        if rest.starts_with("-]") || rest.starts_with("-[") || !self.eat("-") {
            return Ok(self.range(first, first));
        }
        let c = self.advance().ok_or("a ] is missing")?;
        match self.class_member(c)? {
            Escape::Literal(last) if first <= last => Ok(self.range(first, last)),
            _ => Err(format!("the range that starts at {first:?} is invalid")),
        }
    }

    fn escape_outside_class(&mut self) -> Result<String, String> {
        let (word, before) = (self.word(), self.rest.clone());
        Ok(match self.rest.next() {
            Some(c @ ('A' | 'z' | 'G')) => format!(r"\{c}"),
            Some('Z') => format!(r"(?=(?:\r\n|[{LINE_ENDS}])?\z)"),
            Some('R') => format!(r"(?:\r\n|[{VERTICAL_SPACE}])"),
            Some('b') => format!("(?:(?<=[{word}])(?![{word}])|(?<![{word}])(?=[{word}]))"),
            Some('B') => format!("(?:(?<=[{word}])(?=[{word}])|(?<![{word}])(?![{word}]))"),
            Some('k') if self.eat("<") => {
                let name = self.until('>')?;
                let number = self.groups.iter().position(|known| known.as_deref() == Some(name));
                self.back_reference(number.ok_or_else(|| format!("no group is named {name}"))?)
            }
            Some(first @ '1'..='9') => {
                // Further digits count while such a group exists.
                let mut number = usize::from(first as u8 - b'0');
                while let Some(digit) = self.rest.clone().next().and_then(|c| c.to_digit(10))
                    && number * 10 + (digit as usize) < self.groups.len()
                {
                    number = number * 10 + digit as usize;
                    self.rest.next();
                }
                self.back_reference(number)
            }
            _ => {
                self.rest = before;
                match self.escape()? {
                    Escape::Literal(c) => self.literal(c),
                    Escape::Class(class) => class,
                }
            }
        })
    }

    fn back_reference(&self, number: usize) -> String {
        format!(r"(?{}:\{number})", if self.has('i') { "i" } else { "" })
    }

    fn word(&self) -> &'static str {
        if self.has('U') { r"\w" } else { "a-zA-Z0-9_" }
    }

    /// Translates what follows a `\`.
    fn escape(&mut self) -> Result<Escape, String> {
        let c = self.rest.next().ok_or("it ends with a backslash")?;
        let members = match c.to_ascii_lowercase() {
            'w' => self.word().to_owned(),
            'd' => self.property("Digit")?,
            's' => self.property("Space")?,
            'h' => HORIZONTAL_SPACE.to_owned(),
            'v' => VERTICAL_SPACE.to_owned(),
            'p' if self.eat("{") => self.until('}').and_then(|name| self.property(name))?,
            'p' => format!(r"\p{{{}}}", self.rest.next().ok_or(r"\p has no name")?),
            _ => {
                return self
                    .character(c)
                    .map(Escape::Literal)
                    .ok_or_else(|| format!(r"\{c} is invalid or not supported"));
            }
        };
        Ok(Escape::Class(format!("[{}{members}]", if c.is_ascii_uppercase() { "^" } else { "" })))
    }

    /// The members of `\p{name}`.
    fn property(&self, name: &str) -> Result<String, String> {
        let name = match name {
            "Lower" | "Upper" if self.has('i') => "Alpha",
            _ => name,
        };
        if let Some((_, ascii, unicode)) = POSIX.iter().find(|(known, ..)| *known == name) {
            return Ok((*if self.has('U') { unicode } else { ascii }).to_owned());
        }
        if let Some((_, members)) = METHODS.iter().find(|(known, _)| *known == name) {
            return Ok((*members).to_owned());
        }
        if ["In", "java", "blk=", "block="].iter().any(|prefix| name.starts_with(prefix)) {
            return Err(format!(r"\p{{{name}}} is not supported: use a script, a category or a range"));
        }
        let name = name.strip_prefix("Is").unwrap_or(name);
        let posix = POSIX.iter().find(|(known, ..)| known.eq_ignore_ascii_case(name));
        Ok(posix.map_or_else(|| format!(r"\p{{{name}}}"), |(.., unicode)| (*unicode).to_owned()))
    }

    /// The character that an escape stands for.
    fn character(&mut self, escape: char) -> Option<char> {
        char::from_u32(match escape {
            't' => 9,
            'n' => 10,
            'f' => 12,
            'r' => 13,
            'a' => 7,
            'e' => 27,
            'c' => u32::from(self.rest.next()?) ^ 64,
            'x' | 'u' | 'U' if self.eat("{") => u32::from_str_radix(self.until('}').ok()?, 16).ok()?,
            'x' => self.number(16, 2)?,
            'U' => self.number(16, 8)?,
            'u' => match self.number(16, 4)? {
                high @ 0xd800..0xdc00 if self.eat(r"\u") => {
                    0x10000 + ((high - 0xd800) << 10) + self.number(16, 4)?.checked_sub(0xdc00)?
                }
                other => other,
            },
            '0' => {
                let most = if self.rest.as_str().starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                (1..=most).rev().find_map(|digits| self.number(8, digits))?
            }
            _ if escape.is_ascii_alphanumeric() => return None,
            _ => escape.into(),
        })
    }

    /// Consumes a number of exactly this many digits.
    fn number(&mut self, radix: u32, digits: usize) -> Option<u32> {
        let (number, after) = self.rest.as_str().split_at_checked(digits)?;
        let number = number.chars().try_fold(0, |number, digit| Some(number * radix + digit.to_digit(radix)?))?;
        self.rest = after.chars();
        Some(number)
    }
}

fn escaped(c: char) -> String {
    fancy_regex::escape(&c.to_string()).into_owned()
}

#[cfg(test)]
mod tests;
