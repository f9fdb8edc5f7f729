//! The error for a program that fails its control run.

use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{ReportView, print_multiline};
use rebound_cli::render::text::{exchange, executions, programs};
use rebound_real_jobs::program_test::{FailedControl, TestError, TestOptions};
use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::escape;

/// Prints what a failed control run shows, and returns the failure with its remedy.
pub(super) fn advise(error: TestError, options: &TestOptions) -> Failure {
    let message = error.to_string();
    match error {
        TestError::Job(error) => error.into(),
        TestError::NoCalls(_) | TestError::FixedAddress(_) => Failure::usage(message),
        TestError::Overloaded { .. } => Failure::new(Exit::Inconclusive, message),
        TestError::Control(failed) => explain(*failed, message, options),
    }
}

fn explain(failed: FailedControl, message: String, options: &TestOptions) -> Failure {
    let name = escape(&failed.name);
    let finding = failed.finding;
    let mut program = [failed.program];

    // A failed handshake or login is the cause, so it moves from the warnings to the message.
    let is_unsimulated = finding.check == CheckId::NotSimulated;
    let mut obstacle = None;
    if !is_unsimulated && let Some(execution) = program[0].executions.first() {
        let used = &execution.dependencies;
        obstacle = used.tls_obstacle.clone().or(used.login_obstacle.clone());
    }
    if let Some(obstacle) = &obstacle {
        program[0].warnings.remove(obstacle);
    }

    let endings = program[0].executions.iter().flat_map(|execution| {
        [
            executions::output_tail(&name, execution, false),
            executions::failed_children(&name, execution, false),
        ]
    });
    for text in endings
        .map(|ending| ending.text(ReportView::SUMMARY))
        .chain(programs::warnings(&program))
        .filter(|text| !text.is_empty())
    {
        print_multiline(text.trim());
    }

    let instructions = options.deployment.mode().instructions();
    let is_idle = finding.cause == Cause::NoCommands.name();
    if let Some(obstacle) = obstacle {
        let message =
            format!("{name} cannot be tested: in its control run without faults, {obstacle}.");
        if is_idle {
            Failure::new(Exit::NothingRan, message)
        } else {
            Failure::usage(message)
        }
    } else if is_idle {
        Failure::new(
            Exit::NothingRan,
            format!(
                "{name} sent no request in its control run without faults. {instructions} A web \
                 server needs a load driver in the same command: see \"Test a web server\" in \
                 docs/programs.md."
            ),
        )
    } else if is_unsimulated {
        Failure::new(Exit::Inconclusive, message)
    } else if let Some(remedy) = failed.remedy {
        Failure::usage(format!("{message} {remedy}"))
    } else if failed.exchange.is_none() && programs::warnings(&program).is_empty() {
        // A dial or a lookup outside the scenario gives a warning, so it has not tried to connect.
        Failure::usage(message)
    } else {
        if let Some(exchange) = &failed.exchange {
            print_multiline(
                exchange::quotation(exchange)
                    .text(ReportView::SUMMARY)
                    .trim_end(),
            );
        }

        let mut sentences = vec![message];
        if !failed.has_found_servers {
            sentences.push(instructions.to_owned());
        }
        if failed.was_stopped {
            let duration = options.deployment.duration;
            sentences.push(format!(
                "If it needs more than {duration}, raise --duration."
            ));
        }
        Failure::usage(sentences.join(" "))
    }
}
