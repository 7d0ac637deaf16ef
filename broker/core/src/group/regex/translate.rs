//! Parses RE2's syntax in one pass, and writes the same expression in a small subset of `regex-lite`'s.
//!
//! Only the question whether a whole topic name matches is preserved. Captures and greediness are therefore dropped,
//! and so are the flags `m` and `s`, because names contain no line break.

use std::collections::HashSet;

use super::ascii::AsciiSet;

/// RE2's limit for the counts in `{min,max}`.
const MAX_REPETITIONS: u32 = 1000;

/// What is wrong with an expression.
type Problem = &'static str;

const INVALID_ESCAPE: Problem = "invalid escape sequence (backreferences are not supported)";
const INVALID_CLASS: Problem = "invalid character class or range";

/// The translation of `pattern`, or its first problem with the byte position.
pub(super) fn translate(pattern: &str) -> Result<String, (Problem, usize)> {
    let mut parser = Parser { rest: pattern, ..Parser::default() };
    while !parser.rest.is_empty() {
        parser.position = pattern.len() - parser.rest.len();
        parser.token().map_err(|problem| (problem, parser.position))?;
    }
    match parser.open_groups.last() {
        Some(group) => Err(("missing closing )", group.position)),
        None => Ok(parser.output),
    }
}

struct OpenGroup {
    position: usize,
    /// The flag `i` outside the group.
    outer_ignore_case: bool,
}

#[derive(Default)]
struct Parser<'a> {
    rest: &'a str,
    /// Where the current token begins.
    position: usize,
    output: String,
    ignore_case: bool,
    open_groups: Vec<OpenGroup>,
    group_names: HashSet<&'a str>,
    /// Whether the output ends with something that can be repeated.
    has_operand: bool,
    /// Whether the previous token was a repetition, which another may not follow.
    after_repetition: bool,
}

