//! What a search finds: each kind of finding, and each way to it, with a scenario that shows it.
//!
//! Ways are kept apart because the obvious one would hide the others: an operator who promotes a
//! replica makes two primaries, but so does one broken connection.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use rebound_sim::results::Same;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::SwarmOptions;
use super::hunt::{Hunt, Trial, Tried, kinds};
use crate::error::Error;
use crate::pool::Stop;
use crate::shrink;
use crate::verify::mismatch;

/// A kind of finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Find {
    /// What it is.
    pub same: Same,
    /// How many runs had it.
    pub runs: u64,
    /// The first seed of the search that had it, as a decimal string.
    pub first_seed: String,
    /// The ways to it, at least one; those that need least come first. None needs all that another
    /// does.
    pub ways: Vec<Way>,
}

/// A way to a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Way {
    /// The kinds of things that were added, such as `reset`. Without any one of the things, this
    /// seed does not show the finding, unless the search was stopped while it tried that. Empty if
    /// the scenario shows it by itself.
    pub needs: Vec<String>,
    /// The seed with which `scenario` shows it, as a decimal string.
    pub run_seed: String,
    /// The scenario with those things.
    pub scenario: Value,
}

impl Find {
    /// Where one of its ways is kept, such as `two-primaries-one-written/reset.json`.
    pub fn path(&self, way: &Way) -> PathBuf {
        self.folder().join(way.name() + ".json")
    }

    /// The folder of its ways.
    pub fn folder(&self) -> PathBuf {
        let mut name = format!("{}-{}", self.same.check.name(), self.same.cause);
        if let Some(hops) = &self.same.hops {
            name.push('-');
            name.extend(hops.split(' '));
        }
        PathBuf::from(name.to_ascii_lowercase())
    }
}

impl Way {
    /// What it needs, as one word: `clog+force`, or `nothing`.
    pub fn name(&self) -> String {
        if self.needs.is_empty() {
            "nothing".to_owned()
        } else {
            self.needs.join("+")
        }
    }

    /// Its scenario as a file's text.
    pub fn text(&self) -> String {
        shrink::text(&self.scenario)
    }
}

/// Looking for a way costs several runs. So of the runs with a common finding, this many are all
/// looked into, of the next as many every second, then every third, and so on.
const COMMON: u64 = 100;

/// Until a finding has this many ways, every run is looked into that none of them explains.
const FEW_WAYS: usize = 12;

type Needs = BTreeSet<&'static str>;

fn needs(trial: &Trial) -> Needs {
    (trial.added.iter().map(|thing| thing.feature.name())).collect()
}

/// The finds of a search so far.
#[derive(Default)]
pub(super) struct Finds(BTreeMap<Same, Known>);

struct Known {
    first_seed: u64,
    runs: u64,
    ways: BTreeMap<Needs, Trial>,
}

impl Known {
    /// Whether a run that added these things may have come another way than the known ones.
    fn lacks(&self, needs: &Needs) -> bool {
        !self.ways.keys().any(|way| way.is_subset(needs))
    }

    /// A seed's trial with every known way closed, if that is worth a look.
    fn otherwise(&self, seed: u64, trial: &Trial) -> Option<Trial> {
        let is_unexplained = self.ways.len() < FEW_WAYS && self.lacks(&needs(trial));
        if !is_unexplained && !seed.is_multiple_of(1 + self.runs / COMMON) {
            return None;
        }
        let mut rest = trial.clone();
        for way in self.ways.keys() {
            if way.is_subset(&needs(&rest)) {
                // The first things of a trial are those that it aims with.
                let mut names = rest.added.iter().map(|thing| thing.feature.name());
                let last = names.rfind(|name| way.contains(name))?;
                rest.added.retain(|thing| thing.feature.name() != last);
            }
        }
        Some(rest)
    }
}

/// The kinds of a run's findings, each with the least of its trial that is a new way to it.
pub(super) struct Examined(Vec<(Same, Option<Trial>)>);

impl Finds {
    /// Looks into the run of a seed, until `stop` is set. One with a new kind of finding is made
    /// again first, in a world of its own.
    ///
    /// # Errors
    /// If it has another trace then.
    pub(super) fn examine(
        &self,
        hunt: &Hunt,
        seed: u64,
        tried: &Tried,
        stop: &Stop,
    ) -> Result<Examined, Error> {
        let found = kinds(&tried.report);
        if found.iter().any(|same| !self.0.contains_key(same)) {
            let (once, again) = (&tried.report, hunt.report(&tried.trial)?);
            if again.trace_hash != once.trace_hash {
                let text = mismatch(tried.trial.seed, &once.trace_hash, &again.trace_hash);
                return Err(Error::Nondeterminism(text));
            }
        }
        // The findings of one run mostly ask about the same smaller runs.
        let mut smaller = vec![(tried.trial.clone(), found.clone())];
        let mut shows = |trial: &Trial, same: &Same| {
            let known = smaller.iter().position(|(one, _)| one.added == trial.added);
            if known.is_none() && stop.is_set() {
                return false;
            }
            let place = known.unwrap_or_else(|| {
                let found = hunt.report(trial).map(|report| kinds(&report));
                smaller.push((trial.clone(), found.unwrap_or_default()));
                smaller.len() - 1
            });
            smaller[place].1.contains(same)
        };
        let examined = found.into_iter().map(|same| {
            let rest = match self.0.get(&same) {
                None => Some(tried.trial.clone()),
                Some(known) => known.otherwise(seed, &tried.trial),
            };
            let rest = rest.filter(|rest| shows(rest, &same));
            let least = rest.map(|rest| rest.least(|fewer| shows(fewer, &same)));
            (same, least)
        });
        Ok(Examined(examined.collect()))
    }

    /// Takes in the run of a seed. In order of seeds.
    pub(super) fn add(&mut self, seed: u64, examined: Examined) {
        for (same, least) in examined.0 {
            let known = self.0.entry(same).or_insert_with(|| Known {
                first_seed: seed,
                runs: 0,
                ways: BTreeMap::new(),
            });
            known.runs += 1;
            let Some(trial) = least else { continue };
            let needs = needs(&trial);
            if known.lacks(&needs) {
                known.ways.retain(|way, _| !needs.is_subset(way));
                known.ways.insert(needs, trial);
            }
        }
    }

    pub(super) fn report(&self, options: &SwarmOptions, hunt: &Hunt) -> Vec<Find> {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|(_, known)| known.first_seed);
        let finds = all.into_iter().map(|(same, known)| {
            let ways = known.ways.iter().map(|(needs, trial)| Way {
                needs: needs.iter().map(|name| (*name).to_owned()).collect(),
                run_seed: trial.seed.to_string(),
                scenario: described(hunt.scenario(trial), same, trial.seed, options),
            });
            let mut ways: Vec<Way> = ways.collect();
            ways.sort_by_key(|way| way.needs.len());
            Find {
                same: same.clone(),
                runs: known.runs,
                first_seed: known.first_seed.to_string(),
                ways,
            }
        });
        finds.collect()
    }
}

/// The scenario under the behaviour of the search, and where it comes from.
fn described(mut scenario: Value, same: &Same, seed: u64, options: &SwarmOptions) -> Value {
    let (origin, behaviour) = (&options.plan.name, options.behaviour.name);
    scenario["description"] = json!(format!("With --seed {seed} it shows {same}."));
    scenario["source"] = json!(format!(
        "Found by rebound sweep --swarm in {origin}, under {behaviour}."
    ));
    scenario["behaviour"] = json!(options.behaviour.name_in_scenarios());
    scenario
}
