//! Turns a node's system calls into signals, and dispatches them. A call that is neither harmless nor simulated ends the run, because
//! it could make a seed irreproducible.

#![allow(non_upper_case_globals, reason = "libc's names of the system calls")]

use std::cell::Cell;
use std::ffi::c_void;
use std::{mem, ptr, slice};

use libc::*;

use crate::files::{self, Name};
use crate::kernel::{self, Outcome, call, gather};
use crate::{baton, sockets};

/// Calls that run in the kernel, the most frequent first. A real futex is one of glibc's, whose holder never passes the baton.
#[rustfmt::skip]
const HARMLESS: &[i64] = &[
    SYS_rt_sigreturn, SYS_lseek, SYS_read, SYS_close, SYS_mmap, SYS_munmap, SYS_mprotect, SYS_madvise, SYS_mremap, SYS_brk,
    SYS_mincore, SYS_fadvise64, SYS_getdents64, SYS_fcntl, SYS_flock, SYS_ioctl, SYS_fchmod, SYS_futex, SYS_clone, SYS_clone3,
    SYS_rseq, SYS_set_robust_list, SYS_sigaltstack, SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_tgkill, SYS_prctl, SYS_prlimit64,
    SYS_sched_getaffinity, SYS_getpid, SYS_gettid, SYS_geteuid, SYS_getegid, SYS_umask, SYS_getrandom, SYS_eventfd2, SYS_memfd_create,
    SYS_socketpair, SYS_poll, SYS_exit, SYS_exit_group,
];

thread_local! {
    /// The address and the descriptor of the thread's last shared and writable map.
    static WRITABLE_MAP: Cell<(i64, i64)> = const { Cell::new((0, -1)) };
}

pub(crate) unsafe fn install() {
    let rule = |code: u32, k, jt, jf| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| rule(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0, 0);
    let allow_if = |value| [rule(BPF_JMP | BPF_JEQ | BPF_K, value, 0, 1), rule(BPF_RET, SECCOMP_RET_ALLOW, 0, 0)];
    let mut rules = vec![load(mem::offset_of!(seccomp_data, instruction_pointer))];
    rules.extend(allow_if((&raw const kernel::real_call_return).addr() as u32));
    // A map is harmless, but a later `msync` must know the file of a shared and writable one.
    let argument = |index: usize| load(mem::offset_of!(seccomp_data, args) + 8 * index);
    let skip_unless = |value, rules| rule(BPF_JMP | BPF_JEQ | BPF_K, value, 0, rules);
    rules.extend([load(mem::offset_of!(seccomp_data, nr)), skip_unless(SYS_mmap as u32, 5)]);
    rules.extend([argument(2), skip_unless((PROT_READ | PROT_WRITE) as u32, 3)]);
    rules.extend([argument(3), skip_unless(MAP_SHARED as u32, 1), rule(BPF_RET, SECCOMP_RET_TRAP, 0, 0)]);
    rules.push(load(mem::offset_of!(seccomp_data, nr)));
    rules.extend(HARMLESS.iter().flat_map(|number| allow_if(*number as u32)));
    rules.push(rule(BPF_RET, SECCOMP_RET_TRAP, 0, 0));

    let mut action: sigaction = mem::zeroed();
    (action.sa_sigaction, action.sa_flags) = (on_trap as *const () as usize, SA_SIGINFO | SA_NODEFER);
    sigaction(SIGSYS, &raw const action, ptr::null_mut());
    let program = sock_fprog { len: rules.len() as u16, filter: rules.as_mut_ptr() };
    call(SYS_prctl, &[PR_SET_NO_NEW_PRIVS.into(), 1]).expect("a process can give up new privileges");
    call(SYS_seccomp, &[SECCOMP_SET_MODE_FILTER.into(), 0, &raw const program as i64]).expect("the kernel has seccomp");
}

