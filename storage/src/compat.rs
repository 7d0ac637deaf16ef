//! Released names of items that were removed. New code does not use them.

/// Does nothing. The program's pages are in the page cache, and the kernel reclaims them when it needs the memory.
pub fn let_go_of_program() {}
