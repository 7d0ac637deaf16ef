//! The calls into MIT Kerberos: GSS-API (RFC 2744) with the credential store extension.
//!
//! The library is loaded at run time, so a host without it can build and run everything else. It is never unloaded.

#![expect(unsafe_code, reason = "calls a C library")]

use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::marker::PhantomData;
use std::ptr::{null, null_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_security::sasl::kerberos::Keytab;

const FILE: &CStr = c"libgssapi_krb5.so.2";

/// 1.2.840.113554.1.2.2. Credentials have only this mechanism, which excludes SPNEGO and IAKERB.
const KERBEROS_V5: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
const PRINCIPAL_NAME: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
const HOST_BASED_NAME: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");

const ERROR_BITS: u32 = 0xffff_0000;
const CONTINUE_NEEDED: u32 = 1;
const INDEFINITE: u32 = u32::MAX;
const MUTUAL_FLAG: u32 = 2;
const INTEGRITY_FLAG: u32 = 32;
const MAJOR_STATUS: c_int = 1;
const MINOR_STATUS: c_int = 2;
const COMPARE_CASEFOLD: c_int = 4;

type Handle = *mut c_void;
/// An optional argument that is always null.
type Unused = *const c_void;
type Release = unsafe extern "C" fn(&mut u32, &mut Handle) -> u32;

#[repr(C)]
struct Oid(u32, *const u8);

impl Oid {
    const fn new(der: &'static [u8]) -> Oid {
        Oid(der.len() as u32, der.as_ptr())
    }
}

#[repr(C)]
struct OidSet<'a>(usize, &'a Oid);

/// A count, and that many keys with their values.
#[repr(C)]
struct Store(u32, *const [*const c_char; 2]);

/// A buffer that the library reads.
#[repr(C)]
struct Input<'a>(usize, *const u8, PhantomData<&'a [u8]>);

fn input(bytes: &[u8]) -> Input<'_> {
    Input(bytes.len(), bytes.as_ptr(), PhantomData)
}

/// A buffer that the library allocates.
#[repr(C)]
struct Output(usize, *mut u8);

/// `krb5_keytab_entry`.
#[repr(C)]
struct KeytabEntry {
    magic: i32,
    principal: Handle,
    timestamp: i32,
    version: u32,
    key: Keyblock,
}

/// `krb5_keyblock`: a magic number, the encryption type, the length and the bytes.
#[repr(C)]
#[derive(Clone, Copy)]
struct Keyblock(i32, i32, u32, *mut u8);

/// Declares the functions of the library, and looks them up.
macro_rules! functions {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        pub(crate) struct Library {
            $($name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
        }

        fn resolve(file: Handle) -> Result<Library, String> {
            Ok(Library {
                $($name: {
                    type Function = unsafe extern "C" fn($($argument),*) $(-> $result)?;
                    let name = c_string(stringify!($name))?;
                    // SAFETY: `file` stays open, and the signature is that of the C header. Null becomes `None`.
                    let found = unsafe { std::mem::transmute::<Handle, Option<Function>>(libc::dlsym(file, name.as_ptr())) };
                    found.ok_or_else(|| format!("{FILE:?} lacks {name:?}: install a current MIT Kerberos"))?
                },)*
            })
        }
    };
}

