//! Simulates a scenario under many seeds, and tests whether a run on real servers lies within the
//! range of behaviour (envelope) that results.
//!
//! Real servers cannot be seeded, so a live run never equals a model run. Instead, everything that
//! it shows must occur in some model run, and it must show everything that occurs clearly in all of
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

use itertools::Itertools;
use rebound_conform::agreement::{ComparedAspect, compared_aspect, mismatch_at};
use rebound_engine::{Duration, Time};
use rebound_sim::check::{Checks, RunEnd};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Plan, StepTiming};
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::{Behaviour, NodeId};
use rebound_sim::world::ScenarioRunner;

use super::cluster::{self, ClusterHistory, ClusterTraceSink};
use super::containment::{ModelValuesByFact, compare_with_growing_sample};
use super::findings::{LiveFindings, check_live_support};
use super::live_plan::{after_warm_up, with_jitter};
use super::observed::ObservedRun;
use super::sentinels::{self, SentinelHistory, SentinelTraceSink};
use crate::recording::to_millis;

/// A live run must show a command outcome that every model run has at least this often.
const MIN_OCCURRENCES: u32 = 5;
/// Polls must see a node state that lasts this long in every model run.
const VISIBLE_DURATION: Duration = Duration::millis(80);
/// The number of seeds doubles up to this limit while a difference remains, because real servers
/// may show a behaviour that the model has in one run of a hundred.
const MAX_SEEDS: u64 = 400;
/// The limit on seeds for a cluster, whose runs take longer.
const MAX_CLUSTER_SEEDS: u64 = 160;

/// Time by which polling may shorten a state. A shorter state may be missed entirely.
const SLACK: Duration = Duration::millis(40);

/// The observable results of one model run.
struct ModelRunResult {
    observed: ObservedRun,
    /// The number of findings of each check that has any.
    totals: BTreeMap<CheckId, u64>,
    /// The checks that still have findings if every state is shortened by [`SLACK`].
    robust: BTreeSet<CheckId>,
    /// Indices of the timeline items whose trigger never fired.
    untriggered_items: BTreeSet<usize>,
}

/// The sink of a model run. It observes the run and repeats the polled checks with more tolerance.
struct ModelRunTraceSink {
    observed: ObservedRun,
    tolerant: Checks,
    cluster_trace: Option<ClusterTraceSink>,
    sentinel_trace: Option<SentinelTraceSink>,
}

impl Sink for ModelRunTraceSink {
    fn record(&mut self, record: &Record) {
        self.observed.record(record);
        self.tolerant.observe(record.at, &record.event);
        if let Some(cluster_trace) = &mut self.cluster_trace {
            cluster_trace.record(record);
        }
        if let Some(trace) = &mut self.sentinel_trace {
            trace.record(record);
        }
    }
}

/// Returns whether a check measures the duration of a state that only polls can see.
fn is_polled(check: CheckId) -> bool {
    matches!(check, CheckId::TwoPrimaries | CheckId::NoPrimary)
}

/// Returns `plan` with [`SLACK`] added to the limits of the polled checks.
fn with_polling_slack(plan: &Plan) -> Arc<Plan> {
    let mut tolerant = plan.clone();
    tolerant.checks.two_primaries.allowed_for += SLACK;
    tolerant.checks.no_primary.allowed_for += SLACK;
    Arc::new(tolerant)
}

/// The model's runs of one scenario, against which live runs are compared.
pub struct ReferenceModelRuns {
    plan: Arc<Plan>,
    begins_at: Time,
    version: &'static Behaviour,
    /// The number of seeds that run with exact timing. Later seeds, which run only if something
    /// differs, have jitter.
    exact_seeds: u64,
    tolerant: Arc<Plan>,
    runner: ScenarioRunner,
    runs: Vec<ModelRunResult>,
    /// The history of each run, if the plan has a cluster.
    cluster_histories: Vec<ClusterHistory>,
    /// The history of each run, if the plan has Sentinels.
    sentinel_histories: Vec<SentinelHistory>,
}

impl ReferenceModelRuns {
    /// Runs `plan` with seeds `0..seeds`.
    pub fn new(plan: Arc<Plan>, version: &'static Behaviour, seeds: u64) -> ReferenceModelRuns {
        let (plan, begins) = after_warm_up(&plan);
        let plan = Arc::new(plan);
        let mut envelope = ReferenceModelRuns {
            begins_at: begins,
            version,
            exact_seeds: seeds,
            runner: ScenarioRunner::new(plan.clone(), version),
            tolerant: with_polling_slack(&plan),
            plan,
            runs: Vec::new(),
            cluster_histories: Vec::new(),
            sentinel_histories: Vec::new(),
        };
        envelope.grow(seeds);
        envelope
    }

