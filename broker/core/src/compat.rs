//! Functions that take a `Record`.

pub(crate) mod records;
