//! Runs another build in place of the servers that a program executes, and reports their activity.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rebound_preload::arch::{BREAKPOINT, BREAKPOINT_ADVANCE};
use rebound_preload::traced::TraceeStatus;

use super::{TracedKernel, TracedOutput};
use crate::arch::{self, Sysno};
use crate::calls::Caller;
use crate::entropy::SeededEntropy;
use crate::error::KernelError;
use crate::files::{FileId, KernelOutput};
use crate::memory::Address;

/// The programs that count as servers on a machine, and the ways in which it differs for them.
pub struct ServerProfile {
    /// The file names of those programs.
    pub names: &'static [&'static str],
    /// The file names of other programs to which `hidden_file` and `muted_warning` apply.
    pub tools: &'static [&'static str],
    /// The absolute path of a file that does not exist for the servers.
    pub hidden_file: &'static str,
    /// The start of a message that is dropped if a server writes it to its standard error.
    pub muted_warning: &'static str,
}

/// A build that replaces the programs of the machine's [`ServerProfile`].
pub struct ServerSubstitute {
    /// The build's absolute path.
    pub program: PathBuf,
    /// The canonical path of the server that `program` executes, if that is a wrapper.
    pub wrapped_server: Option<PathBuf>,
    /// Changes the servers' random bytes, process IDs and addresses.
    pub salt: u64,
    /// The distances of one-shot breakpoints from the entry point.
    pub breakpoints: Vec<i64>,
}

/// An event on a machine with a [`ServerSubstitute`].
pub enum SubstituteEvent {
    /// The process has become a server.
    Started { parent: u32 },
    /// A process of any kind has written to a connection within the machine.
    Sent {
        socket: FileId,
        peer: FileId,
        bytes: Vec<u8>,
    },
    /// A server or its child has written to its log or to its standard error.
    Logged(Vec<u8>),
    /// A server or its child has reached the breakpoint with this index.
    Reached(usize),
}

/// The relation of a process's image to the servers. A forked child inherits it.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum ImageRole {
    Unrelated,
    Wrapper,
    Server,
    Tool,
}

/// The state of a machine's substitute.
pub(super) struct Substitution {
    substitute: ServerSubstitute,
    /// The servers have their own random bytes, so that they do not change those of the program.
    pub(super) entropy: SeededEntropy,
    /// The index of each breakpoint, and the code that it replaces.
    breakpoints: BTreeMap<Address, (usize, Vec<u8>)>,
    /// The breakpoints that have been removed, each after its process.
    hits: Vec<(u32, Address)>,
}

impl TracedKernel {
    /// Installs a substitute, before the first turn.
    pub fn substitute_servers(&mut self, substitute: ServerSubstitute) {
        // Valkey seeds its generators from the time and its process ID.
        self.last_id += (substitute.salt % 1_024) as u32;
        self.substitution = Some(Substitution {
            entropy: SeededEntropy::new(self.entropy.next_u64() ^ substitute.salt),
            substitute,
            breakpoints: BTreeMap::new(),
            hits: Vec::new(),
        });
    }

    /// Returns the program that the current process gets if it executes `program`.
    pub(super) fn choose_image(&self, program: &Path) -> (PathBuf, ImageRole) {
        let is_among = |names: &[&str]| names.iter().any(|name| program.ends_with(name));
        let is_server = self
            .server_profile
            .is_some_and(|profile| is_among(profile.names));
        let is_tool = self
            .server_profile
            .is_some_and(|profile| is_among(profile.tools));

        match self.substitution.as_ref().map(|state| &state.substitute) {
            Some(_) if self.process().role == ImageRole::Wrapper => {
                (program.to_owned(), ImageRole::Wrapper)
            }
            Some(substitute) if is_server => {
                let role = if substitute.wrapped_server.is_some() {
                    ImageRole::Wrapper
                } else {
                    ImageRole::Server
                };
                (substitute.program.clone(), role)
            }
            None if is_server => (program.to_owned(), ImageRole::Server),
            _ if is_tool => (program.to_owned(), ImageRole::Tool),
            Some(_) | None => (program.to_owned(), ImageRole::Unrelated),
        }
    }

    /// Gives the current process the chosen `role`, once it has loaded the image at `real_path`.
    ///
    /// A wrapper may run other programs, such as `env`, before it executes the server, either
    /// directly or through a dynamic loader.
    pub(super) fn assign_role(&mut self, role: ImageRole, real_path: &Path) {
        let name = real_path.file_name().unwrap_or_default().to_string_lossy();
        let is_server = role == ImageRole::Wrapper
            && self.substitution.as_ref().is_some_and(|state| {
                name.starts_with("ld-")
                    || real_path.canonicalize().ok() == state.substitute.wrapped_server
            });
        self.process_mut().role = if is_server { ImageRole::Server } else { role };
    }

