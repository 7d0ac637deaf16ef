//! The functions of nonblocking TCP sockets, and `write`, which serves every kind of descriptor.

use std::ffi::c_void;
use std::net::Ipv4Addr;
use std::slice;

use jackdaw_simulation::network::BUFFER_BYTES;
use jackdaw_simulation::scheduler::{Event, HARNESS, MILLISECOND, PROCESSES};
use jackdaw_simulation::{World, world};
use libc::sockaddr_in;

use crate::descriptors::{self, socket_of};
use crate::kernel::{Outcome, call, gather, to_c};
use crate::{baton, files};

fn with_socket(fd: i32, access: impl FnOnce(&mut World, usize)) -> i32 {
    let done = socket_of(fd).map(|socket| world(|world| access(world, socket)));
    to_c(done.map(|()| 0).ok_or(libc::ENOTSOCK)) as i32
}

unsafe fn write_address(world: &World, socket: usize, address: *mut sockaddr_in, len: *mut u32) {
    let socket = &world.network.sockets[socket];
    let sin_addr = libc::in_addr { s_addr: Ipv4Addr::new(127, 0, socket.process as u8, 1).to_bits().to_be() };
    let sin_family = libc::AF_INET as u16;
    address.write(sockaddr_in { sin_family, sin_port: socket.port.to_be(), sin_addr, sin_zero: [0; 8] });
    len.write(size_of::<sockaddr_in>() as u32);
}

/// Hosts have no names.
#[unsafe(no_mangle)]
extern "C" fn getaddrinfo(_: *const c_void, _: *const c_void, _: *const c_void, _: *mut c_void) -> i32 {
    libc::EAI_NONAME
}

#[unsafe(no_mangle)]
extern "C" fn socket(domain: i32, _kind: i32, _protocol: i32) -> i32 {
    if domain != libc::AF_INET {
        return to_c(Err(libc::EAFNOSUPPORT)) as i32;
    }
    to_c(descriptors::add_socket(world(|world| world.network.open(world.scheduler.process())))) as i32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(fd: i32, address: *const sockaddr_in, _len: u32) -> i32 {
    with_socket(fd, |world, socket| {
        if let port @ 1.. = u16::from_be((*address).sin_port) {
            world.network.sockets[socket].port = port;
        }
    })
}

#[unsafe(no_mangle)]
extern "C" fn listen(fd: i32, _backlog: i32) -> i32 {
    with_socket(fd, |world, socket| world.network.listen(socket))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(fd: i32, address: *const sockaddr_in, _len: u32) -> i32 {
    let port = u16::from_be((*address).sin_port);
    let errno = match u32::from_be((*address).sin_addr.s_addr).to_be_bytes().map(usize::from) {
        [127, 0, process @ ..PROCESSES, 1] => {
            with_socket(fd, |world, socket| world.network.connect(socket, process, port, world.scheduler.now));
            libc::EINPROGRESS
        }
        _ => libc::ENETUNREACH,
    };
    to_c(Err(errno)) as i32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(fd: i32, address: *mut sockaddr_in, len: *mut u32, _flags: i32) -> i32 {
    let accepted = world(|world| {
        let socket = world.network.accept(socket_of(fd).ok_or(libc::ENOTSOCK)?)?;
        write_address(world, socket ^ 1, address, len);
        Ok(socket)
    });
    to_c(accepted.and_then(descriptors::add_socket)) as i32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(fd: i32, address: *mut sockaddr_in, len: *mut u32) -> i32 {
    with_socket(fd, |world, socket| write_address(world, socket, address, len))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(fd: i32, address: *mut sockaddr_in, len: *mut u32) -> i32 {
    with_socket(fd, |world, socket| write_address(world, socket ^ 1, address, len))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(fd: i32, level: i32, name: i32, value: *const i32, _len: u32) -> i32 {
    with_socket(fd, |world, socket| {
        if (level, name) == (libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT) {
            world.network.sockets[socket].user_timeout = Some(i64::from(*value) * MILLISECOND);
        }
    })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockopt(fd: i32, level: i32, name: i32, value: *mut i32, _len: *mut u32) -> i32 {
    assert_eq!((level, name), (libc::SOL_SOCKET, libc::SO_ERROR), "this socket option is not simulated");
    with_socket(fd, |world, socket| value.write(world.network.sockets[socket].error.unwrap_or(0)))
}

#[unsafe(no_mangle)]
extern "C" fn shutdown(fd: i32, _how: i32) -> i32 {
    with_socket(fd, |world, socket| world.network.shut_down(socket, world.scheduler.now))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn recv(fd: i32, bytes: *mut u8, len: usize, flags: i32) -> i64 {
    let Some(socket) = socket_of(fd) else {
        return to_c(call(libc::SYS_recvfrom, &[fd.into(), bytes as i64, len as i64, flags.into()]));
    };
    assert_eq!(flags, 0, "these flags of recv are not simulated");
    baton::preempt();
    let into = slice::from_raw_parts_mut(bytes, len);
    let received = world(|world| world.network.receive(socket, into, &mut world.buffers, &mut world.scheduler));
    to_c(received.map(|count| count as i64))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn send(fd: i32, bytes: *const u8, len: usize, _flags: i32) -> i64 {
    write(fd, bytes.cast(), len) as i64
}

#[unsafe(no_mangle)]
unsafe extern "C" fn write(fd: i32, bytes: *const libc::c_void, len: usize) -> isize {
    to_c(write_bytes(fd, slice::from_raw_parts(bytes.cast(), len))) as isize
}

#[unsafe(no_mangle)]
unsafe extern "C" fn writev(fd: i32, parts: *const libc::iovec, count: i32) -> i64 {
    to_c(write_bytes(fd, &gather(parts, count as usize)))
}

pub(crate) unsafe fn write_bytes(fd: i32, bytes: &[u8]) -> Outcome {
    let write_really = || call(libc::SYS_write, &[fd.into(), bytes.as_ptr() as i64, bytes.len() as i64]);
    // The message of a panic in this library must not need the world.
    if !baton::is_simulated() || std::thread::panicking() {
        return write_really();
    }
    world(|world| world.scheduler.trace_bytes(bytes));
    if let Some(socket) = socket_of(fd) {
        baton::announce(Event::Send);
        world(|world| world.network.send(socket, bytes, &mut world.buffers, world.scheduler.now)).map(|it| it as i64)
    } else if fd <= libc::STDERR_FILENO {
        write_really().inspect(|_| baton::announce(Event::LogLine))
    } else if descriptors::notify(fd) || baton::process() == HARNESS {
        write_really()
    } else {
        files::write_at_position(fd.into(), bytes).unwrap_or_else(write_really)
    }
}

pub(crate) unsafe fn send_file(to: i32, file: i64, position: *mut i64, len: usize) -> Outcome {
    let position = position.as_mut().ok_or(libc::EINVAL)?;
    let mut bytes = vec![0; len.min(BUFFER_BYTES)];
    files::await_read(file);
    let read = call(libc::SYS_pread64, &[file, bytes.as_mut_ptr() as i64, bytes.len() as i64, *position])?;
    write_bytes(to, &bytes[..read as usize]).inspect(|sent| *position += sent)
}
