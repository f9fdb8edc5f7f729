//! The one rule that tells a real difference from chance.
//!
//! Any edit gives each seed another trace, and so moves its harm up as often as down. A difference is
//! real if an exact test says that chance explains it in at most 5% of all cases. Harm is usually rare
//! and skewed, so a t test of its means would miss even a complete fix.

/// The two-sided p-value up to which a difference is real.
const LEVEL: f64 = 0.05;

/// The fewest seeds that can rule out chance, if they all agree.
pub const DECIDING_SEEDS: u64 = 6;

/// Applies the rule. A search among several figures has that many `tries` to be lucky.
fn rules_out_chance(p_value: f64, tries: usize) -> bool {
    p_value * tries as f64 <= LEVEL
}

/// The seeds whose two runs disagree about a finding. Seeds whose runs agree say nothing about the
/// direction of a change, so the test does not need them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct PairedVerdicts {
    /// The seeds with the finding only before the change.
    pub gone: u64,
    /// The seeds with the finding only after the change.
    pub new: u64,
}

impl PairedVerdicts {
    /// Returns the two-sided p-value of the sign test: the probability of so uneven a split, if
    /// each of these seeds were equally likely to go either way.
    pub fn p_value(&self) -> f64 {
        let seeds = self.gone.saturating_add(self.new);
        let fewer = self.gone.min(self.new);

        // This sums the binomial coefficients up to `fewer`, and divides by 2^seeds. Halving along
        // the way avoids overflow, and without `exp` every machine gets the same digits.
        let mut halvings_left = seeds;
        let mut coefficient = 1.0;
        let mut tail = 1.0;
        for taken in 0..fewer {
            coefficient = coefficient * (seeds - taken) as f64 / (taken + 1) as f64;
            tail += coefficient;
            while tail > 1.0 && halvings_left > 0 {
                coefficient /= 2.0;
                tail /= 2.0;
                halvings_left -= 1;
            }
        }
        while tail > 0.0 && halvings_left > 0 {
            tail /= 2.0;
            halvings_left -= 1;
        }

        f64::min(2.0 * tail, 1.0)
    }

    /// Returns whether chance does not explain the split, in either direction.
    pub fn is_significant(&self) -> bool {
        rules_out_chance(self.p_value(), 1)
    }

    /// Returns whether the finding is more frequent after the change.
    pub fn is_rise(&self) -> bool {
        self.is_rise_among(1)
    }

    /// Like [`is_rise`](Self::is_rise), for one of `tries` figures that are searched for any rise.
    pub fn is_rise_among(&self, tries: usize) -> bool {
        self.new > self.gone && rules_out_chance(self.p_value(), tries)
    }

    /// Like [`is_rise`](Self::is_rise), for something that one further seed has newly shown too.
    pub fn has_spread(&self) -> bool {
        self.is_rise() || (self.gone == 0 && self.new >= 2)
    }

    /// Returns whether the finding is rarer after the change.
    pub fn is_fall(&self) -> bool {
        self.gone > self.new && self.is_significant()
    }
}

/// The seeds of a sample that have some property. It serves where runs cannot be paired.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SeedShare {
    pub count: u64,
    pub of: u64,
}

impl SeedShare {
    /// Returns whether the property is more frequent here than in `other`, by Fisher's exact test.
    /// It is one of `tries` properties that are searched for any rise.
    pub fn exceeds(self, other: SeedShare, tries: usize) -> bool {
        let scaled = |count: u64, of: u64| u128::from(count) * u128::from(of);
        let is_larger = scaled(self.count, other.of) > scaled(other.count, self.of);
        is_larger && rules_out_chance(2.0 * self.upper_tail(other), tries)
    }

    /// Returns the probability that so many other `seeds` all lack the property, unless it is small
    /// enough to rule out chance.
    pub fn chance_of_miss(self, seeds: u64) -> Option<f64> {
        let share = self.count as f64 / self.of.max(1) as f64;
        let missed = (1.0 - share).powf(seeds as f64);
        (!rules_out_chance(missed, 1)).then_some(missed)
    }

    /// Returns the probability that this sample gets so many of the seeds with the property, or more.
    fn upper_tail(self, other: SeedShare) -> f64 {
        let or_more = 1.0 + self.weight_of_larger_counts(other);
        or_more / (or_more + other.weight_of_larger_counts(self))
    }

    /// Returns the probability of a larger count in this sample, as a multiple of that of its own.
    fn weight_of_larger_counts(self, other: SeedShare) -> f64 {
        let misses = self.of.saturating_sub(self.count);
        let other_misses = other.of.saturating_sub(other.count);

        let mut weight = 1.0;
        let mut sum = 0.0;
        for moved in 0..misses.min(other.count) {
            weight *= (misses - moved) as f64 / (self.count + moved + 1) as f64;
            weight *= (other.count - moved) as f64 / (other_misses + moved + 1) as f64;
            sum += weight;
        }
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn p_value(gone: u64, new: u64) -> f64 {
        PairedVerdicts { gone, new }.p_value()
    }

    #[test]
    fn p_values_match_a_count_of_all_outcomes() {
        for seeds in 0..=12_u32 {
            for gone in 0..=seeds {
                let fewer = gone.min(seeds - gone);
                let is_as_uneven = |outcome: &u32| {
                    let heads = outcome.count_ones();
                    heads.min(seeds - heads) <= fewer
                };
                let outcomes = 1_u32 << seeds;
                let expected = (0..outcomes).filter(is_as_uneven).count() as f64;

                let found = p_value(gone.into(), (seeds - gone).into()) * f64::from(outcomes);
                assert!((found - expected).abs() < 1e-9, "{gone} of {seeds}");
            }
        }
    }

    #[test]
    fn six_seeds_are_the_fewest_that_are_significant() {
        for (gone, new, expected) in [
            (0, 0, false),
            (5, 0, false),
            (6, 0, true),
            (0, 6, true),
            (7, 1, false),
            (8, 1, true),
        ] {
            let verdicts = PairedVerdicts { gone, new };
            assert_eq!(verdicts.is_significant(), expected, "{verdicts:?}");
        }
    }

    #[test]
    fn a_search_among_several_figures_needs_more_seeds() {
        let rise = |new| PairedVerdicts { gone: 0, new };
        assert!(rise(6).is_rise() && !rise(6).is_fall());
        assert!(!rise(7).is_rise_among(4));
        assert!(rise(8).is_rise_among(4));
    }

    #[test]
    fn shares_have_the_p_values_of_fishers_table() {
        let share = |count, of| SeedShare { count, of };
        assert!((share(4, 4).upper_tail(share(0, 4)) - 1.0 / 70.0).abs() < 1e-12);
        assert!((share(3, 4).upper_tail(share(1, 4)) - 17.0 / 70.0).abs() < 1e-12);

        assert!(share(148, 200).exceeds(share(74, 200), 1));
        assert!(!share(74, 200).exceeds(share(148, 200), 1));
        assert!(!share(84, 200).exceeds(share(74, 200), 1));
        assert!(share(900_000, 1_000_000).exceeds(share(10, 1_000_000), 1));
    }

    #[test]
    fn a_million_seeds_agree_with_the_normal_approximation() {
        // The standard deviation is 500, and 980 is 1.96 of them.
        assert!((p_value(500_980, 499_020) - 0.05).abs() < 0.001);
        assert!(p_value(500_000, 500_000) > 0.999);
        assert!(p_value(u64::MAX, 0) < f64::MIN_POSITIVE);
    }
}
