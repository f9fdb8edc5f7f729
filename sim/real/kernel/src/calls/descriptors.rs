//! Creates pipes and eventfds, and configures open files.

use std::os::fd::RawFd;

use rustix::io::Errno;

use super::{
    CallHandler, CallResult, Caller, PASS_TO_LINUX, SUCCESS, interfaces, returning, system_calls,
};
use crate::files::{EmulatedCounter, EmulatedFileKind, FileId};
use crate::memory::Address;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        pipe(to) => pipe(caller, to, 0),
        pipe2(to, flags) => pipe(caller, to, flags),
        eventfd(value) => eventfd(caller, value, 0),
        eventfd2(value, flags) => eventfd(caller, value, flags),
        fcntl(fd, command, value) => fcntl(caller, fd, command, value),
        ioctl(fd, request, value) => ioctl(caller, fd, request, value),
    }
}

pub(crate) fn open_emulated(
    caller: &mut impl Caller,
    kind: EmulatedFileKind,
    flags: i32,
) -> CallResult {
    let id = caller.files().create(kind);
    returning(caller.install_emulated(id, flags)?)
}

/// Gives two new files descriptors, and writes those to an array.
pub(super) fn install_pair(
    caller: &mut impl Caller,
    [first, second]: [FileId; 2],
    flags: i32,
    to: Address,
) -> CallResult {
    let first = caller
        .install_emulated(first, flags)
        .inspect_err(|_| caller.files().release(second))?;
    let descriptors = [first, caller.install_emulated(second, flags)?];
    caller.succeed_with(to, descriptors.map(RawFd::to_le_bytes).as_flattened())
}

fn pipe(caller: &mut impl Caller, to: Address, flags: i32) -> CallResult {
    let ends = caller.files().create_pipe();
    install_pair(caller, ends, flags, to)
}

fn eventfd(caller: &mut impl Caller, value: u32, flags: i32) -> CallResult {
    let counter = EmulatedCounter {
        value: value.into(),
        is_semaphore: flags & libc::EFD_SEMAPHORE != 0,
    };
    open_emulated(caller, EmulatedFileKind::Counter(counter), flags)
}

fn fcntl(caller: &mut impl Caller, fd: RawFd, command: i32, value: u64) -> CallResult {
    let file = caller.emulated_file(fd)?;
    let files = caller.files();
    match (command, file) {
        (libc::F_GETFL, Some(id)) => {
            let nonblocking = libc::O_NONBLOCK * i32::from(files.get(id).nonblocking);
            returning(files.access_mode(id) | nonblocking)
        }
        (libc::F_SETFL, Some(id)) => {
            files.get(id).nonblocking = value as i32 & libc::O_NONBLOCK != 0;
            if value as i32 & libc::O_ASYNC != 0 {
                caller.on_approximation("FIOASYNC");
            }
            SUCCESS
        }
        (libc::F_GETPIPE_SZ, Some(id)) => returning(files.pipe_capacity(id)? as i64),
        (libc::F_SETPIPE_SZ, Some(id)) => {
            returning(files.resize_pipe(id, value as u32 as usize)? as i64)
        }
        (libc::F_SETOWN, _) => SUCCESS,
        _ => caller.control_descriptor(fd, command, value),
    }
}

fn ioctl(caller: &mut impl Caller, fd: RawFd, request: u32, value: Address) -> CallResult {
    match (request as libc::Ioctl, caller.emulated_file(fd)?) {
        (libc::FIONBIO, Some(id)) => {
            caller.files().get(id).nonblocking = caller.memory().read_u32(value)? != 0;
            SUCCESS
        }
        (libc::FIONREAD, Some(id)) => {
            let count = caller.files().readable_bytes(id) as u32;
            caller.succeed_with(value, &count.to_le_bytes())
        }
        (libc::FIOASYNC, _) => SUCCESS,
        (libc::FIONBIO | libc::FIONREAD | libc::FIOCLEX | libc::FIONCLEX, _) => PASS_TO_LINUX,
        (_, Some(_)) => interfaces::interface_ioctl(caller, request.into(), value),
        (_, None) => Err(Errno::NOTTY.into()),
    }
}
