//! Probabilities as integers.

/// A probability in units of 2⁻⁶⁴.
///
/// An event occurs if a draw is below it, so raising a probability only ever adds events.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Probability(u64);

impl Probability {
    /// Probability zero.
    pub const NEVER: Probability = Probability(0);

    /// Converts parts per million. A million or more gives 1 − 2⁻⁶⁴.
    pub const fn per_million(parts: u32) -> Probability {
        if parts >= 1_000_000 {
            return Probability(u64::MAX);
        }
        Probability(((parts as u128) << 64).div_euclid(1_000_000) as u64)
    }

    /// Returns the number of draws for each one in which the event occurs, rounded down.
    pub fn one_in(self) -> u64 {
        u64::MAX.checked_div(self.0).unwrap_or(u64::MAX)
    }

    /// Returns the probability in units of 2⁻⁶⁴, for comparison with raw draws.
    #[inline]
    pub const fn raw(self) -> u64 {
        self.0
    }
}
