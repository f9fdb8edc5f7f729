//! Exit codes, and the errors that map to them.

use std::process::ExitCode;

use rebound_batch::Error;
use rebound_batch::files::FileError;
use rebound_batch::panics::Panic;
use rebound_batch::verify::mismatch;
use rebound_sim::results::{Cause, Causes, CheckId, RunReport, Verdict};

/// The exit codes. They are part of the interface: scripts and CI rely on them.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Nothing was found, or the command has nothing to find.
    Clean,
    /// A run was flagged, or an expectation failed.
    Flagged,
    /// Bad usage, bad input, or an output that cannot be written.
    Usage,
    /// A budget ran out, or the sweep was stopped, before the answer was known.
    Inconclusive,
    /// There was nothing to run, or a client did nothing that could be judged.
    NothingRan,
    /// The same run gave two different results. On the model, this is a bug in Rebound.
    Nondeterminism,
    /// A regression seed has the expected result, but a different trace hash.
    Drifted,
    /// Rebound panicked.
    Internal,
    /// The command of `test --transparent` failed with this code, and asked for no failover.
    Program(u8),
}

impl Exit {
    /// Returns the code of a single run.
    pub fn of_run(report: &RunReport) -> Exit {
        idle_programs(&report.causes).map_or(report.verdict.into(), |_| Exit::NothingRan)
    }

    /// Maps the code for `git bisect run`: 0 is good, 1 is bad, and 125 skips the commit.
    pub fn for_git_bisect(self) -> ExitCode {
        const SKIP: u8 = 125;
        match self {
            Exit::Clean | Exit::Flagged => self.into(),
            Exit::Program(_) => Exit::Flagged.into(),
            Exit::Usage
            | Exit::Inconclusive
            | Exit::NothingRan
            | Exit::Nondeterminism
            | Exit::Drifted
            | Exit::Internal => SKIP.into(),
        }
    }
}

/// Returns the count of the client programs without a command, unless a program's failure may be the
/// reason.
pub fn idle_programs<T>(causes: &Causes<T>) -> Option<&T> {
    if causes.contains_key(CheckId::ProgramFailed.name()) {
        return None;
    }
    causes
        .get(CheckId::NotJudged.name())?
        .get(Cause::NoCommands.name())
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(match exit {
            Exit::Clean => 0,
            Exit::Flagged => 1,
            Exit::Usage => 2,
            Exit::Inconclusive => 3,
            Exit::NothingRan => 4,
            Exit::Nondeterminism => 5,
            Exit::Drifted => 6,
            Exit::Internal => 70,
            Exit::Program(code) => code,
        })
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Exit {
        match verdict {
            Verdict::Clean => Exit::Clean,
            Verdict::Flagged => Exit::Flagged,
            Verdict::Inconclusive => Exit::Inconclusive,
        }
    }
}

/// An error that ends the program.
#[derive(Debug)]
pub struct Failure {
    pub exit: Exit,
    /// The message, without the program's name.
    pub message: String,
    /// True if a reader has refused the contents of an input file.
    pub is_of_input: bool,
}

impl Failure {
    /// Creates a failure that ends the program with `exit`.
    pub fn new(exit: Exit, message: impl ToString) -> Failure {
        Failure {
            exit,
            message: message.to_string(),
            is_of_input: false,
        }
    }

    /// Creates a failure for bad usage or input.
    pub fn usage(message: impl ToString) -> Failure {
        Failure::new(Exit::Usage, message)
    }

    /// Creates a failure for an input file whose contents are refused.
    pub fn of_input(message: impl ToString) -> Failure {
        Failure {
            is_of_input: true,
            ..Failure::usage(message)
        }
    }
}

/// Checks that two runs of `seed` gave the same report.
pub fn check_identical(seed: u64, first: &RunReport, second: &RunReport) -> Result<(), Failure> {
    if first == second {
        return Ok(());
    }
    let message = mismatch(seed, &first.trace_hash, &second.trace_hash);
    Err(Failure::new(Exit::Nondeterminism, message))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let exit = match &error {
            Error::Scenario(_) => return Failure::of_input(error),
            Error::File(error) => return error.clone().into(),
            Error::Input(_) | Error::Process(_) | Error::Machine(_) | Error::Resume(_) => {
                Exit::Usage
            }
            Error::Nondeterminism(_) => Exit::Nondeterminism,
            Error::Panicked { .. } => Exit::Internal,
            Error::Stopped => Exit::Inconclusive,
        };
        Failure::new(exit, error)
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Failure {
        match error {
            FileError::Read(_) => Failure::of_input(error),
            FileError::Write(_) => Failure::usage(error),
        }
    }
}

impl From<Panic> for Failure {
    fn from(panic: Panic) -> Failure {
        Error::from(panic).into()
    }
}
