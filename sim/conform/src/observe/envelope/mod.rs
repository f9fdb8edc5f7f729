//! The envelope of a scenario's model runs over many seeds, and the test of whether a live run lies
//! within it.
//!
//! Real servers cannot be seeded, so a live run never equals a model run. Instead, everything that
//! it shows must occur in some model run, and it must show everything that occurs clearly in all of
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::check::{Checks, RunEnd};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Plan, StepTiming};
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::{Behaviour, NodeId};
use rebound_sim::world::Runner;

use super::cluster::{self, ClusterHistory, ClusterTrace};
use super::findings::{LiveFindings, check_live_support};
use super::live_plan::{after_warm_up, with_jitter};
use super::observed::ObservedRun;
use super::sentinels;
use crate::agreement::{Difference, Observation, observation};
use crate::recording::ms;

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
struct ModelRun {
    observed: ObservedRun,
    /// The number of findings of each check that has any.
    totals: BTreeMap<CheckId, u64>,
    /// The checks that still have findings if every state is shortened by [`SLACK`].
    robust: BTreeSet<CheckId>,
    /// Indices of the timeline items whose trigger never fired.
    missed: BTreeSet<usize>,
}

/// The sink of a model run. It observes the run and repeats the polled checks with more tolerance.
struct RunObserver {
    observed: ObservedRun,
    tolerant: Checks,
    cluster_trace: Option<ClusterTrace>,
    sentinel_trace: Option<sentinels::SentinelTrace>,
}

