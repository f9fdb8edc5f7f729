//! `setsockopt` and `getsockopt`, for servers and traced programs.

use libc::{SOL_IP, SOL_SOCKET, SOL_TCP};
use rebound_engine::Duration;
use rebound_net::TcpTimers;
use rustix::io::Errno;

use super::calls::SyscallError;
use super::files::{EmulatedStreamEnd, SOCKET_WINDOW, TCP_CLOSE};
use super::keepalive::{SO_KEEPALIVE, TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL};
use super::socket_calls::CallerSocket;
use super::{EmulatedKernelError, KernelOutput};

/// The bounds of `SO_SNDBUF`, whose value Linux doubles: `SOCK_MIN_SNDBUF`, and twice `wmem_max`.
const MIN_SEND_BUFFER: usize = 4_608;
const MAX_SEND_BUFFER: usize = 2 * SOCKET_WINDOW;

/// The size of glibc's `struct tcp_info`. Only its first byte, the state, is filled in.
const TCP_INFO_BYTES: usize = 104;

/// Returns the name of an option that the simulation ignores.
pub(crate) fn ignored_option_name(option: (i32, i32)) -> String {
    macro_rules! name_among {
        ($($level:ident: $($name:ident)*;)*) => {
            match option {
                $($(($level, libc::$name) => stringify!($name).to_owned(),)*)*
                (level, name) => format!("option {name} of level {level}"),
            }
        };
    }
    name_among! {
        SOL_SOCKET: SO_RCVBUF SO_RCVLOWAT SO_REUSEPORT SO_PRIORITY SO_MARK SO_OOBINLINE;
        SOL_TCP: TCP_CORK TCP_QUICKACK TCP_MAXSEG TCP_DEFER_ACCEPT TCP_CONGESTION TCP_FASTOPEN
            TCP_FASTOPEN_CONNECT TCP_NOTSENT_LOWAT TCP_LINGER2 TCP_WINDOW_CLAMP;
        SOL_IP: IP_TOS IP_TTL IP_BIND_ADDRESS_NO_PORT;
    }
}

impl CallerSocket<'_> {
    pub(crate) fn set_option(
        &mut self,
        [_, level, name, value, ..]: [u64; 6],
    ) -> Result<i64, SyscallError> {
        let (file, memory) = (self.files.get(self.id), self.memory);
        let integer = || memory.read_u32(value);
        match (level as i32, name as i32) {
            (SOL_TCP, libc::TCP_NODELAY) => file.nodelay = integer()? != 0,
            (SOL_SOCKET, name @ (libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)) => {
                let [seconds, micros] = memory.read_words(value)?;
                let timeout = seconds.saturating_mul(1_000_000).saturating_add(micros);
                file.timeouts[usize::from(name == libc::SO_SNDTIMEO)] =
                    timeout.saturating_mul(1_000);
            }
            option @ (SO_KEEPALIVE | TCP_KEEPIDLE | TCP_KEEPINTVL | TCP_KEEPCNT) => {
                file.keepalive.set(option, integer()?)?;
                let changed = KernelOutput::Keepalive(self.id, self.files.keepalive(self.id));
                self.files.output.push(changed);
            }
            (SOL_SOCKET, libc::SO_LINGER) => {
                file.options.linger_seconds =
                    (integer()? != 0).then_some(memory.read_u32(value + 4)?);
            }
            (SOL_SOCKET, libc::SO_SNDBUF) => {
                let capacity = 2 * integer()? as usize;
                file.options.send_buffer = Some(capacity.clamp(MIN_SEND_BUFFER, MAX_SEND_BUFFER));
                if self.files.send_buffer(self.id).is_some() {
                    self.files.limit_send_buffer(self.id);
                }
            }
            (SOL_TCP, libc::TCP_USER_TIMEOUT) => {
                let millis = u64::try_from(integer()? as i32).map_err(|_| Errno::INVAL)?;
                file.options.time_limits.user_timeout =
                    (millis > 0).then(|| Duration::millis(millis));
            }
            (SOL_TCP, libc::TCP_SYNCNT) => match integer()? {
                count @ 1..=127 => file.options.time_limits.syn_retries = Some(count),
                _ => return Err(Errno::INVAL.into()),
            },
            // Not every option has a value.
            option => drop(file.options.ignored.insert(option, integer().unwrap_or(0))),
        }
        Ok(0)
    }

    pub(crate) fn get_option(
        &mut self,
        [_, level, name, value, size, _]: [u64; 6],
    ) -> Result<i64, SyscallError> {
        let file = self.files.get(self.id);
        let mut bytes = match (level as i32, name as i32) {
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
            (SOL_TCP, libc::TCP_INFO) => {
                let mut info = vec![0; TCP_INFO_BYTES];
                info[0] =
                    (self.files.stream(self.id)).map_or(TCP_CLOSE, EmulatedStreamEnd::tcp_state);
                info
            }
            option @ (level, name) => {
                let unsupported =
                    || EmulatedKernelError::Unsupported(format!("getsockopt({level}, {name})"));
                self.integer_option(option)
                    .ok_or_else(unsupported)?
                    .to_le_bytes()
                    .to_vec()
            }
        };
        bytes.truncate(self.memory.read_u32(size)? as usize);
        self.memory.write(value, &bytes)?;
        self.memory
            .write(size, &(bytes.len() as u32).to_le_bytes())?;
        Ok(0)
    }

    fn integer_option(&mut self, option: (i32, i32)) -> Option<i32> {
        let (files, id) = (&mut *self.files, self.id);
        if let Some(value) = files.get(id).options.ignored.get(&option) {
            return Some(*value as i32);
        }
        let limits = files.time_limits(id);
        Some(match option {
            (SOL_SOCKET, libc::SO_ERROR) => files.take_error(id).map_or(0, Errno::raw_os_error),
            (SOL_SOCKET, libc::SO_TYPE) => files
                .datagram_socket(id)
                .map_or(libc::SOCK_STREAM, |_| libc::SOCK_DGRAM),
            (SOL_SOCKET, libc::SO_SNDBUF) => {
                let capacity = files.send_buffer(id).or(files.get(id).options.send_buffer);
                capacity.unwrap_or(SOCKET_WINDOW) as i32
            }
            (SOL_SOCKET, libc::SO_RCVBUF) => SOCKET_WINDOW as i32,
            (SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_REUSEPORT | libc::SO_PROTOCOL)
            | (SOL_TCP, libc::TCP_QUICKACK) => 0,
            (SOL_TCP, libc::TCP_NODELAY) => files.get(id).nodelay.into(),
            (SOL_TCP, libc::TCP_USER_TIMEOUT) => {
                (limits.user_timeout.unwrap_or_default().as_nanos() / 1_000_000) as i32
            }
            (SOL_TCP, libc::TCP_SYNCNT) => limits
                .syn_retries
                .unwrap_or(TcpTimers::default().syn_retries)
                as i32,
            _ => files.get(id).keepalive.get(option)? as i32,
        })
    }
}