    /// Returns the number of seeds that have been run.
    pub fn seeds(&self) -> u64 {
        self.runs.len() as u64
    }

    pub(crate) fn observed_runs(&self) -> impl Iterator<Item = &ObservedRun> {
        self.runs.iter().map(|run| &run.observed)
    }

    /// Simulates further seeds until there are `seeds` runs.
    fn grow(&mut self, seeds: u64) {
        for seed in self.seeds()..seeds {
            self.add_run(seed);
        }
    }

    /// Simulates one seed, and keeps what a live run can be compared with.
    fn add_run(&mut self, seed: u64) {
        // The first seeds run the plan as it is, and the others with the jitter of a live run.
        let mut begins = self.begins_at;
        let mut plan = self.plan.clone();
        if seed >= self.exact_seeds {
            let (jittered, idle) = with_jitter(&self.plan, seed);
            begins += idle;
            plan = Arc::new(jittered);
            self.runner = ScenarioRunner::new(plan.clone(), self.version);
        }

        let mut observer = ModelRunTraceSink {
            observed: ObservedRun::new(&self.plan, begins),
            tolerant: Checks::new(&self.tolerant, is_polled),
            cluster_trace: plan.cluster.as_ref().map(|_| ClusterTraceSink::default()),
            sentinel_trace: plan.sentinel.as_ref().map(|_| SentinelTraceSink::default()),
        };
        let report = self.runner.run(seed, &mut observer);

        if let Some(trace) = &observer.cluster_trace {
            let history = cluster::model_history(&plan, begins, seed, trace);
            self.cluster_histories.push(history);
        }
        if let Some(trace) = &observer.sentinel_trace {
            let history = SentinelHistory::from_trace(&plan, begins, &trace.0);
            self.sentinel_histories.push(history);
        }

        observer.observed.end();
        observer.tolerant.end(&RunEnd {
            at: Time(report.virtual_ns),
            healed_at: self.plan.limits.heal_at,
            nodes: Vec::new(),
            unfinished: Vec::new(),
        });

        let total = |check: CheckId| report.findings_total.get(check.name()).copied();
        let totals: BTreeMap<_, _> = CheckId::ALL
            .into_iter()
            .filter_map(|check| Some((check, total(check)?)))
            .collect();
        // A finding is robust if a live run would have to show it too.
        let is_robust = |check: &CheckId| {
            // Later writes to the same keys can hide a lost write in a live run.
            let may_be_hidden = *check == CheckId::LostWrite;
            !may_be_hidden && (!is_polled(*check) || observer.tolerant.total(*check) > 0)
        };
        self.runs.push(ModelRunResult {
            observed: observer.observed,
            robust: totals.keys().copied().filter(is_robust).collect(),
            totals,
            untriggered_items: self.runner.missed().collect(),
        });
    }

    /// Compares a live run with the model's runs, adding seeds while a difference remains. `missed`
    /// holds the indices of the timeline items whose trigger never fired.
    pub fn compare(
        &mut self,
        live: &ObservedRun,
        findings: &LiveFindings,
        missed: &[usize],
        cluster_history: Option<&ClusterHistory>,
        sentinel_history: Option<&SentinelHistory>,
    ) -> Vec<ComparedAspect> {
        let most = match self.plan.cluster {
            Some(_) => MAX_CLUSTER_SEEDS,
            None => MAX_SEEDS,
        };
        let Ok(found) = compare_with_growing_sample(self.seeds()..most, |seeds| {
            self.grow(seeds);
            let mut found = self.compare_triggers(missed);
            found.extend(self.compare_observed(live, findings));
            if let Some(real) = cluster_history {
                found.extend(cluster::compare_live(real, &self.cluster_histories));
            }
            if let Some(real) = sentinel_history {
                found.extend(sentinels::compare_histories(real, &self.sentinel_histories));
            }
            Ok::<_, Infallible>(found)
        });
        found
    }

    fn compare_observed(&self, live: &ObservedRun, findings: &LiveFindings) -> Vec<ComparedAspect> {
        let nodes = || (0..self.plan.nodes.len() as u16).map(NodeId);
        let mut found = Vec::new();
        found.extend(nodes().filter_map(|node| self.compare_operator(live, node)));
        found.extend(nodes().map(|node| self.compare_states(live, node)));
        found.push(self.compare_final_states(live));
        for from in nodes() {
            let others = nodes().filter(|to| *to != from);
            found.extend(others.filter_map(|to| self.compare_handshakes(live, from, to)));
        }
        found.extend((0..self.plan.groups.len()).map(|group| self.compare_commands(live, group)));
        found.extend(self.compare_findings(findings));
        found
    }

