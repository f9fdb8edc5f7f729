//! Unmodified programs of any language, run in virtual time.
//!
//! A [`ProgramMachine`] is one simulated host with a program's process tree. It does no network I/O:
//! the caller gives it turns and inputs, and carries out its [`ProgramOutput`].

mod command;
#[cfg(virtual_time)]
mod export;
#[cfg(virtual_time)]
mod history;
#[cfg(virtual_time)]
mod journal;
mod listener;
#[cfg(virtual_time)]
mod log_files;
#[cfg_attr(not(virtual_time), path = "unavailable.rs")]
mod machine;
#[cfg(virtual_time)]
mod messages;
#[cfg(virtual_time)]
mod output_lines;
#[cfg(virtual_time)]
mod requests;
#[cfg(virtual_time)]
mod server_logs;
#[cfg(all(test, virtual_time))]
mod tests;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;

use derive_more::Display;
use rebound_engine::Duration;
use rebound_net::{TcpKeepalive, TcpTimeLimits};
use rebound_sim::real::ServerError;
use rebound_sim::scenario::programs::held_request::HeldRequest;
use rebound_sim::scenario::programs::journal::DelaySelection;

pub use command::ProgramCommand;
pub use listener::ProgramListener;
pub use machine::ProgramMachine;

/// The path on a program's machine to which it may append a line for each start and end of a call.
pub const CALLS_FILE: &str = "/_tmp/rebound-calls.jsonl";

/// The parameters of a [`ProgramMachine`].
#[derive(Clone, Debug)]
pub struct ProgramMachineOptions {
    /// Decides the random bytes, the process IDs and the order of ready threads.
    pub seed: u64,
    /// The machine's own IP address.
    pub address: Ipv4Addr,
    /// The result of `hostname`.
    pub host_name: String,
    /// Environment variables, in addition to those of the command.
    pub variables: Vec<(String, String)>,
    /// Variables that take precedence over those of the command.
    pub overriding_variables: Vec<(String, String)>,
    /// Files that only the program sees, each at a canonical path of the real machine.
    pub private_files: Vec<(PathBuf, Vec<u8>)>,
    /// The time since 1970 at `Time::ZERO`.
    pub wall_clock: Duration,
    /// A real directory that the program sees as `/data`, and may change.
    pub volume: Option<PathBuf>,
    /// If true, executing a server yields [`ProgramOutput::ServerExec`].
    pub intercepts_servers: bool,
    /// True if the program starts its own servers. Its machine then has no network, and the delays of
    /// a busy one.
    pub is_self_contained: bool,
    /// True if such a machine also stalls its processes for seconds, or slows them throughout.
    pub is_slow: bool,
    /// True if the summary of such a machine has its journal.
    pub keeps_journal: bool,
    /// The delays that replace those of the seed.
    pub delays: Option<DelaySelection>,
    /// A request that the program sends late to one of its own servers.
    pub held_request: Option<HeldRequest>,
    /// Replaces the caller's directories and account.
    #[cfg(virtual_time)]
    pub container: Option<rebound_kernel::container::ContainerView>,
}

impl ProgramMachineOptions {
    /// Returns the options of a machine called `client`, whose clock starts in 2025.
    pub fn new(seed: u64, address: Ipv4Addr) -> ProgramMachineOptions {
        ProgramMachineOptions {
            seed,
            address,
            host_name: "client".to_owned(),
            variables: Vec::new(),
            overriding_variables: Vec::new(),
            private_files: Vec::new(),
            wall_clock: Duration::secs(1_750_000_000),
            volume: None,
            intercepts_servers: false,
            is_self_contained: false,
            is_slow: false,
            keeps_journal: false,
            delays: None,
            held_request: None,
            #[cfg(virtual_time)]
            container: None,
        }
    }
}

/// A socket of a program. A machine never reuses a number.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProgramSocket(pub u32);

/// Something that a program has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramOutput {
    /// It wants a TCP connection to a port on which it does not listen itself.
    Connect {
        /// The initiating socket.
        socket: ProgramSocket,
        /// The destination.
        to: SocketAddrV4,
        /// The virtual ID of the calling process.
        process: u32,
    },
    /// It has written to a connection.
    Wrote {
        /// The connection.
        socket: ProgramSocket,
        /// The data.
        bytes: Vec<u8>,
    },
    /// It has set the keepalive options of a connection or an attempt.
    Keepalive(ProgramSocket, Option<TcpKeepalive>),
    /// It has ended its own direction of a connection, and can still read.
    HalfClosed(ProgramSocket),
    /// It has closed a connection or abandoned an attempt.
    Closed {
        /// The connection.
        socket: ProgramSocket,
        /// True if Linux would send a reset: input was unread, or the linger time is zero.
        reset: bool,
    },
    /// It has sent a UDP datagram to port 53.
    DnsQuery {
        /// The socket to pass to [`ProgramMachine::answer_dns`].
        socket: ProgramSocket,
        /// The DNS message.
        bytes: Vec<u8>,
    },
    /// It has printed a line to its standard output or standard error.
    Line(String),
    /// It has tried to execute a server or a Sentinel. The calling thread stays suspended.
    ServerExec {
        /// The arguments, starting with the server's name.
        arguments: Vec<String>,
    },
    /// Its first process has ended, and the others have been killed.
    Exited(ProgramExit),
    /// The outputs of sockets that follow come from this thread. The IDs are virtual.
    Thread { process: u32, thread: u32 },
    /// It has read this many bytes from a connection.
    Read { socket: ProgramSocket, count: usize },
    /// It has appended a line, or a part of one, to [`CALLS_FILE`].
    CallLine { process: u32, bytes: Vec<u8> },
    /// It has set `TCP_USER_TIMEOUT` or `TCP_SYNCNT` for a connection or an attempt.
    TimeLimits(ProgramSocket, TcpTimeLimits),
}

/// The exit status of a program.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Display)]
pub enum ProgramExit {
    /// It exited with this code.
    #[display("exited with code {_0}")]
    Code(i32),
    /// This signal killed it.
    #[display("was killed by signal {_0}")]
    Signal(i32),
}

/// A reason why a program cannot run. Its text continues a sentence whose subject is the program.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ProgramError {
    message: String,
    /// True if the real machine is in trouble, and not the program.
    is_of_machine: bool,
}

impl ProgramError {
    fn new(message: String) -> ProgramError {
        ProgramError {
            message,
            is_of_machine: false,
        }
    }

    /// Returns the error of the run. `subject` names the program.
    pub fn of_run(&self, subject: &str) -> ServerError {
        ServerError::new(format!("{subject} {self}")).of_machine(self.is_of_machine)
    }

    /// Reports that a program has broken a rule of its caller.
    pub fn caused_by(error: &dyn std::error::Error) -> ProgramError {
        ProgramError::new(error.to_string())
    }
}
