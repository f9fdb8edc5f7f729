//! Breadth-first search over all interleavings.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use memory_stats::memory_stats;
use rebound_pool::panics::catch_panic;
use rebound_pool::{Error, ProgressListener};
use rebound_sim::results::{CheckId, RunCoverage};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, RuleUse};
use stateright::{Checker, Model};

use crate::bounds::{ExplorationBounds, RequestedSearchBounds};
use crate::model::ScenarioStateSpace;
use crate::report::{
    CheckVerdict, Counterexample, EarlyStopDetails, ExploreReport, ExploreStopReason,
};
use crate::scenario::UntimedScenario;
use crate::timed_run::confirm;
use crate::violations::CHECKS;

/// The options of [`explore`] and [`browse`].
pub struct ExploreOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The requested bounds.
    pub asked: RequestedSearchBounds,
    /// Restricts the search to one check.
    pub check: Option<CheckId>,
    /// The number of states at which the search stops.
    pub most_states: u64,
    /// The resident memory of the process, in bytes, at which the search stops.
    pub most_bytes: u64,
}

impl ExploreOptions {
    /// The checks that the model checker supports.
    pub const SUPPORTED_CHECKS: &[CheckId] = &CHECKS;

    fn untimed_scenario(&self, bounds: ExplorationBounds) -> Result<UntimedScenario, Error> {
        UntimedScenario::new(&self.plan, self.version, bounds).map_err(Error::Input)
    }
}

/// The progress of [`explore`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ExploreProgress {
    /// The bounds being explored.
    pub bounds: ExplorationBounds,
    /// The number of distinct states so far.
    pub states: u64,
    /// The current depth, in steps.
    pub depth: u64,
}

/// The interval between progress reports.
const TICK: Duration = Duration::from_millis(50);

/// Explores a scenario. The result does not depend on the machine unless the observer or the memory
/// limit ends the search.
///
/// # Errors
/// If the scenario cannot be explored, or the model panics.
pub fn explore(
    options: &ExploreOptions,
    observer: &mut dyn ProgressListener<ExploreProgress>,
) -> Result<ExploreReport, Error> {
    // This supplies the checks, which do not depend on the bounds.
    let first = options.untimed_scenario(ExplorationBounds::default())?;
    let mut wanted: Vec<CheckId> = first.enabled_checks().collect();
    if let Some(check) = options.check {
        if !wanted.contains(&check) {
            return Err(Error::Input(not_explored(check, &wanted)));
        }
        wanted = vec![check];
    }

    // Each round has larger bounds, and looks only for the checks that no round has broken yet.
    let mut found = BTreeMap::new();
    let mut last = None;
    let mut sizes = BTreeMap::new();
    for bounds in options.asked.bounds_in_order() {
        // A round that cannot finish would only cost time, because its result is discarded.
        if estimate_states(&sizes, bounds) > Some(options.most_states.saturating_mul(2)) {
            break;
        }

        let scenario = match options.untimed_scenario(bounds) {
            // These bounds are too large, so the previous result stands.
            Err(_) if last.is_some() => break,
            scenario => scenario?,
        };

        let open: Vec<CheckId> = (wanted.iter().copied())
            .filter(|check| !found.contains_key(check))
            .collect();
        if open.is_empty() {
            break;
        }

        let searched = search(options, scenario, &open, observer)?;
        let complete = searched.complete;
        // A complete search of smaller bounds says more than a partial search of larger ones.
        if !complete && last.is_some() {
            break;
        }
        for verdict in &searched.checks {
            if let Some(counterexample) = &verdict.broken {
                found.insert(verdict.check, counterexample.clone());
            }
        }
        sizes.insert((bounds.clients, bounds.commands), searched.states);
        last = Some(searched);
        if !complete {
            break;
        }
    }

    let last = last.ok_or(Error::Stopped)?;
    let verdict_of = |check: CheckId| CheckVerdict {
        check,
        broken: found.remove(&check),
    };
    Ok(ExploreReport {
        checks: wanted.into_iter().map(verdict_of).collect(),
        ..last
    })
}

/// Assumes that a further client multiplies the states as the previous one did. `sizes` has those of
/// earlier rounds, by their clients and commands.
fn estimate_states(sizes: &BTreeMap<(u8, u8), u64>, bounds: ExplorationBounds) -> Option<u64> {
    let with_fewer = |clients| sizes.get(&(bounds.clients.checked_sub(clients)?, bounds.commands));
    let previous = *with_fewer(1)?;
    previous
        .saturating_mul(previous)
        .checked_div(*with_fewer(2)?)
}

fn not_explored(check: CheckId, known: &[CheckId]) -> String {
    let known: Vec<&str> = known.iter().map(|check| check.name()).collect();
    format!(
        "model checking does not support {}: expected {}",
        check.name(),
        known.join(", ")
    )
}

