//! Finds the timeline steps that a finding depends on, by repeating the run without them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::results::{Finding, FindingIdentity, Recurrence, RunReport};
use rebound_sim::scenario::{Action, ActionTarget, Plan, StepTiming};
use rebound_sim::trace::{NoTrace, Record, Sink};
use rebound_trial::paired::evidence_gaps;

use super::report::{NecessaryStep, RequiredSteps};
use crate::counterfactual::{Counterfactual, RerunFate};
use crate::error::Error;
use crate::pool::{Pool, ResultOrder};
use crate::run_spec::RunSpec;

/// The number of causes whose steps are sought, the most harmful first.
const CAUSES: usize = 2;

/// The work of all further runs together, on the model and on real servers. Each takes about two
/// seconds.
const EVENT_BUDGETS: [u64; 2] = [4_000_000, 40_000];

/// The start of real servers adds as much work as this many events.
const REAL_START_EVENTS: u64 = 1_000;

/// The most further runs, unless more of them fit into [`UNNOTICED_EVENTS`].
const MAX_RERUNS: u64 = 24;

/// The work that takes about a quarter of a second on the model.
const UNNOTICED_EVENTS: u64 = 1_000_000;

/// The search does not begin without runs for this many steps, or for all if there are fewer.
const MIN_RERUNS: usize = 8;

/// The runs of a scenario with subsets of its steps.
struct StepSubsets<'a> {
    case: &'a RunSpec,
    /// The number of runs that the budget allows.
    affordable: u64,
    /// The report of each subset, or `None` if that scenario cannot run.
    reports: BTreeMap<Vec<usize>, Option<RunReport>>,
}

impl StepSubsets<'_> {
    fn all(&self) -> Vec<usize> {
        (0..self.case.plan.timeline.len()).collect()
    }

    fn can_afford(&self, runs: usize) -> bool {
        (self.reports.len() + runs) as u64 <= self.affordable
    }

    fn can_try(&self, steps: &[usize]) -> bool {
        self.reports.contains_key(steps) || self.can_afford(1)
    }

    fn with_only(&self, steps: &[usize]) -> Option<Counterfactual> {
        Counterfactual::without_steps(self.case, &without(&self.all(), steps))
    }

    /// Returns the fate of the finding in the run with only `steps`, or `None` if that cannot run.
    fn fate(
        &mut self,
        finding: &FindingIdentity,
        steps: &[usize],
    ) -> Result<Option<Recurrence>, Error> {
        if !self.reports.contains_key(steps) {
            let report = self.with_only(steps).map(|run| run.run()).transpose()?;
            self.reports.insert(steps.to_vec(), report.flatten());
        }
        let report = self.reports[steps].as_ref();
        Ok(report.map(|report| finding.recurrence_in(report)))
    }

    /// Returns a small set of steps with which the run has the finding's cause, or `None` if the
    /// budget ends first.
    fn sufficient(&mut self, finding: &Finding) -> Result<Option<Vec<usize>>, Error> {
        let node = finding.data.as_ref().and_then(|data| data.node);
        let finding = &FindingIdentity::of_mechanism(finding);

        // Steps go one after another, so that of two which are each enough, one stays. That should
        // be the one in the finding's own shard, and otherwise the earlier one.
        let plan = &self.case.plan;
        let own_shard = node.map(|node| plan.shard_of(node));
        let is_in_own_shard = |index: &usize| {
            let target = plan.timeline[*index].action.target();
            matches!(target, ActionTarget::Node(node) if Some(plan.shard_of(node)) == own_shard)
        };
        let (own, others): (Vec<_>, Vec<_>) =
            self.all().into_iter().rev().partition(is_in_own_shard);

        let order = [others, own].concat();

        // Many steps go in groups, and a group that the finding needs is halved.
        let count = order.len();
        let is_short = count as u64 <= MAX_RERUNS && self.can_afford(2 * count);
        let width = if is_short { 1 } else { count.div_ceil(2) };
        let mut groups: Vec<&[usize]> = order.chunks(width).rev().collect();

        let mut steps = self.all();
        while let Some(group) = groups.pop() {
            let fewer = without(&steps, group);
            if !self.can_try(&fewer) {
                return Ok(None);
            }
            if self.fate(finding, &fewer)? == Some(Recurrence::Same) {
                steps = fewer;
            } else if group.len() > 1 {
                groups.extend(group.chunks(group.len().div_ceil(2)).rev());
            }
        }

        // Two neighbours can be needless together, as when one restarts what the other has stopped.
        let mut index = 0;
        while index + 1 < steps.len() && self.can_afford(1) {
            let fewer = [&steps[..index], &steps[index + 2..]].concat();
            if self.fate(finding, &fewer)? == Some(Recurrence::Same) {
                steps = fewer;
            } else {
                index += 1;
            }
        }
        Ok(Some(steps))
    }

    /// Returns those of `steps` without which the whole scenario lacks the finding's cause.
    fn necessary(
        &mut self,
        finding: &FindingIdentity,
        steps: &[usize],
    ) -> Result<Vec<NecessaryStep>, Error> {
        let mut necessary = Vec::new();
        for &step in steps {
            let others = without(&self.all(), &[step]);
            if self.can_try(&others)
                && self.fate(finding, &others)? == Some(Recurrence::Gone)
                && let Some(run) = self.with_only(&others)
            {
                let command = run.command();
                necessary.push(NecessaryStep { step, command });
            }
        }
        Ok(necessary)
    }
}

