//! The findings of a fault search, each with the minimal sets of faults that trigger it.
//!
//! Trigger sets are kept separate because an obvious one would hide the others: an operator who
//! promotes a replica causes two primaries, but so does one broken connection.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use rebound_engine::CompactSort;
use rebound_sim::results::{FindingIdentity, FindingSignature};
use rebound_sim::scenario::spell_out;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::FaultSearchOptions;
use super::fuzzer::{ExecutedFaultTrial, Fuzzer, finding_identities};
use super::trial::FaultSearchTrial;
use crate::error::Error;
use crate::finding_name::FindingName;
use crate::pool::StopFlag;
use crate::shrink;
use crate::verify::check_trace;

/// A kind of finding, with the ways to trigger it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FaultSearchFinding {
    /// The finding's signature.
    pub same: FindingSignature,
    /// The number of runs that had it.
    pub runs: u64,
    /// The first seed of the search that had it, as a decimal string.
    pub first_seed: String,
    /// Its trigger sets, at least one, smallest first. None contains another, except that the empty
    /// set can stand beside others, and that each site of a crash has its own sets.
    pub ways: Vec<MinimalFaultSet>,
}

/// A minimal set of injected faults and commands that triggers a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MinimalFaultSet {
    /// The kinds of injection, such as `reset`. Removing any one injection makes the finding
    /// disappear for this seed, unless the search was stopped during minimisation. Empty if the
    /// base scenario has the finding with this seed.
    pub needs: Vec<String>,
    /// The seed of the search at which this set was found, as a decimal string. Older reports
    /// lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_seed: Option<String>,
    /// The seed with which `scenario` reproduces the finding, as a decimal string.
    pub run_seed: String,
    /// The scenario with the injections.
    pub scenario: Value,
}

impl FaultSearchFinding {
    /// Returns the relative path for one of its trigger sets, such as
    /// `two-primaries-one-written/reset.json`.
    pub fn path(&self, way: &MinimalFaultSet) -> PathBuf {
        // Crashes at different sites can need the same kinds of injection.
        let earlier = self.ways.iter().take_while(|other| *other != way);
        let name = match earlier.filter(|other| other.needs == way.needs).count() {
            0 => format!("{}.json", way.name()),
            count => format!("{}-{}.json", way.name(), count + 1),
        };
        self.folder().join(name)
    }

    /// Returns the folder for its trigger sets.
    pub fn folder(&self) -> PathBuf {
        let mut name = format!("{}-{}", self.same.check.name(), self.same.cause);
        if let Some(hops) = &self.same.hops {
            name.push('-');
            name.extend(hops.split(' '));
        }
        PathBuf::from(name.to_ascii_lowercase())
    }
}

impl MinimalFaultSet {
    /// Returns the kinds of injection as one word, such as `clog+force`, or `nothing`.
    pub fn name(&self) -> String {
        if self.needs.is_empty() {
            "nothing".to_owned()
        } else {
            self.needs.join("+")
        }
    }

    /// Returns the scenario as the text of a file.
    pub fn text(&self) -> String {
        shrink::text(&self.scenario)
    }
}

/// A run that ended a search with an error, for example because a real server hung.
#[derive(Debug)]
pub struct FaultSearchFailure {
    /// The run's error.
    pub error: Error,
    /// The seed with which `scenario` repeats the run.
    pub run_seed: u64,
    /// The scenario with all of the run's injections, as the text of a file.
    pub scenario: String,
}

impl FaultSearchFailure {
    pub(super) fn new(
        error: Error,
        trial: &FaultSearchTrial,
        options: &FaultSearchOptions,
        fuzzer: &Fuzzer,
    ) -> FaultSearchFailure {
        let scenario = annotate(fuzzer.trial_scenario(trial), None, trial.seed, options);
        FaultSearchFailure {
            error,
            run_seed: trial.seed,
            scenario: shrink::text(&scenario),
        }
    }
}

/// Minimising costs several runs, so a common finding is sampled: each of its first `COMMON` runs,
/// every second of the next `COMMON`, then every third, and so on.
const COMMON: u64 = 100;

/// The same for real servers, on which a whole search has only some hundreds of runs.
const COMMON_ON_REAL_SERVERS: u64 = 1;

/// Until a finding has this many trigger sets, every run that none of them explains is minimised.
const FEW_SETS: usize = 12;

type FaultKindSet = BTreeSet<&'static str>;

fn fault_kinds(trial: &FaultSearchTrial) -> FaultKindSet {
    (trial
        .injections
        .iter()
        .map(|injection| injection.feature.name()))
    .collect()
}

/// Returns whether the trigger set `set` makes `needs` redundant. The empty set explains only
/// itself: the base scenario may have a finding on rare seeds, and faults may cause it on others.
fn makes_redundant(set: &FaultKindSet, needs: &FaultKindSet) -> bool {
    set == needs || (!set.is_empty() && set.is_subset(needs))
}

/// The findings of a search so far.
#[derive(Default)]
pub(super) struct FaultSearchFindings(BTreeMap<FindingIdentity, FindingFaultSets>);