    /// Compares which triggers fired. A step whose trigger never fired did not run, so its effects
    /// cannot be compared.
    fn compare_triggers(&self, missed: &[usize]) -> Vec<ComparedAspect> {
        let items = self.plan.timeline.iter().enumerate();
        let waiting = items.filter(|(_, item)| matches!(item.occasion, StepTiming::When { .. }));
        let mut found = Vec::new();
        for (item, _) in waiting {
            let model = ModelValuesByFact::of(
                self.runs
                    .iter()
                    .map(|run| [!run.untriggered_items.contains(&item)]),
            );
            let came = !missed.contains(&item);
            let differs = !model.some_run_has(&came);
            let real = if came { "came" } else { "never came" };
            let model = format!(
                "came in {} of {} runs",
                model.runs_with(&true),
                self.seeds()
            );
            let what = format!("timeline[{item}]: trigger");
            let differences = differs.then(|| mismatch_at(0.0, real, model));
            found.push(compared_aspect(what, 1, differences));
        }
        found
    }

    fn name(&self, node: NodeId) -> &str {
        self.plan.node_name(node)
    }

    fn compare_operator(&self, live: &ObservedRun, node: NodeId) -> Option<ComparedAspect> {
        let texts = |observed: &ObservedRun| -> Vec<String> {
            let entries = observed.operator.get(&node).into_iter().flatten();
            entries.map(|(_, text)| text.clone()).collect()
        };
        let real = texts(live);
        if real.is_empty() && self.observed_runs().all(|run| texts(run).is_empty()) {
            return None;
        }
        let model = ModelValuesByFact::of(self.observed_runs().map(|run| [texts(run).join("; ")]));
        let first = live.operator.get(&node).and_then(|entries| entries.first());
        let at = first.map_or(0.0, |(at, _)| to_millis(*at));
        let differences = model.value_difference(at, real.join("; "));
        let what = format!("{}: replies to operator commands", self.name(node));
        Some(compared_aspect(what, real.len(), differences))
    }

    /// Compares a node's states. Polls can miss short ones, so the live states must be a
    /// subsequence of some run's, and must include every state that lasts long in all runs.
    fn compare_states(&self, live: &ObservedRun, node: NodeId) -> ComparedAspect {
        let index = usize::from(node.0);
        let real: Vec<&str> = state_texts(&live.states[index]);
        let runs = || self.observed_runs().map(|run| &run.states[index]);
        let mut unexpected = Vec::new();
        let fits = |modelled: Vec<&str>| {
            modelled.last() == real.last() && is_subsequence(&real, &modelled)
        };
        if !runs().any(|states| fits(state_texts(states))) {
            unexpected.push(real.join(" > "));
        }
        let lasting = ModelValuesByFact::of(runs().map(|states| lasting_states(states)));
        for (state, _) in lasting.facts_of_every_run() {
            if !real.contains(state) {
                unexpected.push(format!("never {state}"));
            }
        }
        let at = live.states[index]
            .first()
            .map_or(0.0, |(at, _)| to_millis(*at));
        let differences = unexpected.into_iter().map(|real| {
            let model =
                ModelValuesByFact::of(runs().map(|states| [state_texts(states).join(" > ")]));
            mismatch_at(at, real, model.describe_alternatives())
        });
        let name = self.name(node);
        let what = format!("{name}: role, failover state and link, in order");
        compared_aspect(what, real.len(), differences)
    }

    fn compare_final_states(&self, live: &ObservedRun) -> ComparedAspect {
        let describe = |observed: &ObservedRun| {
            let states = self.plan.nodes.iter().zip(observed.last_states());
            states
                .map(|(node, state)| format!("{} {state}", node.name))
                .join("; ")
        };
        let model = ModelValuesByFact::of(self.observed_runs().map(|run| [describe(run)]));
        let differences = model.value_difference(0.0, describe(live));
        compared_aspect("final node states", self.plan.nodes.len(), differences)
    }

    /// Compares handshakes. A connection may close early, so a live handshake must be a prefix of
    /// one in the model.
    fn compare_handshakes(
        &self,
        live: &ObservedRun,
        from: NodeId,
        to: NodeId,
    ) -> Option<ComparedAspect> {
        let entries = |observed: &ObservedRun| -> BTreeMap<String, Time> {
            let mut entries = BTreeMap::new();
            let links = (from, to, 0)..=(from, to, u64::MAX);
            for (_, exchange) in observed.exchanges.range(links) {
                for (what, words) in [("asks", &exchange.asks), ("is answered", &exchange.answers)]
                {
                    if !words.is_empty() {
                        let text = format!("{what} {}", words.join(", "));
                        entries.entry(text).or_insert(exchange.at);
                    }
                }
            }
            entries
        };

        let real = entries(live);
        let runs: Vec<BTreeMap<String, Time>> = self.observed_runs().map(entries).collect();
        let model = ModelValuesByFact::of(runs.iter().map(|run| run.keys().cloned()));
        if real.is_empty() && model.facts_of_some_run().next().is_none() {
            return None;
        }

        let is_prefix = |text: &str, whole: &str| {
            let rest = whole.strip_prefix(text);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(','))
        };
        let mut differences = Vec::new();
        for (text, at) in &real {
            if !model
                .facts_of_some_run()
                .any(|whole| is_prefix(text, whole))
            {
                differences.push(mismatch_at(
                    to_millis(*at),
                    text,
                    model.describe_alternatives(),
                ));
            }
        }

