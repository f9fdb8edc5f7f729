//! `setsockopt` and `getsockopt`.

use std::os::fd::RawFd;

use libc::{SOL_SOCKET, SOL_TCP};
use rebound_engine::Duration;
use rebound_net::TcpTimers;
use rustix::io::Errno;

use super::sockets::socket_at;
use super::time::TimeStruct;
use super::{CallHandler, CallResult, Caller, SUCCESS, system_calls};
use crate::files::keepalive::{SO_KEEPALIVE, TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL};
use crate::files::{
    EmulatedFileKind, EmulatedStreamEnd, FileId, KernelOutput, OpenFileTable, SOCKET_WINDOW,
    TCP_CLOSE,
};
use crate::memory::Address;

/// The bounds of `SO_SNDBUF`, whose value Linux doubles: `SOCK_MIN_SNDBUF`, and twice `wmem_max`.
const MIN_SEND_BUFFER: usize = 4_608;
const MAX_SEND_BUFFER: usize = 2 * SOCKET_WINDOW;

/// The size of glibc's `struct tcp_info`. Only its first byte, the state, is filled in.
const TCP_INFO_BYTES: usize = 104;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        setsockopt(fd, level, name, value) => set_option(caller, fd, (level, name), value),
        getsockopt(fd, level, name, to, size) => get_option(caller, fd, (level, name), to, size),
    }
}

/// Serves `setsockopt`. An option without an emulated effect is only stored, for `getsockopt`.
fn set_option(
    caller: &mut impl Caller,
    fd: RawFd,
    option: (i32, i32),
    value: Address,
) -> CallResult {
    let id = socket_at(caller, fd)?;
    // Not every option has a value.
    let integer = caller.memory().read_u32(value);
    let file = caller.files().get(id);

    match option {
        (SOL_TCP, libc::TCP_NODELAY) => file.nodelay = integer? != 0,
        (SOL_SOCKET, name @ (libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)) => {
            let timeout = TimeStruct::Timeval.read(caller.memory(), value)?;
            caller.files().get(id).timeouts[usize::from(name == libc::SO_SNDTIMEO)] = timeout;
        }
        option @ (SO_KEEPALIVE | TCP_KEEPIDLE | TCP_KEEPINTVL | TCP_KEEPCNT) => {
            file.keepalive.set(option, integer?)?;
            let changed = KernelOutput::Keepalive(id, caller.files().keepalive(id));
            caller.files().output.push(changed);
        }
        (SOL_SOCKET, libc::SO_LINGER) => {
            caller.files().get(id).options.linger_seconds =
                (integer? != 0).then_some(caller.memory().read_u32(value + 4)?);
        }
        (SOL_SOCKET, libc::SO_SNDBUF) => {
            // Linux doubles the value, to allow for its own bookkeeping.
            let capacity = 2 * integer? as usize;
            file.options.send_buffer = Some(capacity.clamp(MIN_SEND_BUFFER, MAX_SEND_BUFFER));
            if caller.files().send_buffer(id).is_some() {
                caller.files().limit_send_buffer(id);
            }
        }
        (SOL_TCP, libc::TCP_USER_TIMEOUT) => {
            let millis = u64::try_from(integer? as i32).map_err(|_| Errno::INVAL)?;
            file.options.time_limits.user_timeout = (millis > 0).then(|| Duration::millis(millis));
            caller.on_time_limits_changed(id);
        }
        (SOL_TCP, libc::TCP_SYNCNT) => match integer? {
            count @ 1..=127 => {
                file.options.time_limits.syn_retries = Some(count);
                caller.on_time_limits_changed(id);
            }
            _ => return Err(Errno::INVAL.into()),
        },
        // These options are read-only.
        (
            SOL_SOCKET,
            libc::SO_ERROR
            | libc::SO_TYPE
            | libc::SO_DOMAIN
            | libc::SO_PROTOCOL
            | libc::SO_ACCEPTCONN
            | libc::SO_PEERCRED,
        ) => return Err(Errno::NOPROTOOPT.into()),
        _ => {
            file.options.others.insert(option, integer.unwrap_or(0));
        }
    }
    SUCCESS
}