functions! {
    gss_import_name(&mut u32, &Input<'_>, &Oid, &mut Handle) -> u32;
    gss_display_name(&mut u32, Handle, &mut Output, Unused) -> u32;
    gss_acquire_cred_from(&mut u32, Handle, u32, &OidSet<'_>, c_int, &Store, &mut Handle, Unused, Unused) -> u32;
    gss_init_sec_context(
        &mut u32, Handle, &mut Handle, Handle, &Oid, u32, u32, Unused, &Input<'_>, Unused, &mut Output, Unused, Unused
    ) -> u32;
    gss_accept_sec_context(
        &mut u32, &mut Handle, Handle, &Input<'_>, Unused, &mut Handle, Unused, &mut Output, Unused, Unused, Unused
    ) -> u32;
    gss_inquire_context(&mut u32, Handle, Unused, &mut Handle, Unused, Unused, Unused, Unused, Unused) -> u32;
    gss_compare_name(&mut u32, Handle, Handle, &mut c_int) -> u32;
    gss_wrap(&mut u32, Handle, c_int, u32, &Input<'_>, Unused, &mut Output) -> u32;
    gss_unwrap(&mut u32, Handle, &Input<'_>, &mut Output, Unused, Unused) -> u32;
    gss_display_status(&mut u32, u32, c_int, Unused, &mut u32, &mut Output) -> u32;
    gss_release_buffer(&mut u32, &mut Output) -> u32;
    gss_release_name(&mut u32, &mut Handle) -> u32;
    gss_release_cred(&mut u32, &mut Handle) -> u32;
    gss_delete_sec_context(&mut u32, &mut Handle, Unused) -> u32;
    krb5_init_context(&mut Handle) -> i32;
    krb5_free_context(Handle);
    krb5_get_default_realm(Handle, &mut *mut c_char) -> i32;
    krb5_free_default_realm(Handle, *mut c_char);
    krb5_get_host_realm(Handle, *const c_char, &mut *mut *mut c_char) -> i32;
    krb5_free_host_realm(Handle, *mut *mut c_char) -> i32;
    krb5_parse_name(Handle, *const c_char, &mut Handle) -> i32;
    krb5_principal_compare_flags(Handle, Handle, Handle, c_int) -> u32;
    krb5_free_principal(Handle, Handle);
    krb5_kt_resolve(Handle, *const c_char, &mut Handle) -> i32;
    krb5_kt_start_seq_get(Handle, Handle, &mut Handle) -> i32;
    krb5_kt_next_entry(Handle, Handle, &mut KeytabEntry, &mut Handle) -> i32;
    krb5_kt_end_seq_get(Handle, Handle, &mut Handle) -> i32;
    krb5_kt_add_entry(Handle, Handle, &mut KeytabEntry) -> i32;
    krb5_kt_close(Handle, Handle) -> i32;
    krb5_free_keytab_entry_contents(Handle, &mut KeytabEntry) -> i32;
    krb5_cc_resolve(Handle, *const c_char, &mut Handle) -> i32;
    krb5_cc_destroy(Handle, Handle) -> i32;
}

fn c_string(text: &str) -> Result<CString, String> {
    CString::new(text).map_err(|_| format!("{text:?} contains a NUL character"))
}

fn open() -> Result<Library, String> {
    // A static binary has no interpreter. It would load a second C library, which does not know its threads.
    #[cfg(target_os = "linux")]
    // SAFETY: the call has no precondition.
    if unsafe { libc::getauxval(libc::AT_BASE) } == 0 {
        return Err("this static binary cannot load the Kerberos library: install the package jackdaw-kerberos \
             (`packaging/make deb-kerberos`), or build with `cargo build --release`"
            .to_owned());
    }
    // SAFETY: the name ends with NUL, and the library may be loaded on any thread.
    let file = unsafe { libc::dlopen(FILE.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL) };
    if file.is_null() {
        return Err(format!("cannot load {FILE:?}: install libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (RHEL)"));
    }
    resolve(file)
}

/// An object of the library, or null, with the function that releases it.
struct Owned(Handle, Release);

// SAFETY: the library's objects may move between threads, if only one uses them at a time. This type is not `Sync`.
unsafe impl Send for Owned {}

impl Drop for Owned {
    fn drop(&mut self) {
        if !self.0.is_null() {
            // SAFETY: the object is live, and this is its only handle.
            unsafe { (self.1)(&mut 0, &mut self.0) };
        }
    }
}

pub(crate) struct Name(Owned);

pub(crate) struct Credential(Owned);

#[derive(Clone, Copy)]
pub(crate) enum Usage {
    Initiate = 1,
    Accept = 2,
}

/// The result of a successful call.
pub(crate) struct Outcome {
    pub(crate) token: Vec<u8>,
    /// No further token of the peer is needed.
    pub(crate) is_complete: bool,
}

impl Library {
    pub(crate) fn get() -> Result<&'static Library, String> {
        static LOADED: OnceLock<Result<Library, String>> = OnceLock::new();
        LOADED.get_or_init(open).as_ref().map_err(String::clone)
    }

    /// Runs a function with a minor status and an output buffer. Returns both statuses and the output.
    fn run(&self, function: impl FnOnce(&mut u32, &mut Output) -> u32) -> (u32, u32, Vec<u8>) {
        let (mut minor, mut output, mut bytes) = (0, Output(0, null_mut()), Vec::new());
        let major = function(&mut minor, &mut output);
        if !output.1.is_null() {
            // SAFETY: the library has allocated that many bytes, which are copied before they are released.
            unsafe {
                bytes.extend_from_slice(std::slice::from_raw_parts(output.1, output.0));
                (self.gss_release_buffer)(&mut 0, &mut output);
            }
        }
        (major, minor, bytes)
    }

    /// Like `run`, with the library's message as the error.
    fn call(&self, function: impl FnOnce(&mut u32, &mut Output) -> u32) -> Result<Outcome, String> {
        let (major, minor, token) = self.run(function);
        if major & ERROR_BITS == 0 {
            return Ok(Outcome { token, is_complete: major & CONTINUE_NEEDED == 0 });
        }
        let message = |status, kind| {
            // SAFETY: all pointers are references or optional.
            let shown =
                self.run(|minor, out| unsafe { (self.gss_display_status)(minor, status, kind, null(), &mut 0, out) });
            String::from_utf8_lossy(&shown.2).into_owned()
        };
        // The library maps a mechanism's 0 to another number.
        let detail =
            Some(message(minor, MINOR_STATUS)).filter(|text| minor != 0 && !["", "Success"].contains(&text.as_str()));
        Err(detail.unwrap_or_else(|| message(major, MAJOR_STATUS)))
    }

    fn name(&self, text: &str, kind: &Oid) -> Result<Name, String> {
        let (text, mut name) = (c_string(text)?, Owned(null_mut(), self.gss_release_name));
        // SAFETY: all pointers are references, and the library copies the text and its kind.
        self.call(|minor, _| unsafe { (self.gss_import_name)(minor, &input(text.as_bytes()), kind, &mut name.0) })?;
        Ok(Name(name))
    }

    /// The name of a service on exactly this host, as Java requests it. It blocks.
    pub(crate) fn literal_service(&self, service: &str, host: &str) -> Result<Name, String> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        self.name(&format!("{service}/{host}@{}", self.realm_of(&c_string(&host)?)), &PRINCIPAL_NAME)
    }

    /// The realm of a host in `domain_realm`. If it is empty, the library begins with the client's realm.
    fn realm_of(&self, host: &CStr) -> String {
        let (mut context, mut realms, mut text) = (null_mut(), null_mut(), String::new());
        // SAFETY: as in `default_realm`. The list ends with null.
        unsafe {
            if (self.krb5_init_context)(&mut context) == 0 {
                if (self.krb5_get_host_realm)(context, host.as_ptr(), &mut realms) == 0 {
                    if !(*realms).is_null() {
                        text = CStr::from_ptr(*realms).to_string_lossy().into_owned();
                    }
                    (self.krb5_free_host_realm)(context, realms);
                }
                (self.krb5_free_context)(context);
            }
        }
        text
    }

    /// The name of a service on a host, which the library canonicalizes as `krb5.conf` specifies.
    pub(crate) fn canonical_service(&self, service: &str, host: &str) -> Result<Name, String> {
        self.name(&format!("{service}@{host}"), &HOST_BASED_NAME)
    }

    /// The credential of a principal, or the default one, from the keytab or cache that `store` names. It blocks.
    pub(crate) fn credential(
        &self,
        principal: Option<&str>,
        usage: Usage,
        store: &[(&CStr, String)],
    ) -> Result<Credential, String> {
        let name = principal.map(|text| self.name(text, &PRINCIPAL_NAME)).transpose()?;
        self.acquire(name.as_ref(), usage, store)
    }

    /// A server's credential with the keys of `service` on all hosts. The library tries each, whatever its version. It blocks.
    pub(crate) fn keys_of_service(&self, service: &str, store: &[(&CStr, String)]) -> Result<Credential, String> {
        self.acquire(Some(&self.name(service, &HOST_BASED_NAME)?), Usage::Accept, store)
    }

    fn acquire(&self, name: Option<&Name>, usage: Usage, store: &[(&CStr, String)]) -> Result<Credential, String> {
        let handle = name.map_or(null_mut(), |name| name.0.0);
        let values = store.iter().map(|(_, value)| c_string(value)).collect::<Result<Vec<_>, _>>()?;
        let pairs: Vec<_> = store.iter().zip(&values).map(|((key, _), value)| [key.as_ptr(), value.as_ptr()]).collect();
        let store = Store(pairs.len() as u32, pairs.as_ptr());
        let (mechanisms, usage) = (OidSet(1, &KERBEROS_V5), usage as c_int);
        let (acquire, mut owned) = (self.gss_acquire_cred_from, Owned(null_mut(), self.gss_release_cred));
        // SAFETY: `name`, `values` and `pairs` outlive the call.
        self.call(|minor, _| unsafe {
            acquire(minor, handle, INDEFINITE, &mechanisms, usage, &store, &mut owned.0, null(), null())
        })?;
        Ok(Credential(owned))
    }

    /// `default_realm` of `krb5.conf`. It blocks.
    pub(crate) fn default_realm(&self) -> Option<String> {
        let (mut context, mut realm, mut text) = (null_mut(), null_mut(), None);
        // SAFETY: each object is used only after the call that creates it has succeeded, and is freed once.
        unsafe {
            if (self.krb5_init_context)(&mut context) == 0 {
                if (self.krb5_get_default_realm)(context, &mut realm) == 0 {
                    text = CStr::from_ptr(realm).to_str().ok().map(str::to_owned);
                    (self.krb5_free_default_realm)(context, realm);
                }
                (self.krb5_free_context)(context);
            }
        }
        text
    }

    /// Deletes a ticket cache, if it exists. It blocks.
    pub(crate) fn destroy_cache(&self, name: &str) {
        let Ok(name) = c_string(name) else { return };
        let (mut context, mut cache) = (null_mut(), null_mut());
        // SAFETY: as in `default_realm`. The library counts the other handles of a cache, so they stay valid.
        unsafe {
            if (self.krb5_init_context)(&mut context) == 0 {
                if (self.krb5_cc_resolve)(context, name.as_ptr(), &mut cache) == 0 {
                    (self.krb5_cc_destroy)(context, cache);
                }
                (self.krb5_free_context)(context);
            }
        }
    }
}

/// The keys of a principal. Java ignores the case of the names in a keytab, and the library does not. So if a file has the principal
/// only in another case, its keys are copied under the configured name to a keytab in memory, which ends with its last credential.
pub(crate) struct Keys<'a> {
    /// The keytab, for a credential store.
    pub(crate) name: String,
    library: &'a Library,
    context: Handle,
    principal: Handle,
    file: Handle,
    copy: Handle,
}

impl<'a> Keys<'a> {
    /// It blocks. An unusable file is reported when a credential is acquired.
    pub(crate) fn open(library: &'a Library, Keytab { path, principal }: &Keytab) -> Result<Keys<'a>, String> {
        static COPIES: AtomicU64 = AtomicU64::new(0);
        let (name, copy) =
            (format!("FILE:{path}"), format!("MEMORY:jackdaw-{}", COPIES.fetch_add(1, Ordering::Relaxed)));
        let mut keys =
            Keys { name, library, context: null_mut(), principal: null_mut(), file: null_mut(), copy: null_mut() };
        if keys.copy_other_case(&c_string(principal)?, &c_string(&keys.name)?, &c_string(&copy)?) {
            keys.name = copy;
        }
        Ok(keys)
    }

    /// Opens the handles. Returns whether only the copy has keys of the principal.
    fn copy_other_case(&mut self, principal: &CStr, file: &CStr, copy: &CStr) -> bool {
        let (library, mut cursor, mut has_exact, mut has_copied) = (self.library, null_mut(), false, false);
        // SAFETY: each object is used only after the call that creates it has succeeded. An entry may be all zeros, is copied by
        // `krb5_kt_add_entry`, and is freed with its own principal.
        unsafe {
            if (library.krb5_init_context)(&mut self.context) != 0
                || (library.krb5_parse_name)(self.context, principal.as_ptr(), &mut self.principal) != 0
                || (library.krb5_kt_resolve)(self.context, file.as_ptr(), &mut self.file) != 0
                || (library.krb5_kt_resolve)(self.context, copy.as_ptr(), &mut self.copy) != 0
                || (library.krb5_kt_start_seq_get)(self.context, self.file, &mut cursor) != 0
            {
                return false;
            }
            let (context, principal, compare) = (self.context, self.principal, library.krb5_principal_compare_flags);
            let mut entry: KeytabEntry = std::mem::zeroed();
            while !has_exact && (library.krb5_kt_next_entry)(context, self.file, &mut entry, &mut cursor) == 0 {
                has_exact = compare(context, entry.principal, principal, 0) != 0;
                if !has_exact && compare(context, entry.principal, principal, COMPARE_CASEFOLD) != 0 {
                    has_copied |=
                        (library.krb5_kt_add_entry)(context, self.copy, &mut KeytabEntry { principal, ..entry }) == 0;
                }
                (library.krb5_free_keytab_entry_contents)(context, &mut entry);
            }
            (library.krb5_kt_end_seq_get)(context, self.file, &mut cursor);
        }
        has_copied && !has_exact
    }
}

impl Drop for Keys<'_> {
    fn drop(&mut self) {
        if self.context.is_null() {
            return;
        }
        // SAFETY: each handle is live or null, and a null principal is ignored. Credentials have their own handles of the keytabs.
        unsafe {
            for keytab in [self.file, self.copy].into_iter().filter(|keytab| !keytab.is_null()) {
                (self.library.krb5_kt_close)(self.context, keytab);
            }
            (self.library.krb5_free_principal)(self.context, self.principal);
            (self.library.krb5_free_context)(self.context);
        }
    }
}

/// The security context of one exchange. The library rejects calls that do not fit its state.
pub(crate) struct Context {
    library: &'static Library,
    handle: Handle,
}

// SAFETY: as for `Owned`.
unsafe impl Send for Context {}

impl Context {
    pub(crate) fn new(library: &'static Library) -> Context {
        Context { library, handle: null_mut() }
    }

    /// A step of the client, with mutual authentication. The first one has an empty token, and blocks.
    pub(crate) fn initiate(&mut self, own: &Credential, target: &Name, token: &[u8]) -> Result<Outcome, String> {
        let (library, context, own, target) = (self.library, &mut self.handle, own.0.0, target.0.0);
        let (initiate, flags, token) = (library.gss_init_sec_context, MUTUAL_FLAG | INTEGRITY_FLAG, input(token));
        // SAFETY: the credential and the name are live, and the context is live or null.
        library.call(|minor, out| unsafe {
            initiate(minor, own, context, target, &KERBEROS_V5, flags, 0, null(), &token, null(), out, null(), null())
        })
    }

    /// Verifies a client's first token. Returns its principal, and the response for mutual authentication. It blocks.
    pub(crate) fn accept(&mut self, own: &Credential, token: &[u8]) -> Result<(String, Vec<u8>), String> {
        let (library, context) = (self.library, &mut self.handle);
        let (accept, mut client) = (library.gss_accept_sec_context, Owned(null_mut(), library.gss_release_name));
        // SAFETY: the credential is live, and the context is live or null.
        let outcome = library.call(|minor, out| unsafe {
            accept(minor, context, own.0.0, &input(token), null(), &mut client.0, null(), out, null(), null(), null())
        })?;
        if !outcome.is_complete || client.0.is_null() {
            return Err("the token does not complete a Kerberos authentication".to_owned());
        }
        // SAFETY: the name is live.
        let name = library.call(|minor, out| unsafe { (library.gss_display_name)(minor, client.0, out, null()) })?;
        Ok((String::from_utf8(name.token).map_err(|_| "the client's principal is not UTF-8")?, outcome.token))
    }

    /// Whether the accepted ticket was encrypted with a key of `principal`. It blocks.
    pub(crate) fn is_for(&mut self, principal: &str) -> Result<bool, String> {
        let (library, context) = (self.library, self.handle);
        let (expected, mut is_equal) = (library.name(principal, &PRINCIPAL_NAME)?, 0);
        let mut server = Owned(null_mut(), library.gss_release_name);
        // SAFETY: the context is live or null.
        library.call(|minor, _| unsafe {
            (library.gss_inquire_context)(minor, context, null(), &mut server.0, null(), null(), null(), null(), null())
        })?;
        // SAFETY: the names are live or null, which the library rejects.
        library.call(|minor, _| unsafe { (library.gss_compare_name)(minor, server.0, expected.0.0, &mut is_equal) })?;
        Ok(is_equal != 0)
    }

    /// Wraps a message with a checksum.
    pub(crate) fn sign(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        let (wrap, context) = (self.library.gss_wrap, self.handle);
        // SAFETY: the context is live or null.
        let outcome =
            self.library.call(|minor, out| unsafe { wrap(minor, context, 0, 0, &input(message), null(), out) });
        Ok(outcome?.token)
    }

    /// Verifies a wrapped message of the peer, and returns its contents.
    pub(crate) fn verify(&mut self, token: &[u8]) -> Result<Vec<u8>, String> {
        // The library may rotate a token in place (RFC 4121, 4.2.5), so it gets a copy.
        let (unwrap, context, mut copy) = (self.library.gss_unwrap, self.handle, token.to_vec());
        let token = Input(copy.len(), copy.as_mut_ptr().cast_const(), PhantomData);
        // SAFETY: the context is live or null, and `copy` outlives the call.
        let outcome = self.library.call(|minor, out| unsafe { unwrap(minor, context, &token, out, null(), null()) });
        Ok(outcome?.token)
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: the context is live, and this is its only handle.
            unsafe { (self.library.gss_delete_sec_context)(&mut 0, &mut self.handle, null()) };
        }
    }
}