        // Conversely, the live run must show each handshake that every model run has.
        for (text, _) in model.facts_of_every_run() {
            if !all_longer(&runs, text) && !real.keys().any(|whole| is_prefix(text, whole)) {
                let real = ModelValuesByFact::of([real.keys().cloned()]).describe_alternatives();
                differences.push(mismatch_at(0.0, real, text));
            }
        }

        let from = self.name(from);
        let to = self.name(to);
        let what = format!("{from} to {to}: handshake, in order");
        Some(compared_aspect(what, real.len(), differences))
    }

    fn compare_commands(&self, live: &ObservedRun, group: usize) -> ComparedAspect {
        let model = ModelValuesByFact::with_values(self.observed_runs().map(|run| &run.commands));
        let mut differences = Vec::new();
        let mut total = 0;
        for (key, outcome) in live.commands.iter().filter(|(key, _)| key.0 == group) {
            total += outcome.count;
            if !model.some_run_has(&key) {
                let real = format!("{} times {}", outcome.count, key.1);
                differences.push(mismatch_at(to_millis(outcome.first), real, "in no run"));
            }
        }
        for (&key, outcomes) in model.facts_of_every_run().filter(|(key, _)| key.0 == group) {
            let counts = outcomes.iter().map(|outcome| outcome.count);
            let least = counts.min().unwrap_or(0);
            if least >= MIN_OCCURRENCES && !live.commands.contains_key(key) {
                let model = format!("in each run, at least {least} times {}", key.1);
                differences.push(mismatch_at(0.0, "never", model));
            }
        }
        let name = &self.plan.groups[group].name;
        let what = format!("{name}: redirects and command outcomes");
        compared_aspect(what, total as usize, differences)
    }

    /// Compares each check's findings. Some model run must share a live finding, and the live run
    /// must share a finding that is robust in every model run.
    fn compare_findings(&self, findings: &LiveFindings) -> Vec<ComparedAspect> {
        let mut aspects = Vec::new();
        let observed = |check: &CheckId| check_live_support(*check).is_ok();
        let possible =
            ModelValuesByFact::of(self.runs.iter().map(|run| run.totals.keys().copied()));
        let robust = ModelValuesByFact::of(self.runs.iter().map(|run| run.robust.iter().copied()));

        for check in CheckId::ALL.into_iter().filter(observed) {
            let with = possible.runs_with(&check);
            let runs = self.seeds();
            let real = findings.totals.get(&check).copied().unwrap_or(0);
            let is_unexpected = real > 0 && with == 0;
            let is_missing = real == 0 && robust.every_run_has(&check);
            let differences = (is_unexpected || is_missing).then(|| {
                let model = format!("findings in {with} of {runs} runs");
                let mut all = findings.found.iter();
                let Some(first) = all.find(|found| found.cause.check() == check) else {
                    return mismatch_at(0.0, "no finding", model);
                };
                let real = format!("{real} findings, first: {}", first.why);
                mismatch_at(to_millis(first.at), real, model)
            });
            let what = format!("check {}", check.name());
            aspects.push(compared_aspect(what, 1, differences));
        }
        aspects
    }
}

/// Returns whether every run has a longer handshake that starts with `text`.
fn all_longer(runs: &[BTreeMap<String, Time>], text: &str) -> bool {
    let longer = format!("{text},");
    runs.iter()
        .all(|run| run.keys().any(|whole| whole.starts_with(&longer)))
}

fn state_texts(states: &[(Time, String)]) -> Vec<&str> {
    states.iter().map(|(_, text)| text.as_str()).collect()
}

/// Returns the states, other than the last, that last for at least [`VISIBLE_DURATION`].
fn lasting_states(states: &[(Time, String)]) -> BTreeSet<&str> {
    let pairs = states.windows(2);
    let long = pairs.filter(|pair| pair[1].0.since(pair[0].0) >= VISIBLE_DURATION);
    long.map(|pair| pair[0].1.as_str()).collect()
}

fn is_subsequence(part: &[&str], whole: &[&str]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|each| rest.any(|other| other == each))
}

#[cfg(test)]
mod tests;
