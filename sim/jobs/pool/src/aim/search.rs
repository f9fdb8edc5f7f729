//! The loop of the search, which executes its jobs in batches and collects the findings.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_sim::client::{ClientId, ClientSpec};
use rebound_sim::results::{AimedTally, CheckId, RareFinding, RunReport, Verdict};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{HashSlot, NodeId};
use rebound_sim::world::{ScenarioRunner, client_specs};

use super::coincidence::{Aim, Family};
use super::milestones::{CourseWatcher, Milestone, MilestoneKind, ObservedCourse, window_after};
use super::queue::{Job, JobQueue};
use super::survey::{Survey, surveyed_clients};
use super::{AimOptions, AimedRun, faults, packets, requests, run_of, timers};
use crate::error::Error;
use crate::panics::catch_run_panic;
use crate::pool::{Pool, ResultOrder};
use crate::run_spec::RunSpec;
use crate::sample::work_of_run;
use crate::verify::check_trace;

/// The most jobs that run at once. Only then do their results change the queue, so that the number of
/// threads changes nothing.
const MAX_BATCH: u64 = 8;

/// The seeds that are surveyed even if none has given an aim, since a random fault may be missing.
const MIN_SEEDS: u64 = 3;

/// The most coincidences of one run.
const MAX_COINCIDENCES: usize = 3;

/// The aims that derive from an aimed run wait this many times as long as that run has.
const WEIGHT_OF_COMBINATION: u64 = 3;

/// A later run replaces the first with a finding only if it seems this many times as likely.
const MARGIN_OF_ESTIMATES: u64 = 16;

/// The milestones of a run, each with the order of magnitude of the window that follows it.
type CourseShape = Vec<(MilestoneKind, Option<NodeId>, Option<u32>)>;

fn shape_of(milestones: &[Milestone]) -> CourseShape {
    let outline = |(index, milestone): (usize, &Milestone)| {
        let window = window_after(milestones, index);
        let magnitude = window.and_then(|window| window.0.checked_ilog(8));
        (milestone.kind, milestone.node, magnitude)
    };
    milestones.iter().enumerate().map(outline).collect()
}

enum JobResult {
    Ran(Aim, Box<RunReport>, ObservedCourse),
    Surveyed(Aim, Vec<Family>),
}

/// The run that stands for the findings of a check.
struct BestRun {
    one_in: u64,
    trace_hash: String,
    finding: RareFinding,
}

/// The inputs that all jobs share.
struct Worker<'a> {
    options: &'a AimOptions,
    specs: Vec<ClientSpec>,
    used_slots: BTreeSet<HashSlot>,
}

impl Worker<'_> {
    fn execute(&self, runner: &mut ScenarioRunner, job: Job) -> Result<JobResult, Error> {
        let AimOptions { plan, version, .. } = self.options;
        let (Job::Run(aim) | Job::Survey(aim, _)) = &job;
        let seed = aim.seed;
        let chosen = aim.choices().unwrap_or_default();

        let result = catch_run_panic(plan, version, seed, || match job {
            Job::Run(aim) => {
                let mut sink = CourseWatcher::new(plan, &self.used_slots, aim.watched_request());
                let report = runner.run_choosing(seed, &chosen, &mut sink);
                JobResult::Ran(aim, Box::new(report), sink.course)
            }
            Job::Survey(aim, milestones) => {
                let survey = Survey::run(runner, plan, (seed, &chosen), &milestones);
                let mut families = requests::families(&survey, &self.specs);
                families.extend(faults::families(&survey));
                families.extend(packets::families(&survey));
                if aim.coincidences.is_empty() {
                    families.extend(timers::families(&survey));
                }
                JobResult::Surveyed(aim, families)
            }
        });

        // The error of a plan that has the overrides names the command that repeats it.
        result.or_else(|error| {
            let overrides: Vec<ScenarioOverride> = chosen.iter().map(Into::into).collect();
            let aimed = Arc::new(plan.with_overrides(&overrides)?);
            RunSpec::new(aimed, version, seed).run(&mut NoTrace)?;
            Err(error)
        })
    }
}