/// Serves `stateright`'s interactive state browser on `port` of localhost, until the program ends.
/// Calls `ready` first.
///
/// # Errors
/// If the scenario cannot be explored, the port is not free, or `ready` fails.
pub fn browse<E: From<Error>>(
    options: &ExploreOptions,
    port: u16,
    ready: impl FnOnce() -> Result<(), E>,
) -> Result<Infallible, E> {
    let scenario = options.untimed_scenario(options.asked.bounds_in_order()[0])?;
    let checks: Vec<CheckId> = scenario.enabled_checks().collect();
    let here = (Ipv4Addr::LOCALHOST, port);
    let taken = |error| Error::Input(format!("port {port} cannot be opened: {error}"));
    drop(TcpListener::bind(here).map_err(taken)?);
    ready()?;
    let all = ScenarioStateSpace::new(scenario, &checks, &Arc::default(), u64::MAX);
    let _ = all.checker().serve(here);
    Err(Error::Stopped.into())
}

/// Searches all interleavings within one set of bounds.
fn search(
    options: &ExploreOptions,
    scenario: UntimedScenario,
    checks: &[CheckId],
    observer: &mut dyn ProgressListener<ExploreProgress>,
) -> Result<ExploreReport, Error> {
    let bounds = scenario.bounds;
    let halt = Arc::new(AtomicBool::new(false));
    let exploration = ScenarioStateSpace::new(scenario, checks, &halt, options.most_states);

    // With one thread the search is deterministic, and its first counterexample is a shortest one.
    let mut checker = exploration.checker().spawn_bfs();
    let handles = checker.handles();

    // The search runs on its own thread. This one reports progress and enforces the other limits.
    let mut limit = ExploreStopReason::States;
    while handles.iter().any(|handle| !handle.is_finished()) {
        let progress = ExploreProgress {
            bounds,
            states: checker.unique_state_count() as u64,
            depth: checker.max_depth() as u64,
        };
        let bytes = memory_stats().map_or(0, |memory| memory.physical_mem as u64);
        let reached = if observer.progress(&progress).is_break() {
            Some(ExploreStopReason::Interrupt)
        } else {
            (bytes > options.most_bytes).then_some(ExploreStopReason::Memory)
        };
        // Only the first limit that halts the search is reported.
        if let Some(reached) = reached
            && !halt.swap(true, Ordering::Relaxed)
        {
            limit = reached;
        }
        std::thread::sleep(TICK);
    }
    catch_panic(|| {
        for handle in handles {
            handle
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    })?;

    // Reading a discovery replays its path through the model, so no limit may be left in force.
    let halted = halt.swap(false, Ordering::Relaxed);
    let model = checker.model();
    let mut stopped = halted.then(|| EarlyStopDetails::new(limit, &model.widths()));
    model.lift_limit();

    let discoveries = checker.discoveries();
    let mut verdicts = Vec::new();
    for &check in checks {
        let broken = discoveries.get(check.name()).map(|path| {
            let path = model.path(&path.clone().into_actions());
            Counterexample {
                bounds,
                steps: model.scenario.describe_steps(&path),
                run: confirm(&model.scenario, &path, check),
            }
        });
        verdicts.push(CheckVerdict { check, broken });
    }

    // A search that has broken every check had nothing left to find.
    if verdicts.iter().all(|verdict| verdict.broken.is_some()) {
        stopped = None;
    }
    let untested = describe_untested_rule(options, &model.scratch().rule_uses);
    Ok(ExploreReport {
        schema: ExploreReport::SCHEMA.to_owned(),
        scenario: options.plan.name.clone(),
        former_defaults: options.plan.former_defaults(&[options.version]),
        version: options.version.name.to_owned(),
        bounds,
        states: checker.unique_state_count() as u64,
        depth: checker.max_depth() as u64,
        complete: stopped.is_none(),
        stopped,
        untested_rule: untested.is_some(),
        untested,
        checks: verdicts,
        left_out: model.scenario.left_out(),
    })
}

/// Names the parts of the stated rule that are not among its `uses`, if there are any.
fn describe_untested_rule(options: &ExploreOptions, uses: &[RuleUse]) -> Option<String> {
    let lines = options.plan.rule_lines.iter().map(|line| {
        let own = uses.iter().filter(|used| line.cases.contains(&used.case));
        let past_limit = own.clone().filter(|used| used.has_hold_ended);
        let counts = [own.count() as u64, past_limit.count() as u64];
        options
            .plan
            .rule_line_coverage(line, options.version, counts)
    });
    let coverage = RunCoverage {
        rule: lines.collect(),
        ..RunCoverage::default()
    };
    coverage.describe_untested_rule()
}