/// Serves `getsockopt`. The value is cut to the `socklen_t` at `size`, which is then updated.
fn get_option(
    caller: &mut impl Caller,
    fd: RawFd,
    option: (i32, i32),
    value: Address,
    size: Address,
) -> CallResult {
    let id = socket_at(caller, fd)?;
    let file = caller.files().get(id);
    let mut bytes = match option {
        (SOL_SOCKET, name @ (libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)) => {
            let micros = file.timeouts[usize::from(name == libc::SO_SNDTIMEO)] / 1_000;
            [micros / 1_000_000, micros % 1_000_000]
                .map(u64::to_le_bytes)
                .concat()
        }
        (SOL_SOCKET, libc::SO_LINGER) => {
            let fields = file
                .options
                .linger_seconds
                .map_or([0, 0], |seconds| [1, seconds]);
            fields.map(u32::to_le_bytes).concat()
        }
        (SOL_SOCKET, libc::SO_PEERCRED) => file.peer_credentials.to_ucred(),
        (SOL_TCP, libc::TCP_INFO) => {
            let mut info = vec![0; TCP_INFO_BYTES];
            // Only the first field, `tcpi_state`, is emulated.
            info[0] = (caller.files().stream(id)).map_or(TCP_CLOSE, EmulatedStreamEnd::tcp_state);
            info
        }
        _ => integer_option(caller.files(), id, option)
            .to_le_bytes()
            .to_vec(),
    };

    bytes.truncate(caller.memory().read_u32(size)? as usize);
    caller.memory().write(value, &bytes)?;
    caller
        .memory()
        .write(size, &(bytes.len() as u32).to_le_bytes())?;
    SUCCESS
}

/// Returns an option whose value is an `int`. An unknown option that was never set is 0.
fn integer_option(files: &mut OpenFileTable, id: FileId, option: (i32, i32)) -> i32 {
    if let Some(value) = files.get(id).options.others.get(&option) {
        return *value as i32;
    }

    let limits = files.time_limits(id);
    match option {
        (SOL_SOCKET, libc::SO_ERROR) => files.take_error(id).map_or(0, Errno::raw_os_error),
        (SOL_SOCKET, libc::SO_TYPE) => files.get(id).socket_type,
        (SOL_SOCKET, libc::SO_DOMAIN) => files.get(id).family,
        (SOL_SOCKET, libc::SO_PROTOCOL) if files.get(id).family == libc::AF_INET => files
            .datagram_socket(id)
            .map_or(libc::IPPROTO_TCP, |_| libc::IPPROTO_UDP),
        (SOL_SOCKET, libc::SO_ACCEPTCONN) => {
            matches!(files.get(id).kind, EmulatedFileKind::Listener(_)).into()
        }
        (SOL_SOCKET, libc::SO_SNDBUF) => {
            let capacity = files.send_buffer(id).or(files.get(id).options.send_buffer);
            capacity.unwrap_or(SOCKET_WINDOW) as i32
        }
        (SOL_SOCKET, libc::SO_RCVBUF) => SOCKET_WINDOW as i32,
        (SOL_TCP, libc::TCP_NODELAY) => files.get(id).nodelay.into(),
        (SOL_TCP, libc::TCP_USER_TIMEOUT) => {
            (limits.user_timeout.unwrap_or_default().as_nanos() / 1_000_000) as i32
        }
        (SOL_TCP, libc::TCP_SYNCNT) => limits
            .syn_retries
            .unwrap_or(TcpTimers::default().syn_retries)
            as i32,
        _ => files.get(id).keepalive.get(option).unwrap_or(0) as i32,
    }
}