struct FindingFaultSets {
    first_seed: u64,
    runs: u64,
    /// For each trigger set, the seed of the search that found it, and its minimal trial.
    sets: BTreeMap<FaultKindSet, (u64, FaultSearchTrial)>,
}

impl FindingFaultSets {
    /// Returns whether no known trigger set explains `needs`.
    fn is_unexplained(&self, needs: &FaultKindSet) -> bool {
        !self.sets.keys().any(|set| makes_redundant(set, needs))
    }

    /// Returns whether the base scenario has had the finding.
    fn has_empty_set(&self) -> bool {
        self.sets.contains_key(&FaultKindSet::new())
    }

    /// Returns `trial` with every known trigger set broken up, or `None` if this seed is not
    /// sampled. Minimising costs several runs, so the sample thins out after every `common` runs
    /// that have the finding.
    fn without_known_sets(
        &self,
        seed: u64,
        trial: &FaultSearchTrial,
        common: u64,
    ) -> Option<FaultSearchTrial> {
        // The base scenario may have the finding in every run, so such a finding is only sampled.
        let is_unexplained = !self.has_empty_set()
            && self.sets.len() < FEW_SETS
            && self.is_unexplained(&fault_kinds(trial));
        // Sampling is by seed, because `runs` stands still while a round runs in parallel.
        if !is_unexplained && !seed.is_multiple_of(1 + self.runs / common) {
            return None;
        }

        // Minimising a trial that contains a known set could just find that set again.
        let mut rest = trial.clone();
        for set in self.sets.keys() {
            if makes_redundant(set, &fault_kinds(&rest)) {
                // The first injections of a trial are the targeted ones, so the last one goes.
                let mut names = rest
                    .injections
                    .iter()
                    .map(|injection| injection.feature.name());
                let last = names.rfind(|name| set.contains(name))?;
                rest.injections
                    .retain(|injection| injection.feature.name() != last);
            }
        }
        Some(rest)
    }
}

/// The identities of a run's findings, each with a minimal trial if that may be a new trigger set.
pub(super) struct FindingsWithMinimalTrial(Vec<(FindingIdentity, Option<FaultSearchTrial>)>);

impl FaultSearchFindings {
    /// Minimises the findings of a run, until `stop` is set. A run with a new kind of finding is
    /// first repeated in a fresh world.
    ///
    /// # Errors
    /// If the repeated run has a different trace.
    pub(super) fn examine(
        &self,
        fuzzer: &Fuzzer,
        seed: u64,
        executed: &ExecutedFaultTrial,
        stop: &StopFlag,
    ) -> Result<FindingsWithMinimalTrial, Error> {
        let found = finding_identities(&executed.report);
        if found.iter().any(|identity| !self.0.contains_key(identity)) {
            let again = fuzzer.report(&executed.trial)?.trace_hash;
            check_trace(
                &executed.plan,
                fuzzer.version,
                executed.trial.seed,
                &executed.report.trace_hash,
                &again,
            )?;
        }

        // The findings of one run mostly need the same smaller trials, so their results are cached.
        let mut smaller = vec![(executed.trial.clone(), found.clone())];
        let mut reproduces = |trial: &FaultSearchTrial, identity: &FindingIdentity| {
            let known = smaller
                .iter()
                .position(|(cached, _)| cached.injections == trial.injections);
            if known.is_none() && stop.is_set() {
                return false;
            }
            let index = known.unwrap_or_else(|| {
                smaller.push((trial.clone(), fuzzer.find(trial)));
                smaller.len() - 1
            });
            smaller[index].1.contains(identity)
        };

        let plain = FaultSearchTrial {
            injections: Vec::new(),
            ..executed.trial
        };
        let common = if executed.report.real_servers.is_some() {
            COMMON_ON_REAL_SERVERS
        } else {
            COMMON
        };

        let examined = found.into_iter().map(|identity| {
            let rest = match self.0.get(&identity) {
                None => Some(executed.trial.clone()),
                Some(known) => {
                    let rest = known.without_known_sets(seed, &executed.trial, common);
                    // If this seed has the finding without injections, they explain nothing.
                    let needs_no_injection =
                        rest.is_some() && known.has_empty_set() && reproduces(&plain, &identity);
                    if needs_no_injection { None } else { rest }
                }
            };
            let rest = rest.filter(|rest| reproduces(rest, &identity));
            let least = rest.map(|rest| rest.minimise(|fewer| reproduces(fewer, &identity)));
            (identity, least)
        });
        Ok(FindingsWithMinimalTrial(examined.collect()))
    }

    /// Adds the run of a seed. Seeds must be added in ascending order.
    pub(super) fn add(&mut self, seed: u64, examined: FindingsWithMinimalTrial) {
        let mut counted = BTreeSet::new();
        for (same, least) in examined.0 {
            // A run with crashes at two sites counts once.
            let is_new_run = counted.insert(same.signature.clone());
            let known = self.0.entry(same).or_insert_with(|| FindingFaultSets {
                first_seed: seed,
                runs: 0,
                sets: BTreeMap::new(),
            });
            known.runs += u64::from(is_new_run);
            let Some(trial) = least else { continue };
            let needs = fault_kinds(&trial);
            // An earlier seed of the same round may have added a set that explains this one.
            if known.is_unexplained(&needs) {
                known.sets.retain(|set, _| !makes_redundant(&needs, set));
                known.sets.insert(needs, (seed, trial));
            }
        }
    }

