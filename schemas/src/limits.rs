//! The limits that apply to all formats.

/// The most bytes in the text of one schema.
pub const MAX_SCHEMA_BYTES: usize = 1 << 20;
/// The most bytes in the texts of a schema and of all that it references, directly or not.
pub const MAX_RESOLVED_BYTES: usize = 4 << 20;
/// The most schemas that one schema references, directly or not.
pub const MAX_REFERENCES: usize = 1_000;
/// The most reasons that one comparison reports.
pub(crate) const MAX_REASONS: usize = 50;
