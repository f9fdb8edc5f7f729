//! Searches every order, the nearest first.

use std::convert::Infallible;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use memory_stats::memory_stats;
use rebound_batch::guard::guard;
use rebound_batch::verify::Case;
use rebound_batch::{Error, Observer, ShrinkOptions, shrink};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::valkey::Behaviour;
use serde_json::Value;
use stateright::{Checker, Model};

use crate::bounds::{Asked, Bounds};
use crate::model::Exploration;
use crate::report::{Counterexample, ExploreReport, Explored, Limit, Stopped};
use crate::setting::Setting;
use crate::step::Step;
use crate::timed::confirmed;

/// What to explore.
pub struct ExploreOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub behaviour: &'static Behaviour,
    /// How much may happen.
    pub asked: Asked,
    /// Only this check.
    pub check: Option<CheckId>,
    /// States at most.
    pub most_states: u64,
    /// The resident memory of the process, in bytes, at which the search stops.
    pub most_bytes: u64,
    /// Threads, for what follows a search.
    pub threads: usize,
}

/// How far a search is.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ExploreProgress {
    /// How much may happen.
    pub bounds: Bounds,
    /// States so far.
    pub states: u64,
    /// Steps that it took to reach the last.
    pub depth: u64,
}

/// How often the observer is asked.
const TICK: Duration = Duration::from_millis(50);

/// One search.
struct Searched {
    bounds: Bounds,
    states: u64,
    depth: u64,
    stopped: Option<Stopped>,
    broken: Vec<(CheckId, Counterexample)>,
}

/// Explores a scenario. The result does not depend on the machine unless the observer or the
/// limit of memory ends the search.
///
/// # Errors
/// If the scenario cannot be explored, or the model panics.
pub fn explore(
    options: &ExploreOptions,
    observer: &mut dyn Observer<ExploreProgress>,
) -> Result<ExploreReport, Error> {
    let first = Setting::new(&options.plan, options.behaviour, Bounds::NOTHING);
    let first = first.map_err(Error::Input)?;
    let mut wanted: Vec<CheckId> = first.checks().collect();
    if let Some(check) = options.check {
        if !wanted.contains(&check) {
            return Err(Error::Input(not_explored(check, &wanted)));
        }
        wanted = vec![check];
    }
    let mut found: Vec<(CheckId, Counterexample)> = Vec::new();
    let mut last = None;
    for bounds in options.asked.rungs() {
        let setting = match Setting::new(&options.plan, options.behaviour, bounds) {
            // The whole before stands.
            Err(_) if last.is_some() => break,
            setting => setting.map_err(Error::Input)?,
        };
        let open: Vec<CheckId> = (wanted.iter().copied())
            .filter(|check| found.iter().all(|(other, _)| other != check))
            .collect();
        if open.is_empty() {
            break;
        }
        let searched = search(options, setting, &open, observer)?;
        let complete = searched.stopped.is_none();
        // A smaller whole says more than a part of something larger.
        if !complete && last.is_some() {
            break;
        }
        found.extend(searched.broken.iter().cloned());
        last = Some(searched);
        if !complete {
            break;
        }
    }
    let last = last.ok_or(Error::Stopped)?;
    let of = |check: CheckId| Explored {
        check,
        broken: found
            .iter()
            .find(|(other, _)| *other == check)
            .map(|(_, order)| order.clone()),
    };
    Ok(ExploreReport {
        schema: ExploreReport::SCHEMA.to_owned(),
        scenario: options.plan.name.clone(),
        behaviour: options.behaviour.name.to_owned(),
        bounds: last.bounds,
        states: last.states,
        depth: last.depth,
        complete: last.stopped.is_none(),
        stopped: last.stopped,
        checks: wanted.into_iter().map(of).collect(),
        left_out: first.left_out(),
    })
}

fn not_explored(check: CheckId, known: &[CheckId]) -> String {
    let known: Vec<&str> = known.iter().map(|check| check.name()).collect();
    format!(
        "model checking does not support {}: expected {}",
        check.name(),
        known.join(", ")
    )
}

