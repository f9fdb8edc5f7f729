//! The differences that an audit has seen, and has not finished examining.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rebound_batch::symptom::Symptom;
use rebound_pool::pool::lock;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A symptom that only the audited build had in a run, and that is neither confirmed nor dismissed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OpenSuspect {
    /// The name of the symptom.
    pub symptom: String,
    /// The seed of the audit that has it, as a decimal string.
    pub seed: String,
}

/// The most serious open symptom of each unfinished seed.
#[derive(Default)]
pub(super) struct OpenSuspects(Mutex<BTreeMap<u64, Symptom>>);

impl OpenSuspects {
    pub(super) fn set(&self, seed: u64, symptom: Option<&Symptom>) {
        match symptom {
            Some(symptom) => lock(&self.0).insert(seed, symptom.clone()),
            None => lock(&self.0).remove(&seed),
        };
    }

    /// Returns the wanted suspects, the most serious first.
    pub(super) fn list(&self, is_wanted: impl Fn(&Symptom) -> bool) -> Vec<OpenSuspect> {
        let by_seed = lock(&self.0);
        let mut lowest_seeds = BTreeMap::new();
        for (seed, symptom) in by_seed.iter().filter(|(_, symptom)| is_wanted(symptom)) {
            lowest_seeds.entry(symptom).or_insert(seed);
        }

        let suspects = lowest_seeds.into_iter().map(|(symptom, seed)| OpenSuspect {
            symptom: symptom.name(),
            seed: seed.to_string(),
        });
        suspects.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_serious_suspect_comes_first_until_its_seed_ends() {
        let suspects = OpenSuspects::default();
        let seeds = || Vec::from_iter(suspects.list(|_| true).into_iter().map(|open| open.seed));
        suspects.set(3, Some(&Symptom::WriteOutage));
        suspects.set(4, Some(&Symptom::RunError));
        suspects.set(5, Some(&Symptom::RunError));
        assert_eq!(seeds(), ["4", "3"]);

        suspects.set(4, None);
        assert_eq!(seeds(), ["5", "3"]);
    }
}
