//! The lines of `sasl.jaas.config`: `MODULE FLAG key="value" ...;`, read as Java's `StreamTokenizer` reads them.

pub mod file;

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

use super::Secret;

/// One login module with its options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name of a Java class: only its last part matters here.
    pub module: String,
    pub options: BTreeMap<String, Secret>,
}

impl Entry {
    /// The text of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(Secret::reveal)
    }

    /// Whether it is the module of that name, in whatever package.
    pub fn is_module(&self, name: &str) -> bool {
        self.module.rsplit('.').next() == Some(name)
    }

    /// The entry as a value of `sasl.jaas.config`. It contains the secrets.
    pub fn to_setting(&self) -> String {
        let quoted = |text: &str| {
            let text = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
            format!("\"{text}\"")
        };
        let option = |(key, value): (&String, &Secret)| format!("{}={}", quoted(key), quoted(value.reveal()));
        format!("{} required {};", self.module, self.options.iter().map(option).collect::<Vec<_>>().join(" "))
    }
}

/// Why a text is no JAAS configuration. It repeats nothing of it: any word may be the rest of a password without quotes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JaasError {
    #[error("it names no login module")]
    Empty,
    #[error("a login module has no control flag: add required after its name")]
    NoFlag,
    #[error(
        "option {0} is not of the form NAME=\"VALUE\": quote any value that is not a plain word, and escape quotes \
         inside it with a backslash"
    )]
    Option(usize),
    #[error("the entry does not end with a semicolon")]
    NoEnd,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Token {
    Text(String),
    Number,
    Sign(char),
}

/// Reads all entries of a text.
pub fn parse(text: &str) -> Result<Vec<Entry>, JaasError> {
    let mut tokens = Tokens { rest: text.chars().peekable() };
    let mut entries = Vec::new();
    while let Some(token) = tokens.next() {
        entries.push(entry(token, &mut tokens)?);
    }
    if entries.is_empty() { Err(JaasError::Empty) } else { Ok(entries) }
}

fn entry(module: Token, tokens: &mut Tokens<'_>) -> Result<Entry, JaasError> {
    let Token::Text(module) = module else { return Err(JaasError::Empty) };
    let flags = ["required", "requisite", "sufficient", "optional"];
    match tokens.next() {
        Some(Token::Text(flag)) if flags.iter().any(|known| known.eq_ignore_ascii_case(&flag)) => {}
        _ => return Err(JaasError::NoFlag),
    }
    let (mut options, mut count) = (BTreeMap::new(), 0);
    loop {
        let first = match tokens.next() {
            Some(Token::Sign(';')) => return Ok(Entry { module, options }),
            Some(first) => first,
            None => return Err(JaasError::NoEnd),
        };
        count += 1;
        match (first, tokens.next(), tokens.next()) {
            (Token::Text(key), Some(Token::Sign('=')), Some(Token::Text(value))) => options.insert(key, value.into()),
            _ => return Err(JaasError::Option(count)),
        };
    }
}

struct Tokens<'a> {
    rest: Peekable<Chars<'a>>,
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            let first = self.rest.next()?;
            return Some(match first {
                '\0'..=' ' => continue,
                '/' => {
                    self.skip_comment();
                    continue;
                }
                '"' | '\'' => Token::Text(self.quoted(first)),
                '0'..='9' | '.' => self.number(),
                '-' if self.rest.peek().is_some_and(|next| next.is_ascii_digit() || *next == '.') => self.number(),
                '-' => Token::Sign('-'),
                first if is_letter(first) => Token::Text(self.word(first)),
                sign => Token::Sign(sign),
            });
        }
    }
}

impl Tokens<'_> {
    /// A slash alone begins a comment too.
    fn skip_comment(&mut self) {
        if self.rest.next_if_eq(&'*').is_none() {
            while self.rest.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
            return;
        }
        let mut before = ' ';
        for next in self.rest.by_ref() {
            if (before, next) == ('*', '/') {
                return;
            }
            before = next;
        }
    }

    fn number(&mut self) -> Token {
        while self.rest.next_if(|next| next.is_ascii_digit() || *next == '.').is_some() {}
        Token::Number
    }

    fn word(&mut self, first: char) -> String {
        let mut word = first.to_string();
        while let Some(next) = self.rest.next_if(|next| is_letter(*next) || next.is_ascii_digit() || *next == '.') {
            word.push(next);
        }
        word
    }

    /// Up to the same quote, or the end of the line.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(next) = self.rest.next_if(|next| !matches!(next, '\n' | '\r')) {
            match next {
                _ if next == quote => break,
                '\\' => text.extend(self.escaped()),
                _ => text.push(next),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        let first = self.rest.next()?;
        Some(match first {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            '0'..='7' => {
                let more = if first <= '3' { 2 } else { 1 };
                let mut code = first.to_digit(8)?;
                for _ in 0..more {
                    let Some(next) = self.rest.next_if(|next| ('0'..='7').contains(next)) else { break };
                    code = code * 8 + next.to_digit(8)?;
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}

fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic() || matches!(c, '-' | '_' | '$') || c as u32 >= 160
}

#[cfg(test)]
mod tests;
