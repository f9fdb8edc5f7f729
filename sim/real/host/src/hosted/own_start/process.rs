//! One process of the deployment, with its directory and the end of its log.

use std::fs;
use std::path::{Path, PathBuf};

use rebound_kernel::{EmulatedKernel, EmulatedKernelOptions, FileId, KernelError, OpenFileTable};
use rebound_sim::real::ServerError;
use rebound_sim::real::own_start::{OwnProcess, OwnRole};
use rebound_sim::scenario::truncate;

use super::halt::Halt;
use crate::hosted::launch::binary::{EPOCH, VerifiedServerBinary};
use crate::hosted::launch::config::CONFIG_FILE;
use crate::hosted::launch::run_files::write_error;
use crate::server_log::LogLine;

/// jemalloc's thread would run at unpredictable times, and the memory test after a crash cancels
/// threads, which Rebound does not simulate.
const HOSTING_LINES: &str = "jemalloc-bg-thread no\ncrash-memcheck-enabled no\n";

/// The beginning of the line in which a server repeats a setting that it refuses.
const REFUSED_LINE: &str = ">>> '";

const MAX_QUOTED_CHARACTERS: usize = 200;

pub(super) struct Process<'a> {
    pub(super) own: &'a OwnProcess,
    /// `None` while it is down.
    pub(super) kernel: Option<EmulatedKernel>,
    directory: PathBuf,
    /// IDs are not reused, because bytes can still be on their way to a socket of a dead process.
    next_file: FileId,
    last_line: String,
    last_warning: Option<String>,
    /// The name of the setting that it has refused.
    refused_setting: Option<String>,
}

impl<'a> Process<'a> {
    pub(super) fn create(own: &'a OwnProcess, directory: &Path) -> Result<Self, ServerError> {
        fs::create_dir(directory).map_err(|error| write_error(&error))?;
        let config = format!("{}{HOSTING_LINES}", own.config);
        fs::write(directory.join(CONFIG_FILE), config).map_err(|error| write_error(&error))?;

        Ok(Process {
            own,
            kernel: None,
            directory: directory.to_owned(),
            next_file: FileId(0),
            last_line: String::new(),
            last_warning: None,
            refused_setting: None,
        })
    }

    pub(super) fn start(
        &mut self,
        binary: &VerifiedServerBinary,
        seed: u64,
    ) -> Result<(), ServerError> {
        let arguments: &[&str] = match self.own.role {
            OwnRole::Primary | OwnRole::Replica(_) => &[CONFIG_FILE],
            OwnRole::Sentinel => &[CONFIG_FILE, "--sentinel"],
        };
        let kernel = EmulatedKernel::boot(EmulatedKernelOptions {
            program: &binary.program,
            arguments,
            sanitizer_runtime: binary.sanitizer_runtime.as_deref(),
            directory: &self.directory,
            seed,
            address_salt: 0,
            files: OpenFileTable::new(self.own.machine, self.next_file),
            watch_files: false,
        })
        .map_err(|error| self.kernel_failure(&error))?;

        kernel.set_wall_clock(EPOCH);
        self.kernel = Some(kernel);
        Ok(())
    }

    pub(super) fn kill(&mut self) {
        if let Some(kernel) = self.kernel.take() {
            self.next_file = kernel.files.next_id();
        }
    }

    pub(super) fn files(&mut self) -> Option<&mut OpenFileTable> {
        self.kernel.as_mut().map(|kernel| &mut kernel.files)
    }

    pub(super) fn kernel_failure(&self, error: &KernelError) -> ServerError {
        ServerError::new(format!("the process of {} {error}", self.own.name))
    }

    pub(super) fn log(&mut self, raw: &str) {
        // The value of a misspelled setting may be a password.
        if let Some(line) = raw.strip_prefix(REFUSED_LINE) {
            let words = if line.starts_with("sentinel ") { 2 } else { 1 };
            let name: Vec<&str> = line.split([' ', '\'']).take(words).collect();
            self.refused_setting = Some(name.join(" "));
            return;
        }

        let text = LogLine::parse(raw).text.trim();
        if text.is_empty() {
            return;
        }
        self.last_line = truncate(text, MAX_QUOTED_CHARACTERS).to_string();

        // The warnings about the machine, such as its memory settings, begin with this word.
        let is_about_machine = text.to_ascii_lowercase().starts_with("warning");
        if raw.contains(" # ") && !is_about_machine {
            self.last_warning = Some(self.last_line.clone());
        }
    }

    /// Keeps the warnings so far from becoming the evidence of a later failure.
    pub(super) fn forget_warning(&mut self) {
        self.last_warning = None;
    }

    /// Quotes its last warning, as a sentence.
    pub(super) fn quote_warning(&self) -> Option<String> {
        let warning = self.last_warning.as_ref()?;
        Some(format!("Its log says \"{warning}\"."))
    }

    /// Says why it has ended.
    pub(super) fn explain_exit(&self) -> Halt {
        let name = &self.own.name;
        let last_line = &self.last_line;
        match &self.refused_setting {
            Some(setting) => {
                Halt::Refused(format!("{name} exits at `{setting}` with \"{last_line}\"."))
            }
            None => {
                let reason = self.last_warning.as_ref().unwrap_or(last_line);
                Halt::Exited(format!("{name} exits with \"{reason}\"."))
            }
        }
    }
}
