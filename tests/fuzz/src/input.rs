//! Inputs with several parts. They have a separator instead of lengths, so that a mutation can resize a part.

const SEPARATOR: [u8; 3] = [0xfe, b'|', 0xfd];

/// Encodes a byte that selects the parser, followed by the parts.
pub(crate) fn join(mode: u8, parts: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let parts: Vec<&[u8]> = parts.iter().map(AsRef::as_ref).collect();
    [vec![mode], parts.join(&SEPARATOR[..])].concat()
}

/// The inverse of [`join`]. It returns at least one part.
pub(crate) fn split(input: &[u8]) -> (u8, Vec<&[u8]>) {
    let (&mode, mut rest) = input.split_first().unwrap_or((&0, &[]));
    let mut parts = Vec::new();
    while let Some(at) = rest.array_windows().position(|window| *window == SEPARATOR) {
        parts.push(&rest[..at]);
        rest = &rest[at + SEPARATOR.len()..];
    }
    parts.push(rest);
    (mode, parts)
}

/// Overwrites a length or a checksum.
pub(crate) fn set_u32(bytes: &mut [u8], at: usize, value: u32) {
    bytes[at..at + 4].copy_from_slice(&value.to_be_bytes());
}