    pub(super) fn current_profile(&self) -> Option<&'static ServerProfile> {
        let profile = self.server_profile?;
        matches!(self.process().role, ImageRole::Server | ImageRole::Tool).then_some(profile)
    }

    pub(super) fn is_in_server(&self) -> bool {
        self.substitution.is_some() && self.process().role == ImageRole::Server
    }

    /// Returns the substitute, if the current process is one of its servers.
    fn current_server(&self) -> Option<&ServerSubstitute> {
        let state = self.substitution.as_ref()?;
        self.is_in_server().then_some(&state.substitute)
    }

    /// Returns whether the current process is a server that must not find `path`.
    pub(super) fn is_hidden_from_server(&self, path: &Path) -> bool {
        self.current_profile()
            .is_some_and(|server| path.as_os_str() == server.hidden_file)
    }

    /// Returns the length of the current call's message, if it is a server's muted warning.
    pub(super) fn muted_length(&mut self) -> Option<u64> {
        let prefix = self.current_profile()?.muted_warning.as_bytes();
        let registers = self.thread().registers;
        let [fd, buffer, count, ..] = registers.arguments();
        let writes_to_stderr =
            arch::call_of(registers.call_number()) == Some(Sysno::write) && fd == 2;
        let is_muted = writes_to_stderr
            && count >= prefix.len() as u64
            && self.memory().read(buffer, prefix.len()).ok()? == prefix;
        is_muted.then_some(count)
    }

    pub(super) fn address_salt(&self) -> u64 {
        self.current_server().map_or(0, |server| server.salt)
    }

    fn report(&mut self, event: SubstituteEvent) {
        self.output
            .push(TracedOutput::Substitute(self.current_pid, event));
    }

    /// Sets the breakpoints in a new image, if that is a server.
    pub(super) fn watch_image(&mut self, entry: Address) -> Result<(), KernelError> {
        let process = &self.processes[&self.current_pid];
        if process.role != ImageRole::Server {
            return Ok(());
        }
        let Some(state) = &mut self.substitution else {
            return Ok(());
        };

        for (index, offset) in state.substitute.breakpoints.iter().enumerate() {
            let address = entry.wrapping_add_signed(*offset);
            let original = process.memory.read(address, size_of_val(&BREAKPOINT))?;
            state.breakpoints.insert(address, (index, original));
            process.memory.write(address, &BREAKPOINT.to_le_bytes())?;
        }

        self.report(SubstituteEvent::Started {
            parent: process.parent,
        });
        Ok(())
    }

    /// Removes the breakpoint at which the current thread has stopped. Returns false for any other stop.
    pub(super) fn step_over_breakpoint(
        &mut self,
        status: Option<TraceeStatus>,
    ) -> Result<bool, KernelError> {
        if status != Some(TraceeStatus::Signal(libc::SIGTRAP)) || !self.is_in_server() {
            return Ok(false);
        }
        let tracee = self.thread().tracee;
        let mut registers = tracee.registers()?;
        registers.instruction_pointer -= BREAKPOINT_ADVANCE;
        let address = registers.instruction_pointer;
        let state = self
            .substitution
            .as_mut()
            .expect("a server is a substitute");
        let Some((index, original)) = state.breakpoints.get(&address).cloned() else {
            return Ok(false);
        };
        state.hits.push((self.current_pid, address));
        self.memory().write(address, &original)?;
        tracee.set_registers(&registers)?;
        self.report(SubstituteEvent::Reached(index));
        Ok(true)
    }

    /// Sets the breakpoints that have been hit again.
    pub fn restore_breakpoints(&mut self) {
        for (pid, address) in self
            .substitution
            .iter_mut()
            .flat_map(|state| state.hits.drain(..))
        {
            if let Some(process) = self
                .processes
                .get(&pid)
                .filter(|process| process.role == ImageRole::Server)
            {
                // The write fails only if the process is ending.
                let _ = process.memory.write(address, &BREAKPOINT.to_le_bytes());
            }
        }
    }

    pub(super) fn report_local_write(&mut self, output: &KernelOutput) {
        if self.substitution.is_some()
            && let KernelOutput::Wrote { socket, bytes, .. } = output
            && let Some(peer) = self.files.local_peer(*socket)
        {
            self.report(SubstituteEvent::Sent {
                socket: *socket,
                peer,
                bytes: bytes.clone(),
            });
        }
    }

    /// Reports the current call if it writes a log line. The program chooses the log's file, and may
    /// delete it.
    pub(super) fn report_log_line(&mut self) {
        /// Shorter writes cannot hold the prefix, and a server truncates longer lines.
        const LINE_BYTES: std::ops::Range<u64> = 30..1_200;
        let registers = self.thread().registers;
        let [fd, buffer, count, ..] = registers.arguments();
        if arch::call_of(registers.call_number()) == Some(Sysno::write)
            && LINE_BYTES.contains(&count)
            && self.is_in_server()
            && let Ok(bytes) = self.memory().read(buffer, count as usize)
            && (fd == 2 || bytes.starts_with(format!("{}:", self.current_pid).as_bytes()))
        {
            self.report(SubstituteEvent::Logged(bytes));
        }
    }
}
