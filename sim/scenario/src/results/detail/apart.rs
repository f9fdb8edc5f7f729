//! In which figures flagged and clean runs differ: how each figure is spread over the runs of both kinds.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::results::run::Verdict;

/// Binary digits of a value that are kept: it is exact to one per cent.
const DIGITS: u32 = 8;

/// The figures of flagged and of clean runs, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Apart(BTreeMap<String, Groups>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Groups {
    flagged: Values,
    clean: Values,
}

/// How many runs have which value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Values(BTreeMap<u64, u64>);

/// A figure in flagged runs, and in clean ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FigureApart {
    /// Its name, as in `rebound compare`.
    pub figure: String,
    /// The median of flagged runs, exact to one per cent.
    pub flagged_p50: u64,
    /// The median of clean runs.
    pub clean_p50: u64,
    /// Of all pairs of a flagged and a clean run, how many there are in which the flagged one has more.
    pub more: u64,
    /// How many there are in which it has less.
    pub less: u64,
}

impl Apart {
    /// Adds a figure of a run. One that could not be judged is of neither kind.
    pub fn add(&mut self, figure: &str, verdict: Verdict, value: u64) {
        if !self.0.contains_key(figure) {
            self.0.insert(figure.to_owned(), Groups::default());
        }
        let groups = self.0.get_mut(figure);
        let values = groups.and_then(|groups| match verdict {
            Verdict::Flagged => Some(&mut groups.flagged),
            Verdict::Clean => Some(&mut groups.clean),
            Verdict::Inconclusive => None,
        });
        if let Some(Values(counts)) = values {
            *counts.entry(rounded(value)).or_default() += 1;
        }
    }

    /// Adds what another has.
    pub fn merge(&mut self, other: Apart) {
        for (figure, Groups { flagged, clean }) in other.0 {
            let ours = self.0.entry(figure).or_default();
            ours.flagged.merge(flagged);
            ours.clean.merge(clean);
        }
    }

    /// The figures by name; none if all runs were of one kind.
    pub fn report(&self) -> Vec<FigureApart> {
        let both = self.0.iter().filter_map(|(figure, groups)| {
            let Groups { flagged, clean } = groups;
            Some(FigureApart {
                figure: figure.clone(),
                flagged_p50: flagged.median()?,
                clean_p50: clean.median()?,
                more: flagged.above(clean),
                less: clean.above(flagged),
            })
        });
        both.collect()
    }
}

impl Values {
    fn merge(&mut self, other: Values) {
        for (value, count) in other.0 {
            *self.0.entry(value).or_default() += count;
        }
    }

    /// The least value that at least half of them do not exceed.
    fn median(&self) -> Option<u64> {
        let half = self.0.values().sum::<u64>().div_ceil(2);
        let mut below = 0;
        let mut counts = self.0.iter();
        let median = counts.find(|(_, count)| {
            below += **count;
            below >= half
        });
        median.map(|(value, _)| *value)
    }

    /// The pairs with one of `others` in which ours is the greater one.
    fn above(&self, others: &Values) -> u64 {
        let mut theirs = others.0.iter().peekable();
        let mut below = 0_u64;
        let mut pairs = 0_u64;
        for (value, count) in &self.0 {
            while let Some((_, more)) = theirs.next_if(|(other, _)| *other < value) {
                below += more;
            }
            pairs = pairs.saturating_add(count.saturating_mul(below));
        }
        pairs
    }
}

/// Without what makes no difference, so that there are few values.
fn rounded(value: u64) -> u64 {
    let drop = (u64::BITS - value.leading_zeros()).saturating_sub(DIGITS);
    value >> drop << drop
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apart(flagged: &[u64], clean: &[u64]) -> Apart {
        let mut apart = Apart::default();
        for (verdict, values) in [(Verdict::Flagged, flagged), (Verdict::Clean, clean)] {
            for value in values {
                apart.add("x", verdict, *value);
            }
        }
        apart
    }

    #[test]
    fn pairs_are_counted_and_medians_found() {
        let [found] = &apart(&[5, 7, 9], &[5, 6, 1, 1]).report()[..] else {
            panic!("one figure");
        };
        assert_eq!((found.flagged_p50, found.clean_p50), (7, 1));
        // Of twelve pairs, two fives are equal and one is below six.
        assert_eq!((found.more, found.less), (10, 1));
        assert_eq!(apart(&[1, 2], &[]).report(), []);
    }

    #[test]
    fn parts_make_the_whole_and_values_are_exact_to_one_per_cent() {
        let mut sum = apart(&[5], &[1 << 40]);
        sum.merge(apart(&[7, 1], &[3]));
        assert_eq!(sum, apart(&[1, 5, 7], &[3, 1 << 40]));
        for value in [0, 1, 127, 128, 1_000_003, u64::MAX] {
            assert!(value - rounded(value) <= value / 100, "{value}");
        }
    }
}
