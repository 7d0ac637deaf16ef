//! Real system calls. They all use one instruction, which the seccomp filter exempts by its address.

pub(crate) use jackdaw_simulation::network::Errno;

pub(crate) type Outcome = Result<i64, Errno>;

std::arch::global_asm!(
    ".globl real_call, real_call_return",
    ".hidden real_call, real_call_return",
    "real_call:",
    "mov rax, rdi",
    "mov rdi, [rsi]",
    "mov rdx, [rsi + 16]",
    "mov r10, [rsi + 24]",
    "mov r8, [rsi + 32]",
    "mov r9, [rsi + 40]",
    "mov rsi, [rsi + 8]",
    "syscall",
    "real_call_return:",
    "ret",
);

unsafe extern "C" {
    fn real_call(number: i64, arguments: &[i64; 6]) -> i64;
    pub(crate) static real_call_return: u8;
}

pub(crate) unsafe fn call(number: i64, arguments: &[i64]) -> Outcome {
    let mut all = [0; 6];
    all[..arguments.len()].copy_from_slice(arguments);
    match real_call(number, &all) {
        error @ -4095..0 => Err(-error as Errno),
        value => Ok(value),
    }
}

/// A result as libc returns it.
pub(crate) fn to_c(outcome: Outcome) -> i64 {
    outcome.unwrap_or_else(|errno| {
        // SAFETY: each thread has its own errno.
        unsafe { *libc::__errno_location() = errno };
        -1
    })
}

/// The bytes of an array of `iovec`.
pub(crate) unsafe fn gather(parts: *const libc::iovec, count: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in std::slice::from_raw_parts(parts, count) {
        bytes.extend_from_slice(std::slice::from_raw_parts(part.iov_base.cast(), part.iov_len));
    }
    bytes
}
