//! The object layout. All code is pure, and all integers are big-endian.
//!
//! A partition has three kinds of objects. A segment object holds record batches and a footer. A manifest lists the newest
//! segment objects and the pages, and a page lists 256 older segment objects.

pub(crate) mod envelope;
pub(crate) mod manifest;
pub(crate) mod names;
pub(crate) mod segment;
pub(crate) mod writer;

#[cfg(test)]
pub(crate) mod tests;
