//! The stand-in for a program's machine on platforms without virtual time.

use std::path::{Path, PathBuf};

use rebound_engine::Time;
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::scenario::programs::ProgramExecution;

use super::{ProgramCommand, ProgramError, ProgramMachineOptions, ProgramOutput, ProgramSocket};

/// A machine that cannot be started on this platform.
pub enum ProgramMachine {}

macro_rules! unreachable_methods {
    ($($name:ident($($parameter:ty),*) -> $result:ty;)*) => {
        $(pub fn $name(&self, $(_: $parameter),*) -> $result { match *self {} })*
    };
}

impl ProgramMachine {
    pub fn start(_: &ProgramCommand, _: ProgramMachineOptions) -> Result<Self, ProgramError> {
        let reason = crate::unsupported_platform();
        Err(ProgramError::new(format!(
            "{reason}, or run it in real time with `rebound serve`"
        )))
    }

    unreachable_methods! {
        next_turn() -> Time;
        run(Time) -> Result<Vec<ProgramOutput>, ProgramError>;
        system_calls() -> u64;
        initial_options(ProgramSocket) -> Vec<ProgramOutput>;
        end_input(ProgramSocket) -> ();
        limit_send_buffer(ProgramSocket) -> ();
        acknowledge(ProgramSocket, usize) -> ();
        awaits_acknowledgement(ProgramSocket) -> bool;
        resets_on_close(ProgramSocket) -> bool;
        listens_on(u16) -> bool;
        is_backlog_full(u16) -> bool;
        accept(u16, std::net::Ipv4Addr) -> Option<ProgramSocket>;
        complete_connect(ProgramSocket) -> ();
        fail_connect(ProgramSocket, ConnectFailure) -> ();
        receive(ProgramSocket, &[u8]) -> ();
        close(ProgramSocket, CloseReason) -> ();
        answer_dns(ProgramSocket, &[u8]) -> ();
        terminate() -> ();
        read_file(&str) -> std::io::Result<Vec<u8>>;
        last_message() -> Option<String>;
        first_test_failure() -> Option<String>;
        summarize() -> ProgramExecution;
        report_written_files() -> ();
        export_files(&Path) -> Vec<(PathBuf, std::io::Error)>;
        unsupported_calls() -> Vec<String>;
        approximations() -> Vec<String>;
        exposes_rdrand() -> bool;
    }
}
