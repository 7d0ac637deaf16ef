//! The documented public names that were added since the last release. A release moves them to `released.rs`.

listed! {}
