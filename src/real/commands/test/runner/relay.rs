//! The listener that passes a command's output, exit code and files on while it runs.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use rebound_cli::exit::{Exit, Failure};
use rebound_cli::interrupts::SIGNAL_EXIT_BASE;
use rebound_cli::output::ignore_broken_pipe;
use rebound_host::programs::{ProgramExit, ProgramListener};
use rebound_sim::text::mask_secret_bytes;

use super::copies::CopiedPaths;
use super::repeats::RepeatedLines;

pub struct ProgramRelay {
    pub is_transparent: bool,
    copies: CopiedPaths,
    lines: Mutex<RepeatedLines>,
    exit: OnceLock<ProgramExit>,
    /// A failed write must not change the run, so it is reported afterwards.
    first_error: OnceLock<String>,
}

impl ProgramRelay {
    pub fn new(is_transparent: bool, copies: CopiedPaths) -> ProgramRelay {
        ProgramRelay {
            is_transparent,
            copies,
            lines: Mutex::default(),
            exit: OnceLock::new(),
            first_error: OnceLock::new(),
        }
    }

    /// Returns the command's own exit code, if it has ended by itself.
    pub fn exit(&self) -> Option<Exit> {
        Some(match *self.exit.get()? {
            ProgramExit::Code(0) => Exit::Clean,
            ProgramExit::Code(code) => Exit::Program(code as u8),
            ProgramExit::Signal(signal) => Exit::Program((SIGNAL_EXIT_BASE + signal) as u8),
        })
    }

    /// Fails if any of the command's output or files has not reached its place.
    pub fn check_delivery(&self) -> Result<(), Failure> {
        self.copies.warn_of_unwritten();
        match self.first_error.get() {
            Some(message) => Err(Failure::usage(message)),
            None => Ok(()),
        }
    }

    fn note(&self, result: Result<(), Failure>) {
        if let Err(failure) = result {
            self.first_error.get_or_init(|| failure.message);
        }
    }

    fn lines(&self) -> MutexGuard<'_, RepeatedLines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pass_on(&self, line: &[u8], mut stream: impl Write) -> io::Result<()> {
        if self.is_transparent && self.lines().admit(line) {
            stream.write_all(&mask_secret_bytes(line))?;
            stream.flush()?;
        }
        Ok(())
    }
}

impl ProgramListener for ProgramRelay {
    fn on_standard_output(&self, line: &[u8]) {
        self.note(ignore_broken_pipe(self.pass_on(line, io::stdout())));
    }

    fn on_standard_error(&self, line: &[u8]) {
        // There is no place left to report this error.
        let _ = self.pass_on(line, io::stderr());
    }

    fn on_start_over(&self) {
        self.lines().start_over();
    }

    fn on_exit(&self, exit: ProgramExit) {
        self.exit.get_or_init(|| exit);
    }

    fn on_written_file(&self, path: &Path, private_copy: io::Result<PathBuf>) {
        self.note(self.copies.copy(path, private_copy));
    }
}
