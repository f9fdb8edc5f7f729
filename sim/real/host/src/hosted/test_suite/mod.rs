//! Runs a test suite on a build, and records what its servers do in each test.
//!
//! Tests assert on the servers' statistics, so Rebound only listens and sends no query of its own.

mod boundaries;
mod connection;
mod progress;
mod summary;
mod traffic;

use std::net::Ipv4Addr;

use rebound_engine::{Duration, Time};
use rebound_kernel::traced::{ServerSubstitute, TracedOutput};
use rebound_sim::real::ServerError;
use rebound_sim::real::test_suite::{SuiteRecording, SuiteRun};

use self::boundaries::TestBoundaries;
use self::traffic::SuiteTraffic;
use super::launch::binary::VerifiedServerBinary;
use crate::programs::{ProgramCommand, ProgramError, ProgramMachine, ProgramMachineOptions};

/// The virtual time after which a suite counts as hung.
const TIME_LIMIT: Duration = Duration::secs(2 * 3_600);

fn start(binary: &VerifiedServerBinary, run: SuiteRun<'_>) -> Result<ProgramMachine, ProgramError> {
    let command =
        ProgramCommand::resolve(run.command.iter().map(Into::into).collect(), Vec::new())?;
    let mut options = ProgramMachineOptions::new(run.seed, Ipv4Addr::new(10, 0, 0, 1));
    options.is_self_contained = true;
    // A reply that depends on the clock must differ between seeds.
    options.wall_clock += Duration::micros(run.seed % 1_000 * 1_234_567);
    let breakpoints = binary.watched_lines.iter().flat_map(|lines| {
        lines
            .changed_breakpoints
            .iter()
            .map(|index| i64::from(lines.offsets[*index]) + lines.event_loop_offset)
    });
    let substitute = ServerSubstitute {
        program: binary.program.clone(),
        wrapped_server: binary
            .program
            .canonicalize()
            .is_ok_and(|path| path != binary.executable)
            .then(|| binary.executable.clone()),
        salt: run.salt,
        breakpoints: breakpoints.collect(),
    };
    ProgramMachine::start_with(&command, options, Some(substitute))
}

/// Runs a suite until it exits, reaches the time limit or has finished `run.last_test`.
pub(super) fn record(
    binary: &VerifiedServerBinary,
    run: SuiteRun<'_>,
) -> Result<SuiteRecording, ServerError> {
    let mut machine = start(binary, run)
        .map_err(|error| ServerError::new(format!("the suite {} {error}", run.command[0])))?;
    let table = binary.commands()?;
    let mut traffic = SuiteTraffic::new(&table, binary.watched_lines.as_deref());
    let mut tests = TestBoundaries::default();

    let failure = 'suite: loop {
        let now = machine.next_turn();
        if now > Time::ZERO + TIME_LIMIT || (run.is_cancelled)() {
            break Some(format!("had not ended after {TIME_LIMIT} of virtual time"));
        }
        let outputs = match machine.run_alone() {
            Ok(outputs) => outputs,
            Err(error) => break Some(error.to_string()),
        };

        for output in outputs {
            // The substitute is the build under test, which runs in place of the suite's servers.
            if let TracedOutput::Substitute(process, event) = output {
                traffic.on_event(now, process, event, &mut tests);
            } else if let TracedOutput::Process(process, change) = output {
                traffic.on_change(process, &change, &mut tests);
            } else if let TracedOutput::Line { bytes, .. } = output {
                tests.on_line(&String::from_utf8_lossy(&bytes));
                // A breakpoint fires once, and the next test may reach the same lines.
                machine.restore_breakpoints();
                if run.last_test.is_some_and(|name| tests.has_just_ended(name)) {
                    break 'suite None;
                }
            } else if let TracedOutput::Exited(status) = output {
                if status == 0 {
                    break 'suite None;
                }
                let message = machine.first_test_failure().or(machine.last_message());
                let message = message.as_deref().unwrap_or("it printed nothing");
                break 'suite Some(format!("failed: {message}"));
            }
        }
    };

    Ok(SuiteRecording {
        tests: tests.finish(),
        servers: traffic.server_count(),
        failure,
    })
}