unsafe extern "C" fn on_trap(_signal: i32, _info: *mut siginfo_t, context: *mut c_void) {
    let registers = &mut (*context.cast::<ucontext_t>()).uc_mcontext.gregs;
    let [number, arguments @ ..] =
        [REG_RAX, REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9].map(|register| registers[register as usize]);
    let is_simulated = baton::is_simulated() && !std::thread::panicking();
    let outcome = if is_simulated { dispatch(number, arguments) } else { call(number, &arguments) };
    registers[REG_RAX as usize] = outcome.unwrap_or_else(|errno| (-errno).into());
}

unsafe fn dispatch(number: i64, arguments @ [a, b, c, d, e, _]: [i64; 6]) -> Outcome {
    let path = |path| Name::new(AT_FDCWD.into(), path);
    match number {
        SYS_sendmsg => {
            let message = &*(b as *const msghdr);
            sockets::write_bytes(a as i32, &gather(message.msg_iov, message.msg_iovlen))
        }
        SYS_sendfile => sockets::send_file(a as i32, b, c as *mut i64, d as usize),
        SYS_pwrite64 => files::write(a, slice::from_raw_parts(b as *const u8, c as usize), d),
        SYS_pwritev => files::write(a, &gather(b as *const iovec, c as usize), d),
        SYS_pread64 => {
            files::await_read(a);
            call(number, &arguments)
        }
        // Every page is cached.
        SYS_preadv2 => call(SYS_preadv, &arguments),
        SYS_ftruncate => files::resize(a, b),
        SYS_sync_file_range => files::write_back(a, b as usize, c as usize, d as u32),
        SYS_fallocate if b as i32 == FALLOC_FL_KEEP_SIZE => files::reserve(a, (c + d) as usize),
        SYS_fsync | SYS_fdatasync | SYS_syncfs => files::sync(a, number == SYS_syncfs, usize::MAX),
        SYS_mmap => call(number, &arguments).inspect(|address| WRITABLE_MAP.set((*address, e))),
        SYS_msync => {
            let (address, fd) = WRITABLE_MAP.get();
            assert_eq!((a, c as i32), (address, MS_SYNC), "only the sync of a whole new map is simulated");
            files::sync(fd, false, b as usize)
        }
        SYS_open => files::open(path(a)?, b as i32, c),
        SYS_openat => files::open(Name::new(a, b)?, c as i32, d),
        SYS_mkdir => files::create_dir(path(a)?, b),
        SYS_linkat => files::link(Name::new(a, b)?, Name::new(c, d)?),
        SYS_rename => files::rename(path(a)?, path(b)?),
        SYS_unlink => files::unlink(path(a)?, 0),
        SYS_rmdir => files::unlink(path(a)?, AT_REMOVEDIR.into()),
        SYS_unlinkat => files::unlink(Name::new(a, b)?, c),
        SYS_fstat => files::stat(Name::of_descriptor(a), b as *mut stat, AT_EMPTY_PATH.into()),
        SYS_stat => files::stat(path(a)?, b as *mut stat, 0),
        SYS_newfstatat => files::stat(Name::new(a, b)?, c as *mut stat, d),
        SYS_statx => files::statx(Name::new(a, b)?, c, e as *mut statx),
        SYS_fstatfs => files::statfs(a, b as *mut statfs),
        SYS_utimensat if b == 0 => files::set_modified(a, &*(c as *const timespec).add(1)),
        SYS_readlink => path(a)?.call(SYS_readlinkat, [b, c, 0]),
        SYS_faccessat2 => Name::new(a, b)?.call(number, [c, d, 0]),
        // The run's directory differs between replays.
        SYS_getcwd => Err(ENOENT),
        // The standard library then reads and writes.
        SYS_copy_file_range => Err(ENOSYS),
        // A thread of low priority would delay the whole run on a loaded machine. The kernel returns 20 for a nice value of 0.
        SYS_setpriority => Ok(0),
        SYS_getpriority => Ok(20),
        _ => panic!("system call {number} is not simulated"),
    }
}