/// Opens a page on this machine, at this port, on which to go from state to state; it stays until the
/// program is ended.
///
/// `ready` is called before that.
///
/// # Errors
/// If the scenario cannot be explored, the port is not free, or `ready` fails.
pub fn browse<E: From<Error>>(
    options: &ExploreOptions,
    port: u16,
    ready: impl FnOnce() -> Result<(), E>,
) -> Result<Infallible, E> {
    let bounds = options.asked.rungs()[0];
    let setting = Setting::new(&options.plan, options.behaviour, bounds).map_err(Error::Input)?;
    let checks: Vec<CheckId> = setting.checks().collect();
    let here = (Ipv4Addr::LOCALHOST, port);
    let taken = |error| Error::Input(format!("port {port} cannot be opened: {error}"));
    drop(TcpListener::bind(here).map_err(taken)?);
    ready()?;
    let all = Exploration::new(setting, &checks, (&Arc::default(), u64::MAX));
    let _ = all.checker().serve(here);
    Err(Error::Stopped.into())
}

/// Searches all orders of a setting.
fn search(
    options: &ExploreOptions,
    setting: Setting,
    checks: &[CheckId],
    observer: &mut dyn Observer<ExploreProgress>,
) -> Result<Searched, Error> {
    let bounds = setting.bounds;
    let halt = Arc::new(AtomicBool::new(false));
    let exploration = Exploration::new(setting, checks, (&halt, options.most_states));
    // One thread: then the search is the same every time, and what it finds first the nearest.
    let mut checker = exploration.checker().spawn_bfs();
    let handles = checker.handles();
    let mut limit = Limit::States;
    while handles.iter().any(|handle| !handle.is_finished()) {
        let progress = ExploreProgress {
            bounds,
            states: checker.unique_state_count() as u64,
            depth: checker.max_depth() as u64,
        };
        let bytes = memory_stats().map_or(0, |memory| memory.physical_mem as u64);
        let reached = match observer.progress(&progress) {
            ControlFlow::Break(()) => Some(Limit::Interrupt),
            ControlFlow::Continue(()) => (bytes > options.most_bytes).then_some(Limit::Memory),
        };
        if let Some(reached) = reached
            && !halt.swap(true, Ordering::Relaxed)
        {
            limit = reached;
        }
        std::thread::sleep(TICK);
    }
    guard(|| {
        for handle in handles {
            handle
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    })?;
    let halted = halt.swap(false, Ordering::Relaxed);
    let model = checker.model();
    let stopped = halted.then(|| Stopped::new(limit, &model.widths()));
    model.go_on();
    let discoveries = checker.discoveries();
    let mut broken = Vec::new();
    for check in checks {
        if let Some(path) = discoveries.get(check.name()) {
            let steps = path.clone().into_actions();
            let order = counterexample(options, model, (bounds, &steps), *check)?;
            broken.push((*check, order));
        }
    }
    let all_found = broken.len() == checks.len();
    Ok(Searched {
        bounds,
        states: checker.unique_state_count() as u64,
        depth: checker.max_depth() as u64,
        stopped: stopped.filter(|_| !all_found),
        broken,
    })
}

fn counterexample(
    options: &ExploreOptions,
    model: &Exploration,
    (bounds, steps): (Bounds, &[Step]),
    check: CheckId,
) -> Result<Counterexample, Error> {
    let run = match confirmed(model, steps, check) {
        Some(scenario) => Some(smallest(scenario, check, options.threads)?),
        None => None,
    };
    Ok(Counterexample {
        bounds,
        steps: model.in_words(steps),
        run,
    })
}

/// The smallest run that shows what one of an order does.
fn smallest(scenario: Value, check: CheckId, threads: usize) -> Result<Value, Error> {
    let plan = parse(&scenario.to_string(), "explored.json")?;
    let case = Case {
        behaviour: plan.behaviour,
        plan: Arc::new(plan),
        seed: 1,
        schedule: None,
    };
    let options = ShrinkOptions {
        case,
        check: Some(check),
        threads,
        max_time: None,
    };
    Ok(shrink(&options, &mut ())?.shrunk)
}
