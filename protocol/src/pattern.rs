//! Name patterns with `*` and `?`, as the commands and mirrors use them.

/// Whether `name` matches one of `patterns`, and none of those that begin with `!`.
pub fn selects(patterns: &[String], name: &str) -> bool {
    let (mut is_included, mut is_excluded) = (false, false);
    for pattern in patterns {
        match pattern.strip_prefix('!') {
            Some(excluded) => is_excluded |= matches(excluded, name),
            None => is_included |= matches(pattern, name),
        }
    }
    is_included && !is_excluded
}

/// Whether `name` matches `pattern`: `*` stands for any text, and `?` for one byte. The time is at most proportional to the
/// product of the two lengths.
pub fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name) = (pattern.as_bytes(), name.as_bytes());
    let (mut at, mut in_name) = (0, 0);
    // The position after the last star, and where its match ends in the name so far.
    let mut star: Option<(usize, usize)> = None;
    while in_name < name.len() {
        match pattern.get(at) {
            Some(b'*') => {
                at += 1;
                star = Some((at, in_name));
            }
            Some(byte) if *byte == b'?' || *byte == name[in_name] => (at, in_name) = (at + 1, in_name + 1),
            _ => {
                let Some((after, end)) = star else { return false };
                (at, in_name) = (after, end + 1);
                star = Some((after, end + 1));
            }
        }
    }
    pattern[at..].iter().all(|byte| *byte == b'*')
}