impl<'a> Parser<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next_char(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    /// Consumes and returns the text up to `end`, and consumes `end`.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    fn operand(&mut self, text: &str) {
        self.output.push_str(text);
        self.has_operand = true;
    }

    fn literal(&mut self, code: u32) {
        self.operand(&AsciiSet::range(code, code, self.ignore_case).to_string());
    }

    fn token(&mut self) -> Result<(), Problem> {
        let repetition = self.repetition()?;
        let after_repetition = std::mem::replace(&mut self.after_repetition, repetition.is_some());
        if let Some(counts) = repetition {
            if after_repetition {
                return Err("nested repetition operator (possessive quantifiers are not supported)");
            }
            if !self.has_operand {
                return Err("missing argument to repetition operator (write .* for any text)");
            }
            self.eat("?");
            self.output.push_str(&counts);
            return Ok(());
        }
        if let Some(set) = self.class_escape()? {
            self.operand(&set.to_string());
            return Ok(());
        }
        match self.next_char() {
            Some('(') => self.open_group()?,
            Some(')') => {
                self.ignore_case = self.open_groups.pop().ok_or("unexpected )")?.outer_ignore_case;
                self.operand(")");
            }
            Some('|') => {
                self.output.push('|');
                self.has_operand = false;
            }
            Some('[') => {
                let set = self.class()?;
                self.operand(&set.to_string());
            }
            Some('.') => self.operand("."),
            Some('^') => self.operand("(?:^)"),
            Some('$') => self.operand("(?:$)"),
            Some('\\') => self.escape()?,
            Some(character) => self.literal(character.into()),
            None => {}
        }
        Ok(())
    }

    /// Consumes a repetition operator, and returns it as `{min,max}`. A brace that begins none is a literal.
    fn repetition(&mut self) -> Result<Option<String>, Problem> {
        for (operator, counts) in [("*", "{0,}"), ("+", "{1,}"), ("?", "{0,1}")] {
            if self.eat(operator) {
                return Ok(Some(counts.to_owned()));
            }
        }
        let Some((min, rest)) = self.rest.strip_prefix('{').and_then(count) else { return Ok(None) };
        let (max, rest) = match rest.strip_prefix(',') {
            Some(rest) => count(rest).map_or((None, rest), |(max, rest)| (Some(max), rest)),
            None => (Some(min), rest),
        };
        let Some(rest) = rest.strip_prefix('}') else { return Ok(None) };
        if !(min..=MAX_REPETITIONS).contains(&max.unwrap_or(min)) {
            return Err("invalid repetition count (the limit is 1000)");
        }
        self.rest = rest;
        Ok(Some(max.map_or_else(|| format!("{{{min},}}"), |max| format!("{{{min},{max}}}"))))
    }

    /// Continues after `(`.
    fn open_group(&mut self) -> Result<(), Problem> {
        let outer_ignore_case = self.ignore_case;
        if ["?=", "?!", "?<=", "?<!"].iter().any(|prefix| self.rest.starts_with(prefix)) {
            return Err("lookahead and lookbehind are not supported");
        }
        if self.eat("?P<") || self.eat("?<") {
            let is_word = |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            let name = self.until(">").filter(is_word).filter(|name| !name.is_empty()).ok_or("invalid group name")?;
            if !self.group_names.insert(name) {
                return Err("duplicate group name");
            }
        } else if self.eat("?") && self.flags()? == ')' {
            return Ok(());
        }
        self.open_groups.push(OpenGroup { position: self.position, outer_ignore_case });
        self.output.push_str("(?:");
        self.has_operand = false;
        Ok(())
    }

    /// Applies the flags after `(?`, and returns the `:` or `)` that ends them.
    fn flags(&mut self) -> Result<char, Problem> {
        let (mut clearing, mut needs_flag) = (false, false);
        loop {
            match self.next_char() {
                Some(flag @ ('i' | 'm' | 's' | 'U')) => {
                    needs_flag = false;
                    if flag == 'i' {
                        self.ignore_case = !clearing;
                    }
                }
                Some('-') if !clearing => (clearing, needs_flag) = (true, true),
                Some(end @ (':' | ')')) if !needs_flag => return Ok(end),
                _ => return Err("invalid flags (i, m, s and U are supported)"),
            }
        }
    }

    /// Continues after a backslash outside a class.
    fn escape(&mut self) -> Result<(), Problem> {
        for (letter, assertion) in [("A", "(?:^)"), ("z", "(?:$)"), ("b", r"(?:\b)"), ("B", r"(?:\B)")] {
            if self.eat(letter) {
                self.operand(assertion);
                return Ok(());
            }
        }
        if self.eat("Q") {
            let quoted = self.until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            quoted.chars().for_each(|character| self.literal(character.into()));
        } else {
            let code = self.escaped_character().ok_or(INVALID_ESCAPE)?;
            self.literal(code);
        }
        Ok(())
    }

    /// The code point that the text after a backslash stands for.
    fn escaped_character(&mut self) -> Option<u32> {
        let hexadecimal = |digits: &str| {
            let code = u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))?;
            (code <= u32::from(char::MAX)).then_some(code)
        };
        let octal_digits = self.rest.bytes().take(3).take_while(|byte| (b'0'..=b'7').contains(byte)).count();
        // A single digit other than zero would be a backreference.
        if octal_digits > 1 || self.rest.starts_with('0') {
            let (digits, rest) = self.rest.split_at(octal_digits);
            self.rest = rest;
            return u32::from_str_radix(digits, 8).ok();
        }
        match self.next_char()? {
            'x' if self.eat("{") => hexadecimal(self.until("}")?),
            'x' => {
                let (digits, rest) = self.rest.split_at_checked(2)?;
                self.rest = rest;
                hexadecimal(digits)
            }
            'a' => Some(0x07),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'v' => Some(0x0b),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            other => (other.is_ascii() && !other.is_ascii_alphanumeric()).then_some(other.into()),
        }
    }

    /// Consumes a class such as `\d`, `\PL` or `\p{^Greek}`, if one is next.
    fn class_escape(&mut self) -> Result<Option<AsciiSet>, Problem> {
        let Some(letter) = self.rest.strip_prefix('\\').and_then(|rest| rest.chars().next()) else { return Ok(None) };
        let mut negate = letter.is_ascii_uppercase();
        let set = if self.eat(r"\p") || self.eat(r"\P") {
            let name = if self.eat("{") {
                negate ^= self.eat("^");
                self.until("}").map(str::to_owned)
            } else {
                self.next_char().map(String::from)
            };
            name.and_then(|name| AsciiSet::unicode(&name)).ok_or("unknown Unicode class")?
        } else if let Some(set) = AsciiSet::perl(letter.to_ascii_lowercase()) {
            self.rest = &self.rest[2..];
            set
        } else {
            return Ok(None);
        };
        Ok(Some(set.folded_if(self.ignore_case).negated_if(negate)))
    }

    /// Continues after `[`.
    fn class(&mut self) -> Result<AsciiSet, Problem> {
        let negate = self.eat("^");
        // The first item may be a literal `]`.
        let mut set = self.class_item()?;
        while !self.eat("]") {
            set = set.union(self.class_item()?);
        }
        Ok(set.negated_if(negate))
    }

    fn class_item(&mut self) -> Result<AsciiSet, Problem> {
        if let Some(text) = self.rest.strip_prefix("[:")
            && let Some((name, rest)) = text.split_once(':')
            && let Some(rest) = rest.strip_prefix(']')
        {
            self.rest = rest;
            let set = AsciiSet::posix(name.strip_prefix('^').unwrap_or(name)).ok_or(INVALID_CLASS)?;
            return Ok(set.folded_if(self.ignore_case).negated_if(name.starts_with('^')));
        }
        if let Some(set) = self.class_escape()? {
            return Ok(set);
        }
        let first = self.class_character()?;
        let last = if !self.rest.starts_with("-]") && self.eat("-") { self.class_character()? } else { first };
        if last < first { Err(INVALID_CLASS) } else { Ok(AsciiSet::range(first, last, self.ignore_case)) }
    }

    fn class_character(&mut self) -> Result<u32, Problem> {
        match self.next_char().ok_or("missing closing ]")? {
            '\\' => self.escaped_character().ok_or(INVALID_ESCAPE),
            character => Ok(character.into()),
        }
    }
}

/// The decimal number without leading zeros that `text` begins with, and the text after it.
fn count(text: &str) -> Option<(u32, &str)> {
    let (digits, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let is_number = digits == "0" || !(digits.is_empty() || digits.starts_with('0'));
    is_number.then(|| (digits.parse().unwrap_or(u32::MAX), rest))
}
