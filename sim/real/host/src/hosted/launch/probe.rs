//! A server process that belongs to no run, and answers questions about its build.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use rebound_engine::{Duration, Time};
use rebound_kernel::directory::RunTempDir;
use rebound_kernel::{
    EmulatedKernel, EmulatedKernelOptions, FileId, KernelError, KernelOutput, OpenFileTable,
};

use super::modules::{self, ServerModule};
use crate::hosted::admin::AdminConnection;
use crate::reply::Resp;

const PORT: u16 = 6379;

/// The reason why a probe has no answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum ServerProbeError {
    #[error("{0}")]
    Directory(String),
    #[error("it {0}")]
    Kernel(#[from] KernelError),
    #[error("{0}")]
    Protocol(String),
    #[error("it did not answer {0}")]
    NoAnswer(String),
}

/// The program that probes execute.
#[derive(Copy, Clone)]
pub(super) struct ProbedProgram<'a> {
    pub(super) path: &'a Path,
    pub(super) sanitizer_runtime: Option<&'a Path>,
    /// The wall clock at its start.
    pub(super) epoch: Duration,
    pub(super) modules: &'a [ServerModule],
}

/// A process under the simulated kernel, with one connection to it.
pub(super) struct ServerProbe {
    kernel: EmulatedKernel,
    connection: AdminConnection<()>,
    now: Time,
    /// Declared after `kernel`, so that it outlives the process.
    _directory: RunTempDir,
}

impl ProbedProgram<'_> {
    /// Starts a process with these further command-line `options`.
    pub(super) fn start(self, options: &[&str]) -> Result<ServerProbe, ServerProbeError> {
        // A Sentinel does not start without a file.
        const FILE: &str = "probe.conf";
        let directory = super::run_files::create_directory()
            .map_err(|error| ServerProbeError::Directory(error.to_string()))?;
        // jemalloc's thread would run at unpredictable times, and the memory test after a crash
        // cancels threads, which Rebound does not simulate.
        let config = format!(
            "bind 127.0.0.1\nport {PORT}\njemalloc-bg-thread no\ncrash-memcheck-enabled no\n"
        );
        fs::write(directory.path().join(FILE), config)
            .map_err(|error| ServerProbeError::Directory(error.to_string()))?;

        let modules = if options.contains(&"--sentinel") {
            &[]
        } else {
            self.modules
        };
        let loads = modules::install(modules, directory.path(), "")
            .map_err(|error| ServerProbeError::Directory(error.to_string()))?;

        let mut arguments = vec![FILE];
        arguments.extend(options);
        arguments.extend(loads.iter().map(String::as_str));
        let mut kernel = EmulatedKernel::boot(EmulatedKernelOptions {
            program: self.path,
            sanitizer_runtime: self.sanitizer_runtime,
            arguments: &arguments,
            directory: directory.path(),
            seed: 0,
            address_salt: 0,
            files: OpenFileTable::new(Ipv4Addr::LOCALHOST, FileId(0)),
            watch_files: false,
        })?;
        kernel.set_wall_clock(self.epoch);
        // Without preemption a thread runs until it blocks, which a module's thread may never do.
        if !modules.is_empty() {
            kernel.enable_preemption();
        }

        Ok(ServerProbe {
            kernel,
            connection: AdminConnection::new(PORT, None),
            now: Time::ZERO,
            _directory: directory,
        })
    }
}

impl ServerProbe {
    /// Sends a command, and runs the process until it has replied.
    pub(super) fn ask(&mut self, words: &[&str]) -> Result<Resp, ServerProbeError> {
        const MAX_TURNS: usize = 1_000;
        self.connection.send(words, ());
        for _ in 0..MAX_TURNS {
            self.connection.flush(&mut self.kernel.files);
            self.now = self.now.max(self.kernel.next_turn());
            if self.now == Time::NEVER {
                break;
            }
            self.kernel.run(self.now, &mut |_| Duration::ZERO)?;
            for output in std::mem::take(&mut self.kernel.files.output) {
                if let KernelOutput::Wrote { socket, bytes, .. } = output {
                    self.kernel.files.acknowledge(socket, bytes.len());
                    let replies = self.connection.receive(&bytes);
                    if let Some(((), reply)) = replies.map_err(ServerProbeError::Protocol)?.pop() {
                        return Ok(reply);
                    }
                }
            }
        }
        Err(ServerProbeError::NoAnswer(words.join(" ")))
    }
}
