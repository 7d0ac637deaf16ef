//! Name resolution in a static binary.
//!
//! A static glibc still loads the modules that the host's `nsswitch.conf` lists, and with them the host's own C library. Two C
//! libraries in one process crash it. The sources `files` and `dns` are built in, so a static binary uses only those.

#![expect(unsafe_code, reason = "glibc has no other way to replace nsswitch.conf")]

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
}

/// Call this before the first lookup. Only the binary's own crate is compiled with `crt-static`, so no library can decide this.
pub(crate) fn use_built_in_sources_if_static() {
    if !cfg!(target_feature = "crt-static") {
        return;
    }
    for (database, sources) in [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files")] {
        // SAFETY: both strings end with NUL, and no other thread exists yet.
        let result = unsafe { __nss_configure_lookup(database.as_ptr(), sources.as_ptr()) };
        if result != 0 {
            eprintln!("jackdaw: warning: cannot limit the lookup of {database:?} to {sources:?}");
        }
    }
}
