//! A sequential sign test, whose error rate holds however often its result is inspected.
//!
//! If two builds behave alike, each is equally likely to win a seed, whatever the distribution of
//! the figure. The evidence against that is a likelihood ratio, and so a martingale with mean 1. By
//! Ville's inequality, it ever reaches `t` with a probability of at most `1 / t`.

/// Returns the likelihood ratio of a coin with an unknown bias (Jeffreys prior) to a fair one.
pub(crate) fn evidence(wins: usize, losses: usize) -> f64 {
    let earlier_alike = (0..wins).chain(0..losses).enumerate();
    // A product would overflow in a long series of wins.
    let factors =
        earlier_alike.map(|(all, alike)| ((2 * alike + 1) as f64 / (all + 1) as f64).ln());
    factors.sum::<f64>().exp()
}

/// Returns the medians that `sorted` does not refute with the `required` evidence, or `None` if it
/// has too few values to refute any.
pub(crate) fn median_interval(sorted: &[i64], required: f64) -> Option<[i64; 2]> {
    let count = sorted.len();
    let refutes = |outside: &usize| evidence(*outside, count - outside) >= required;
    let outside = (0..count / 2).take_while(refutes).last()?;
    Some([sorted[outside], sorted[count - 1 - outside]])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_look_after_every_seed_keeps_the_error_rate() {
        // The probability of each number of wins, among the series that have not yet been stopped.
        let mut open = vec![1.0];
        for seeds in 1..=200 {
            let before = |wins: usize| open.get(wins).copied().unwrap_or(0.0);
            open = Vec::from_iter((0..=seeds).map(|wins| {
                let goes_on = evidence(wins, seeds - wins) < 20.0;
                f64::from(goes_on) * (before(wins) + before(wins.wrapping_sub(1))) / 2.0
            }));
        }
        let error = 1.0 - open.iter().sum::<f64>();
        assert!((0.015..=0.05).contains(&error), "{error}");
    }

    #[test]
    fn an_interval_needs_enough_values_and_narrows_with_more() {
        let interval = |count| median_interval(&Vec::from_iter(0..count), 20.0);
        assert_eq!(
            [0, 6, 7, 12].map(interval),
            [None, None, Some([0, 6]), Some([1, 10])]
        );
    }
}