/// Returns the slots for which the surveyed clients have keys.
fn used_slots(plan: &Plan, specs: &[ClientSpec]) -> BTreeSet<HashSlot> {
    let mut slots = BTreeSet::new();
    let Some(cluster) = &plan.cluster else {
        return slots;
    };

    for (group, spec) in plan.groups.iter().zip(specs) {
        for client in surveyed_clients(group).map(ClientId) {
            for key in spec.routed_keys(client).take(requests::MAX_KEYS as usize) {
                slots.insert(HashSlot::of_key(key, cluster.keys_per_tag));
            }
        }
    }
    slots
}

pub(super) struct Search<'a> {
    options: &'a AimOptions,
    queue: JobQueue,
    /// The jobs that have been executed.
    jobs: u64,
    /// The work of the first ordinary run, and that by which the aimed runs have exceeded it.
    usual_work: u64,
    excess_work: u64,
    /// The courses of each seed that have been or will be surveyed.
    shapes: BTreeSet<(u64, CourseShape)>,
    /// The checks that have flagged an ordinary seed.
    common: BTreeSet<CheckId>,
    best: BTreeMap<CheckId, BestRun>,
    tally: AimedTally,
}

impl<'a> Search<'a> {
    pub fn new(options: &'a AimOptions) -> Search<'a> {
        let mut queue = JobQueue::default();
        queue.add(1, Job::Run(Aim::ordinary(0)));
        Search {
            options,
            queue,
            jobs: 0,
            usual_work: 0,
            excess_work: 0,
            shapes: BTreeSet::new(),
            common: BTreeSet::new(),
            best: BTreeMap::new(),
            tally: AimedTally::default(),
        }
    }

    pub fn run(
        mut self,
        on_run: &mut dyn FnMut(AimedRun<'_>) -> ControlFlow<()>,
    ) -> Result<Option<AimedTally>, Error> {
        let options = self.options;
        let specs = client_specs(&options.plan, options.version.client_guard);
        let worker = Worker {
            options,
            used_slots: used_slots(&options.plan, &specs),
            specs,
        };

        loop {
            let batch = self.queue.take(self.batch_size());
            if batch.is_empty() {
                return self.finish().map(Some);
            }
            self.jobs += batch.len() as u64;

            let pool = Pool::new(options.threads.min(batch.len()), ResultOrder::OfJobs);
            let results = pool.results_observed(
                batch,
                || ScenarioRunner::new(Arc::clone(&options.plan), options.version),
                |runner, (weight, job)| worker.execute(runner, job).map(|it| (weight, it)),
                |_| ControlFlow::Continue(()),
            )?;
            for (weight, result) in results {
                if self.add_result(weight, result, on_run).is_break() {
                    return Ok(None);
                }
            }
        }
    }

    /// The first batches are small, because their results tell most about the later aims.
    fn batch_size(&self) -> usize {
        let spent = self.jobs + self.excess_work / self.usual_work.max(1);
        let remaining = self.options.budget.saturating_sub(spent);
        (self.jobs / 2).clamp(1, MAX_BATCH).min(remaining) as usize
    }

    fn add_result(
        &mut self,
        weight: u64,
        result: JobResult,
        on_run: &mut dyn FnMut(AimedRun<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        match result {
            JobResult::Surveyed(base, families) => self.add_survey(weight, &base, families),
            JobResult::Ran(aim, report, course) if aim.coincidences.is_empty() => {
                self.add_ordinary_run(weight, aim, &report, course);
            }
            JobResult::Ran(aim, report, course) => {
                on_run(AimedRun {
                    seed: aim.seed,
                    chosen: &aim.choices().unwrap_or_default(),
                    report: &report,
                })?;
                self.add_aimed_run(weight, aim, &report, course);
            }
        }
        ControlFlow::Continue(())
    }

    fn add_survey(&mut self, weight: u64, base: &Aim, families: Vec<Family>) {
        let aims = self.queue.add_families(base, weight, families);

        let next_seed = base.seed + 1;
        if base.coincidences.is_empty() && (aims > 0 || next_seed < MIN_SEEDS) {
            let run = Job::Run(Aim::ordinary(next_seed));
            self.queue.add(1 + 3 * next_seed, run);
        }
    }

    fn add_ordinary_run(
        &mut self,
        weight: u64,
        aim: Aim,
        report: &RunReport,
        course: ObservedCourse,
    ) {
        if aim.seed == 0 {
            self.usual_work = work_of_run(&self.options.plan, self.options.version, report);
        }
        self.common
            .extend(report.findings.iter().map(|it| it.check));

        self.shapes.insert((aim.seed, shape_of(&course.milestones)));
        self.queue.add(weight, Job::Survey(aim, course.milestones));
    }

    fn add_aimed_run(&mut self, weight: u64, aim: Aim, report: &RunReport, course: ObservedCourse) {
        let work = work_of_run(&self.options.plan, self.options.version, report);
        self.excess_work += work.saturating_sub(self.usual_work);
        self.tally.runs.runs += 1;
        if let Some(coverage) = &report.coverage {
            self.tally.coverage.add(coverage);
        }
        if report.verdict == Verdict::Flagged {
            self.add_findings(&aim, report, &course);
        }

        if let Some(corrected) = aim.corrected(&course) {
            self.queue.learn_from(&corrected);
            return self.queue.add(weight, Job::Run(corrected));
        }

        let can_grow = aim.request().is_none() && aim.coincidences.len() < MAX_COINCIDENCES;
        if can_grow && self.shapes.insert((aim.seed, shape_of(&course.milestones))) {
            let weight = weight.saturating_mul(WEIGHT_OF_COMBINATION);
            self.queue.add(weight, Job::Survey(aim, course.milestones));
        }
    }

    fn add_findings(&mut self, aim: &Aim, report: &RunReport, course: &ObservedCourse) {
        let one_in = aim.one_in();
        for check in report.findings.iter().map(|finding| finding.check) {
            let known = self.best.get(&check);
            let is_known = known.is_some_and(|it| it.one_in / MARGIN_OF_ESTIMATES < one_in);
            if is_known || check.is_inconclusive() || self.common.contains(&check) {
                continue;
            }

            let of_check = report.findings.iter().filter(|it| it.check == check);
            let chosen = aim.choices().unwrap_or_default();
            let overrides = chosen.iter().map(ScenarioOverride::from);
            let finding = RareFinding {
                check,
                owners: of_check.map(|finding| finding.owner()).collect(),
                seed: aim.seed.to_string(),
                set: overrides.map(|change| change.to_string()).collect(),
                coincidences: aim.describe(&self.options.plan, course),
            };
            let best = BestRun {
                one_in,
                trace_hash: report.trace_hash.clone(),
                finding,
            };
            self.best.insert(check, best);
        }
    }

    /// Repeats each finding's run as its printed command would, and returns the result.
    fn finish(mut self) -> Result<AimedTally, Error> {
        let AimOptions { plan, version, .. } = self.options;
        self.best.retain(|check, _| !self.common.contains(check));

        let findings = &mut self.tally.runs.findings;
        for best in self.best.into_values() {
            if findings.iter().all(|known| known.set != best.finding.set) {
                let case = run_of(&best.finding, plan, version)?;
                let again = case.run(&mut NoTrace)?.trace_hash;
                check_trace(&case.plan, version, case.seed, &best.trace_hash, &again)?;
            }
            findings.push(best.finding);
        }

        findings.sort_by_key(|finding| finding.check.description().harm);
        Ok(self.tally)
    }
}