fn without(steps: &[usize], removed: &[usize]) -> Vec<usize> {
    let removed: BTreeSet<&usize> = removed.iter().collect();
    let others = steps.iter().copied().filter(|step| !removed.contains(step));
    others.collect()
}

/// The time at which each timeline step first ran, by its index.
#[derive(Debug, Default)]
pub(crate) struct StepTimes(pub BTreeMap<usize, Time>);

impl Sink for StepTimes {
    fn record(&mut self, _: &Record) {}

    fn step(&mut self, at: Time, index: usize) {
        self.0.entry(index).or_insert(at);
    }
}

/// The run without a timeline step, and perhaps without its needless neighbours.
#[derive(Clone)]
pub(crate) struct StepRemoval {
    pub(crate) command: String,
    pub(crate) fate: RerunFate,
}

/// Removes each step from the run that gave `report`. The steps of a long timeline go in groups,
/// which are halved while `finding` needs them. The result omits a step whose removal shows nothing.
///
/// # Errors
/// If Rebound panics.
pub(crate) fn remove_each_step(
    case: &RunSpec,
    report: &RunReport,
    finding: &Finding,
    threads: usize,
) -> Result<BTreeMap<usize, StepRemoval>, Error> {
    let wanted = FindingIdentity::of(finding);
    let gaps = evidence_gaps(report);
    // Each plan is as large as the timeline, so it lives only for its own run.
    let try_without = |group: &[usize]| {
        let Some(run) = Counterfactual::without_steps(case, group) else {
            return Ok::<_, Error>(None);
        };
        let command = run.command();
        let fate = run.fate(&wanted, &gaps)?;
        Ok(fate.map(|fate| StepRemoval { command, fate }))
    };

    let all: Vec<usize> = (0..case.plan.document.timeline.len()).collect();
    let width = all.len().div_ceil(MAX_RERUNS as usize).max(1);
    let mut groups: Vec<&[usize]> = all.chunks(width).collect();
    let mut removals = BTreeMap::new();
    while !groups.is_empty() {
        let results = Pool::new(threads, ResultOrder::OfJobs).map(groups.clone(), try_without)?;
        for (group, removal) in std::mem::take(&mut groups).into_iter().zip(results) {
            let recurrence = removal.as_ref().map(|removal| removal.fate.recurrence);
            if recurrence != Some(Recurrence::Same) && group.len() > 1 {
                groups.extend(group.chunks(group.len().div_ceil(2)));
            } else if let Some(removal) = removal {
                removals.extend(group.iter().map(|index| (*index, removal.clone())));
            }
        }
    }

    // The removal of a step can stall a sequence, so that the step behind the finding never runs.
    // Such a step is needed only if the finding does not occur without that whole part either.
    if removals.values().any(|removal| !removal.fate.is_judged) {
        let mut subsets = StepSubsets {
            case,
            affordable: u64::MAX,
            reports: BTreeMap::new(),
        };
        let sufficient = subsets.sufficient(finding)?.unwrap_or_default();
        removals.retain(|index, removal| removal.fate.is_judged || sufficient.contains(index));
    }
    Ok(removals)
}

/// Returns the steps of the most harmful findings, as far as the budget allows.
///
/// # Errors
/// If Rebound panics.
pub(super) fn required_steps(
    case: &RunSpec,
    report: &RunReport,
) -> Result<Vec<RequiredSteps>, Error> {
    let count = case.plan.document.timeline.len();
    // The requests of real clients do not fit another timeline.
    if case.plan.visit.is_some() || count != report.steps.len() {
        return Ok(Vec::new());
    }

    let is_real = case.version.binaries().is_some();
    let cost =
        case.plan.work_of(report.effective_events()) + u64::from(is_real) * REAL_START_EVENTS;
    let most_reruns = MAX_RERUNS.max(UNNOTICED_EVENTS / cost);
    let by_seed = RunSpec::new(Arc::clone(&case.plan), case.version, case.seed);
    let mut subsets = StepSubsets {
        case: &by_seed,
        affordable: most_reruns.min(EVENT_BUDGETS[usize::from(is_real)] / cost),
        reports: BTreeMap::new(),
    };

    // Recorded choices do not fit another timeline either, so the seed alone must give the same run.
    if case.given_choices().is_some()
        && (!subsets.can_afford(1) || by_seed.run(&mut NoTrace)?.trace_hash != report.trace_hash)
    {
        return Ok(Vec::new());
    }

    let mut all = Vec::new();
    for group in report.by_cause().iter().take(CAUSES) {
        let finding = group.worst_first()[0];
        let is_affordable = subsets.can_afford(count.min(MIN_RERUNS));
        if count == 0 || !is_affordable || finding.check.is_inconclusive() {
            break;
        }

        let identity = FindingIdentity::of_mechanism(finding);
        let Some(steps) = subsets.sufficient(finding)? else {
            break;
        };
        all.push(RequiredSteps {
            check: finding.check,
            cause: finding.cause.clone(),
            necessary: subsets.necessary(&identity, &steps)?,
            command: subsets.with_only(&steps).map(|run| run.command()),
            is_only_subject: is_only_subject(&case.plan, &steps),
            steps,
        });
    }
    Ok(all)
}

/// Returns whether `steps` is one step, and each other step waits for an event or restarts a node.
fn is_only_subject(plan: &Plan, steps: &[usize]) -> bool {
    let [subject] = steps else {
        return false;
    };
    plan.timeline.iter().enumerate().all(|(index, step)| {
        let is_triggered = matches!(step.occasion, StepTiming::When { .. });
        index == *subject || is_triggered || matches!(step.action, Action::Restart(_))
    })
}