    /// Returns the findings in the order of their first seeds, each with its smallest sets first.
    pub(super) fn report(
        &self,
        options: &FaultSearchOptions,
        fuzzer: &Fuzzer,
    ) -> Vec<FaultSearchFinding> {
        let mut all: Vec<_> = self.0.iter().collect();
        all.compact_sort_by_key(|(_, known)| known.first_seed);
        let mut finds: Vec<FaultSearchFinding> = Vec::new();

        for (identity, known) in all {
            let ways = known
                .sets
                .iter()
                .map(|(needs, (seed, trial))| MinimalFaultSet {
                    needs: needs.iter().map(|name| (*name).to_owned()).collect(),
                    first_seed: Some(seed.to_string()),
                    run_seed: trial.seed.to_string(),
                    scenario: annotate(
                        fuzzer.trial_scenario(trial),
                        Some(&identity.signature),
                        trial.seed,
                        options,
                    ),
                });
            // The report has one entry for a signature, with the trigger sets of all its sites.
            match finds
                .iter_mut()
                .find(|find| find.same == identity.signature)
            {
                Some(find) => {
                    find.runs += known.runs;
                    find.ways.extend(ways);
                }
                None => finds.push(FaultSearchFinding {
                    same: identity.signature.clone(),
                    runs: known.runs,
                    first_seed: known.first_seed.to_string(),
                    ways: ways.collect(),
                }),
            }
        }

        for find in &mut finds {
            find.ways.compact_sort_by_key(|set| set.needs.len());
        }
        finds
    }
}

/// Adds the search's behaviour, a description and the source to a scenario.
fn annotate(
    mut scenario: Value,
    finding: Option<&FindingSignature>,
    seed: u64,
    options: &FaultSearchOptions,
) -> Value {
    let origin = &options.plan.name;
    let version = options.version.name;
    match finding {
        Some(finding) => {
            let symptom = FindingName::new(finding.check, Some(&finding.cause)).to_string();
            crate::saved_seed::write(&mut scenario, seed, &symptom, finding);
        }
        None => crate::saved_seed::write(&mut scenario, seed, "error", "an error"),
    }
    scenario["source"] = json!(format!(
        "Found by rebound sweep --swarm in {origin}, under {version}."
    ));
    scenario["version"] = json!(options.version.name_in_scenarios());
    spell_out(&mut scenario);
    scenario
}

#[cfg(test)]
mod tests {
    use rebound_generate::Draw;
    use rebound_generate::swarm::FaultInjectionGenerator;
    use rebound_sim::results::CheckId;

    use super::*;
    use crate::swarm::tests::options;

    #[test]
    fn the_empty_trigger_set_hides_no_other() {
        let plan = options("0..1").plan;
        let generator = FaultInjectionGenerator::new(&plan, 1);
        let trial = |added| FaultSearchTrial {
            injections: added,
            seed: 0,
            entry: None,
        };
        let draw = &mut Draw::of(0, "test");
        let faulty = trial(generator.blind(draw));
        let plain = trial(Vec::new());
        let same = FindingIdentity::from(FindingSignature {
            check: CheckId::StuckClient,
            cause: "ended-late".to_owned(),
            hops: None,
        });
        for order in [[&plain, &faulty], [&faulty, &plain]] {
            let mut findings = FaultSearchFindings::default();
            for (seed, least) in (0..).zip(order) {
                if let Some(known) = findings.0.get(&same) {
                    assert!(known.without_known_sets(seed, least, COMMON).is_some());
                }
                let examined = vec![(same.clone(), Some(least.clone()))];
                findings.add(seed, FindingsWithMinimalTrial(examined));
            }
            assert_eq!(findings.0[&same].sets.len(), 2);
        }
    }

    #[test]
    fn a_crash_does_not_hide_one_at_another_site() {
        let options = options("0..1");
        let mut findings = FaultSearchFindings::default();
        for (seed, sites) in [(0, &["db.c"][..]), (1, &["aof.c", "db.c"])] {
            let trial = FaultSearchTrial {
                injections: Vec::new(),
                seed,
                entry: None,
            };
            let examined = sites
                .iter()
                .map(|site| (FindingIdentity::of_crash(site), Some(trial.clone())));
            findings.add(seed, FindingsWithMinimalTrial(examined.collect()));
        }
        let fuzzer = Fuzzer::new(&options.plan, options.version, 1, 0..2);
        let [find] = &findings.report(&options, &fuzzer)[..] else {
            panic!("the crashes have one signature");
        };
        assert_eq!((find.runs, find.first_seed.as_str()), (2, "0"));
        let files = Vec::from_iter(find.ways.iter().map(|way| find.path(way)));
        let expected = ["nothing.json", "nothing-2.json"].map(|name| find.folder().join(name));
        assert_eq!(files, expected);
    }
}
