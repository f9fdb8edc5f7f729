//! Conversion of panics into errors, so that a bug gives one message instead of a backtrace.

use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};

use rebound_sim::real::ServerError;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use crate::error::Error;
pub use crate::error::Panic;

thread_local! {
    /// The message and source location of this thread's latest panic.
    static LAST: RefCell<Option<String>> = const { RefCell::new(None) };
}

impl Panic {
    fn from_payload(payload: &(dyn Any + Send)) -> Panic {
        let recorded = LAST.with_borrow_mut(Option::take);
        let recorded = recorded.or_else(|| payload.downcast_ref().map(ServerError::to_string));
        Panic {
            message: recorded.unwrap_or_else(|| payload_message(payload).to_owned()),
        }
    }
}

/// Installs a process-wide panic hook that records each panic's source location. Panics are printed
/// only if `also_print` is set.
pub fn install_hook(also_print: bool) {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        LAST.with_borrow_mut(|last| *last = Some(with_place(panic)));
        if also_print {
            usual(panic);
        }
    }));
}

fn with_place(panic: &PanicHookInfo<'_>) -> String {
    let message = payload_message(panic.payload());
    match panic.location() {
        Some(at) => format!("{message} ({}:{})", at.file(), at.line()),
        None => message.to_owned(),
    }
}

fn payload_message(payload: &(dyn Any + Send)) -> &str {
    let text = payload.downcast_ref::<&str>().copied();
    text.or(payload.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
}

/// Runs `work` and catches its panic.
///
/// # Errors
/// If `work` panics.
pub fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    // Unwind safety holds because callers drop whatever a panic leaves half-done.
    catch_unwind(AssertUnwindSafe(work)).map_err(|payload| Panic::from_payload(&*payload))
}

/// Executes `run`, naming its scenario, behaviour and seed in any error.
///
/// # Errors
/// If the model panics, or a real server cannot continue.
pub fn catch_run_panic<T>(
    plan: &Plan,
    version: &Behaviour,
    seed: u64,
    run: impl FnOnce() -> T,
) -> Result<T, Error> {
    let what = || {
        format!(
            "while running seed {seed} of {} under {}",
            plan.path, version.name
        )
    };
    catch_with_context(what, run).map_err(|error| name_run(plan, seed, error))
}

/// Adds the scenario and the seed to the error of a real process.
pub(crate) fn name_run(plan: &Plan, seed: u64, error: Error) -> Error {
    if let Error::Process(why) = &error {
        return Error::Process(format!("{}, seed {seed}: {why}", plan.name));
    }
    error
}

/// Runs `seed` without a trace. `runner` was built from `plan` and `version`.
///
/// # Errors
/// As [`catch_run_panic`].
pub fn try_run(
    plan: &Plan,
    version: &Behaviour,
    runner: &mut ScenarioRunner,
    seed: u64,
) -> Result<RunReport, Error> {
    catch_run_panic(plan, version, seed, || runner.try_run(seed, &mut NoTrace))?
        .map_err(|error| name_run(plan, seed, error.into()))
}

/// Runs `work`. If it panics, `what` supplies the context for the message.
///
/// # Errors
/// [`Error::Process`] if a real server cannot continue, and [`Error::Panicked`] for a panic.
pub fn catch_with_context<T>(
    what: impl FnOnce() -> String,
    work: impl FnOnce() -> T,
) -> Result<T, Error> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|payload| {
        match payload.downcast_ref::<ServerError>() {
            Some(error) => error.clone().into(),
            None => Error::Panicked {
                what: what(),
                panic: Panic::from_payload(&*payload),
            },
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_one_message_with_the_seed() {
        install_hook(false);
        let text = r#"{"name": "w", "nodes": [{"name": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "w.json").expect("a scenario");
        let fine = catch_run_panic(&plan, plan.version, 1, || 5);
        assert_eq!(fine.expect("no panic"), 5);
        let failure = catch_run_panic(&plan, plan.version, 17, || {
            assert_eq!(1, 2, "the ledger does not add up");
        })
        .expect_err("a panic");
        let message = failure.to_string();
        let start = "internal error while running seed 17 of w.json under 9.2.2: ";
        assert!(message.starts_with(start), "{message}");
        for part in [
            "the ledger does not add up",
            "panics.rs:",
            "please report it",
        ] {
            assert!(message.contains(part), "{message}");
        }
        assert!(!message.contains("backtrace"), "{message}");
    }
}