impl Sink for RunObserver {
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
pub struct Envelope {
    plan: Arc<Plan>,
    begins: Time,
    behaviour: &'static Behaviour,
    /// The number of seeds that run with exact timing. Later seeds, which run only if something
    /// differs, have jitter.
    exact_seeds: u64,
    tolerant: Arc<Plan>,
    runner: Runner,
    runs: Vec<ModelRun>,
    /// The history of each run, if the plan has a cluster.
    cluster_histories: Vec<ClusterHistory>,
    /// The history of each run, if the plan has Sentinels.
    sentinel_histories: Vec<sentinels::SentinelHistory>,
}

impl Envelope {
    /// Runs `plan` with seeds `0..seeds`.
    pub fn new(plan: Arc<Plan>, behaviour: &'static Behaviour, seeds: u64) -> Envelope {
        let (plan, begins) = after_warm_up(&plan);
        let plan = Arc::new(plan);
        let mut envelope = Envelope {
            begins,
            behaviour,
            exact_seeds: seeds,
            runner: Runner::new(plan.clone(), behaviour),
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

    #[cfg(test)]
    pub(crate) fn all_seen(&self) -> impl Iterator<Item = &ObservedRun> {
        self.runs.iter().map(|run| &run.observed)
    }

    fn grow(&mut self, seeds: u64) {
        for seed in self.seeds()..seeds {
            let mut begins = self.begins;
            let mut plan = self.plan.clone();
            if seed >= self.exact_seeds {
                let (late, idle) = with_jitter(&self.plan, seed);
                begins += idle;
                plan = Arc::new(late);
                self.runner = Runner::new(plan.clone(), self.behaviour);
            }
            let mut observer = RunObserver {
                observed: ObservedRun::new(&self.plan, begins),
                tolerant: Checks::new(&self.tolerant, is_polled),
                cluster_trace: plan.cluster.as_ref().map(|_| ClusterTrace::default()),
                sentinel_trace: plan
                    .sentinel
                    .as_ref()
                    .map(|_| sentinels::SentinelTrace::default()),
            };
            let report = self.runner.run(seed, &mut observer);
            let RunObserver {
                mut observed,
                mut tolerant,
                cluster_trace,
                sentinel_trace,
            } = observer;
            let cluster_history = cluster_trace
                .map(|cluster_trace| cluster::model_history(&plan, begins, seed, &cluster_trace));
            self.cluster_histories.extend(cluster_history);
            let sentinel_history = sentinel_trace
                .map(|trace| sentinels::SentinelHistory::from_trace(&plan, begins, &trace.0));
            self.sentinel_histories.extend(sentinel_history);
            observed.end();
            tolerant.end(&RunEnd {
                at: Time(report.virtual_ns),
                healed_at: self.plan.limits.heal_at,
                nodes: Vec::new(),
                unfinished: Vec::new(),
            });
            let total = |check: CheckId| report.findings_total.get(check.name()).copied();
            let all = CheckId::ALL.into_iter();
            let totals: BTreeMap<_, _> = all.filter_map(|c| Some((c, total(c)?))).collect();
            let robust = |check: &CheckId| {
                // Later writes to the same keys can hide a lost write in a live run.
                let hidden = *check == CheckId::LostWrite;
                !hidden && (!is_polled(*check) || tolerant.total(*check) > 0)
            };
            self.runs.push(ModelRun {
                observed,
                robust: totals.keys().copied().filter(robust).collect(),
                totals,
                missed: self.runner.missed().collect(),
            });
        }
    }

    /// Compares a live run with the model's runs, adding seeds while a difference remains. `missed`
    /// holds the indices of the timeline items whose trigger never fired.
    pub fn compare(
        &mut self,
        live: &ObservedRun,
        findings: &LiveFindings,
        missed: &[usize],
        cluster_history: Option<&ClusterHistory>,
        sentinel_history: Option<&sentinels::SentinelHistory>,
    ) -> Vec<Observation> {
        let most = match self.plan.cluster {
            Some(_) => MAX_CLUSTER_SEEDS,
            None => MAX_SEEDS,
        };
        loop {
            let mut found = self.compare_triggers(missed);
            found.extend(self.compare_observed(live, findings));
            if let Some(cluster_history) = cluster_history {
                found.extend(cluster::compare_live(
                    cluster_history,
                    &self.cluster_histories,
                ));
            }
            if let Some(sentinel_history) = sentinel_history {
                found.extend(sentinels::compare_histories(
                    sentinel_history,
                    &self.sentinel_histories,
                ));
            }
            if self.seeds() >= most || !found.iter().any(Observation::differs) {
                return found;
            }
            self.grow((self.seeds() * 2).min(most));
        }
    }

    fn compare_observed(&self, live: &ObservedRun, findings: &LiveFindings) -> Vec<Observation> {
        let mut found = Vec::new();
        let nodes = (0..self.plan.nodes.len() as u16).map(NodeId);
        for node in nodes.clone() {
            found.extend(self.compare_operator(live, node));
        }
        for node in nodes.clone() {
            found.push(self.compare_states(live, node));
        }
        found.push(self.compare_final_states(live));
        for from in nodes.clone() {
            for to in nodes.clone().filter(|to| *to != from) {
                found.extend(self.compare_handshakes(live, from, to));
            }
        }
        for group in 0..self.plan.groups.len() {
            found.push(self.compare_commands(live, group));
        }
        found.extend(self.compare_findings(findings));
        found
    }

    /// Compares which triggers fired. A step whose trigger never fired did not run, so its effects
    /// cannot be compared.
    fn compare_triggers(&self, missed: &[usize]) -> Vec<Observation> {
        let items = self.plan.timeline.iter().enumerate();
        let waiting = items.filter(|(_, item)| matches!(item.occasion, StepTiming::When { .. }));
        let mut found = Vec::new();
        for (item, _) in waiting {
            let runs = self.runs.len();
            let without = self.runs.iter().filter(|run| run.missed.contains(&item));
            let without = without.count();
            let came = !missed.contains(&item);
            let differs = if came { without == runs } else { without == 0 };
            let difference = || Difference {
                at_ms: 0.0,
                recorded: if came { "came" } else { "never came" }.to_owned(),
                model: format!("came in {} of {runs} runs", runs - without),
            };
            let differences = differs.then(difference).into_iter().collect();
            found.push(observation(
                format!("timeline[{item}]: trigger"),
                1,
                differences,
            ));
        }
        found
    }

    fn name(&self, node: NodeId) -> &str {
        self.plan.node_name(node)
    }

    fn compare_operator(&self, live: &ObservedRun, node: NodeId) -> Option<Observation> {
        let texts = |observed: &ObservedRun| -> Vec<String> {
            let entries = observed.operator.get(&node).into_iter().flatten();
            entries.map(|(_, text)| text.clone()).collect()
        };
        let real = texts(live);
        let modelled: BTreeSet<Vec<String>> =
            self.runs.iter().map(|run| texts(&run.observed)).collect();
        if real.is_empty() && modelled.iter().all(Vec::is_empty) {
            return None;
        }
        let at = live
            .operator
            .get(&node)
            .and_then(|entries| Some(entries.first()?.0));
        let mut differences = Vec::new();
        if !modelled.contains(&real) {
            differences.push(Difference {
                at_ms: ms(at.unwrap_or(Time::ZERO)),
                recorded: real.join("; "),
                model: alternatives(modelled.iter().map(|entries| entries.join("; "))),
            });
        }
        let what = format!("{}: replies to operator commands", self.name(node));
        Some(observation(what, real.len(), differences))
    }

    /// Compares a node's states. Polls can miss short ones, so the live states must be a
    /// subsequence of some run's, and must include every state that lasts long in all runs.
    fn compare_states(&self, live: &ObservedRun, node: NodeId) -> Observation {
        let index = usize::from(node.0);
        let real: Vec<&str> = texts(&live.states[index]);
        let mut differences = Vec::new();
        let fits = |run: &ModelRun| {
            let modelled = texts(&run.observed.states[index]);
            modelled.last() == real.last() && is_subsequence(&real, &modelled)
        };
        let at = live.states[index].first().map_or(Time::ZERO, |(at, _)| *at);
        let model = || {
            alternatives(
                self.runs
                    .iter()
                    .map(|run| texts(&run.observed.states[index]).join(" > ")),
            )
        };
        if !self.runs.iter().any(fits) {
            differences.push(Difference {
                at_ms: ms(at),
                recorded: real.join(" > "),
                model: model(),
            });
        }
        let mut lasting: Option<BTreeSet<&str>> = None;
        for run in &self.runs {
            let states = &run.observed.states[index];
            let long = states
                .windows(2)
                .filter(|pair| pair[1].0.since(pair[0].0) >= VISIBLE_DURATION);
            let long: BTreeSet<&str> = long.map(|pair| pair[0].1.as_str()).collect();
            lasting = Some(match lasting {
                Some(known) => known.intersection(&long).copied().collect(),
                None => long,
            });
        }
        for state in lasting.unwrap_or_default() {
            if !real.contains(&state) {
                differences.push(Difference {
                    at_ms: ms(at),
                    recorded: format!("never {state}"),
                    model: model(),
                });
            }
        }
        let what = format!(
            "{}: role, failover state and link, in order",
            self.name(node)
        );
        observation(what, real.len(), differences)
    }

    fn compare_final_states(&self, live: &ObservedRun) -> Observation {
        let words = |observed: &ObservedRun| {
            let states = observed.last_states();
            let named = self.plan.nodes.iter().zip(states);
            let named: Vec<String> = named
                .map(|(node, state)| format!("{} {state}", node.name))
                .collect();
            named.join("; ")
        };
        let real = words(live);
        let modelled: BTreeSet<String> = self.runs.iter().map(|run| words(&run.observed)).collect();
        let differences = if modelled.contains(&real) {
            Vec::new()
        } else {
            vec![Difference {
                at_ms: 0.0,
                recorded: real,
                model: alternatives(modelled.into_iter()),
            }]
        };
        observation(
            "final node states".to_owned(),
            self.plan.nodes.len(),
            differences,
        )
    }

    /// Compares handshakes. A connection may close early, so a live handshake must be a prefix of
    /// one in the model.
    fn compare_handshakes(
        &self,
        live: &ObservedRun,
        from: NodeId,
        to: NodeId,
    ) -> Option<Observation> {
        let entries = |observed: &ObservedRun| -> BTreeMap<String, Time> {
            let mut entries = BTreeMap::new();
            for exchange in observed
                .exchanges
                .range((from, to, 0)..=(from, to, u64::MAX))
            {
                let exchange = exchange.1;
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
        let runs: Vec<BTreeMap<String, Time>> =
            self.runs.iter().map(|run| entries(&run.observed)).collect();
        let all: BTreeSet<&String> = runs.iter().flat_map(BTreeMap::keys).collect();
        if real.is_empty() && all.is_empty() {
            return None;
        }
        let begins = |text: &str, whole: &str| {
            whole == text
                || whole
                    .strip_prefix(text)
                    .is_some_and(|rest| rest.starts_with(','))
        };
        let mut differences = Vec::new();
        for (text, at) in &real {
            if !all.iter().any(|whole| begins(text, whole)) {
                differences.push(Difference {
                    at_ms: ms(*at),
                    recorded: text.clone(),
                    model: alternatives(all.iter().map(|text| (*text).clone())),
                });
            }
        }
        for text in all {
            let always = runs.iter().all(|run| run.contains_key(text));
            let longer = all_longer(&runs, text);
            if always && !longer && !real.keys().any(|whole| begins(text, whole)) {
                differences.push(Difference {
                    at_ms: 0.0,
                    recorded: alternatives(real.keys().cloned()),
                    model: text.clone(),
                });
            }
        }
        let what = format!(
            "{} to {}: handshake, in order",
            self.name(from),
            self.name(to)
        );
        Some(observation(what, real.len(), differences))
    }

    fn compare_commands(&self, live: &ObservedRun, group: usize) -> Observation {
        let real = live
            .commands
            .iter()
            .filter(|((of_group, _), _)| *of_group == group);
        let mut differences = Vec::new();
        let mut total = 0;
        for (key, outcome) in real {
            total += outcome.count;
            if !self
                .runs
                .iter()
                .any(|run| run.observed.commands.contains_key(key))
            {
                differences.push(Difference {
                    at_ms: ms(outcome.first),
                    recorded: format!("{} times {}", outcome.count, key.1),
                    model: "in no run".to_owned(),
                });
            }
        }
        let first = self.runs.first().map(|run| &run.observed.commands);
        for (key, _) in first
            .into_iter()
            .flatten()
            .filter(|((of_group, _), _)| *of_group == group)
        {
            let counts = self.runs.iter().map(|run| {
                run.observed
                    .commands
                    .get(key)
                    .map_or(0, |outcome| outcome.count)
            });
            let least = counts.min().unwrap_or(0);
            if least >= MIN_OCCURRENCES && !live.commands.contains_key(key) {
                differences.push(Difference {
                    at_ms: 0.0,
                    recorded: "never".to_owned(),
                    model: format!("in each run, at least {least} times {}", key.1),
                });
            }
        }
        let name = &self.plan.groups[group].name;
        observation(
            format!("{name}: redirects and command outcomes"),
            total as usize,
            differences,
        )
    }

    fn compare_findings(&self, findings: &LiveFindings) -> Vec<Observation> {
        let mut found = Vec::new();
        let observed = |check: &CheckId| check_live_support(*check).is_ok();
        for check in CheckId::ALL.into_iter().filter(observed) {
            let runs = self.runs.len();
            let count = |with: &dyn Fn(&ModelRun) -> bool| {
                let runs = self.runs.iter();
                runs.filter(|run| with(run)).count()
            };
            let with = count(&|run| run.totals.contains_key(&check));
            let robust = count(&|run| run.robust.contains(&check));
            let real = findings.totals.get(&check).copied().unwrap_or(0);
            let differs = (real > 0 && with == 0) || (real == 0 && robust == runs);
            let differences = if differs {
                let first = findings
                    .found
                    .iter()
                    .find(|found| found.cause.check() == check);
                vec![Difference {
                    at_ms: first.map_or(0.0, |found| ms(found.at)),
                    recorded: first.map_or("no finding".to_owned(), |found| {
                        format!("{real} findings, first: {}", found.why)
                    }),
                    model: format!("findings in {with} of {runs} runs"),
                }]
            } else {
                Vec::new()
            };
            found.push(observation(
                format!("check {}", check.name()),
                1,
                differences,
            ));
        }
        found
    }
}

/// Returns whether every run has a longer handshake that starts with `text`.
fn all_longer(runs: &[BTreeMap<String, Time>], text: &str) -> bool {
    let longer = format!("{text},");
    runs.iter()
        .all(|run| run.keys().any(|whole| whole.starts_with(&longer)))
}

fn texts(states: &[(Time, String)]) -> Vec<&str> {
    states.iter().map(|(_, text)| text.as_str()).collect()
}

fn is_subsequence(part: &[&str], whole: &[&str]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|each| rest.any(|other| other == each))
}

/// Lists the first three distinct texts and counts the rest.
fn alternatives(texts: impl Iterator<Item = String>) -> String {
    let all: BTreeSet<String> = texts.collect();
    let mut listed: Vec<String> = all.iter().take(3).cloned().collect();
    if all.len() > 3 {
        listed.push(format!("{} more", all.len() - 3));
    }
    if listed.is_empty() {
        return "nothing".to_owned();
    }
    listed.join(" | ")
}

#[cfg(test)]
mod tests;
