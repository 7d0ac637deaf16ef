//! Translates a regular expression from ECMA-262's syntax, and measures it before it is compiled.

use regex_syntax::ParserBuilder;
use regex_syntax::ast::ErrorKind;
use regex_syntax::hir::{Class, Hir, HirKind, Look};
use regex_syntax::utf8::Utf8Sequences;

use super::backtrack::{OUT_OF_MEMORY, Program};
use crate::budget::Budget;

const MAX_PATTERN_BYTES: usize = 16 << 10;
const MAX_NESTING: u32 = 50;
/// The capacity of the cache in which the `regex` crate builds its DFA while it matches.
const MAX_CACHE_BYTES: u64 = 2 << 20;
const SPACE: &str = r"\t-\r \xA0\u1680\u2000-\u200A\u2028\u2029\u202F\u205F\u3000\uFEFF";
const ASCII_BOUNDARY: &str = r"(?-u:\b)";

pub(super) enum Pattern {
    Regular(Measured),
    Backtracking { program: Program, footprint: u64 },
}

pub(super) struct Measured {
    pub translated: String,
    /// The size of the automaton.
    pub states: u64,
    /// The most states that are active at once, to which the worst time for one byte is proportional.
    pub width: u64,
    pub footprint: u64,
}

/// Takes the pattern's footprint from `memory`, which counts bytes. An error is the reason why it is not supported.
pub(super) fn measure(pattern: &str, memory: &mut Budget) -> Result<Pattern, String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(format!("it exceeds the limit of {MAX_PATTERN_BYTES} bytes"));
    }
    let available = memory.remaining();
    let mut reserve = |bytes| memory.spend(bytes).map_err(|_| OUT_OF_MEMORY.to_owned());
    let translated = translate(pattern);
    // Parsing already expands Unicode classes, and case folding visits every character of a class.
    let tables = translated.matches(r"\p").count() + translated.matches(r"\P").count();
    let folds =
        translated.split("(?").skip(1).any(|it| it.chars().take_while(|it| !":)<=!".contains(*it)).any(|it| it == 'i'));
    let folded = if folds { tables + translated.matches('[').count() } else { 0 };
    reserve(256 * translated.len() as u64 + ((tables as u64) << 16) + ((folded as u64) << 20))?;
    let hir = match ParserBuilder::new().nest_limit(MAX_NESTING).build().parse(&translated) {
        Ok(hir) => hir,
        Err(regex_syntax::Error::Parse(error)) if needs_backtracking(&error) => {
            let program = Program::new(&translated.replace(ASCII_BOUNDARY, r"\b"), memory)?;
            return Ok(Pattern::Backtracking { program, footprint: available - memory.remaining() });
        }
        Err(regex_syntax::Error::Parse(error)) => return Err(error.kind().to_string()),
        Err(regex_syntax::Error::Translate(error)) => return Err(error.kind().to_string()),
        Err(_) => return Err("its syntax is invalid".to_owned()),
    };
    let (states, width) = (size(&hir, 2, utf8_states), width(&hir));
    let cache = (states << width.min(20)).saturating_mul(16).min(MAX_CACHE_BYTES);
    let footprint = (32 << 10) + 128 * states + cache;
    reserve(footprint)?;
    Ok(Pattern::Regular(Measured { translated, states, width, footprint }))
}

fn needs_backtracking(error: &regex_syntax::ast::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnsupportedLookAround | ErrorKind::UnsupportedBackreference)
        || error.pattern().get(error.span().start.offset..).is_some_and(|it| it.starts_with(r"\k<"))
}

/// `boon` translates the classes too, but parses the whole pattern again after each one.
fn translate(pattern: &str) -> String {
    let mut output = String::new();
    let mut in_class = false;
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => match characters.next() {
                Some(class @ ('d' | 'D' | 'w' | 'W' | 's' | 'S')) => {
                    let members = match class {
                        'd' | 'D' => "0-9",
                        'w' | 'W' => "0-9A-Za-z_",
                        _ => SPACE,
                    };
                    output.extend([if class.is_uppercase() { "[^" } else { "[" }, members, "]"]);
                }
                Some('b') => output.push_str(if in_class { r"\x08" } else { ASCII_BOUNDARY }),
                Some(literal @ ('<' | '>')) => output.push(literal),
                other => output.extend(['\\'].into_iter().chain(other)),
            },
            '[' | '&' | '~' if in_class => output.extend(['\\', character]),
            _ => {
                in_class = character == '[' || (in_class && character != ']');
                output.push(character);
            }
        }
    }
    output
}

/// The size with all repetitions unrolled, capped at 2^32.
fn size(hir: &Hir, overhead: u64, class_size: fn(&Class) -> u64) -> u64 {
    let inner: u64 = hir.kind().subs().iter().map(|it| size(it, overhead, class_size)).sum();
    let own = match hir.kind() {
        HirKind::Literal(literal) => literal.0.len() as u64,
        HirKind::Class(class) => class_size(class),
        HirKind::Repetition(it) => inner * u64::from(it.max.unwrap_or(it.min).max(1)),
        _ => inner.max(1),
    };
    (own + overhead).min(u32::MAX.into())
}

fn utf8_states(class: &Class) -> u64 {
    match class {
        Class::Unicode(it) => {
            it.iter().flat_map(|it| Utf8Sequences::new(it.start(), it.end())).map(|it| it.len() as u64).sum()
        }
        Class::Bytes(it) => it.ranges().len() as u64,
    }
}

/// After `^`, a repeated class has one active state for each offset at which it can begin. So `^.{1,4000}$` is cheap.
fn width(hir: &Hir) -> u64 {
    let positions = |hir| size(hir, 0, |_| 1);
    let parts = match hir.kind() {
        HirKind::Concat(parts) if hir.properties().look_set_prefix().contains(Look::Start) => parts,
        _ => return positions(hir),
    };
    let (mut width, mut offsets) = (1, 1_u64);
    for part in parts {
        let active = match part.kind() {
            HirKind::Repetition(it) if positions(&it.sub) == 1 => positions(part).min(offsets),
            HirKind::Literal(_) => positions(part).min(offsets),
            _ => positions(part),
        };
        width = if offsets == 1 { active.max(width) } else { width + active };
        let lengths = part.properties().maximum_len().zip(part.properties().minimum_len());
        offsets = offsets.saturating_add(lengths.map_or(u64::MAX, |(max, min)| max.saturating_sub(min) as u64));
    }
    width
}
