//! Sharding of a seed range across machines or processes.

use std::str::FromStr;

use derive_more::Display;
use rebound_sim::scenario::quoted;

use crate::seeds::Seeds;

/// Shard `K/N`: the `K`th of `N` nearly equal parts, counted from 1.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Display)]
#[display("{number}/{shard_count}")]
pub struct Shard {
    number: u64,
    shard_count: u64,
}

impl Shard {
    /// Creates shard `number` out of `of`.
    ///
    /// # Errors
    /// If `number` is not in `1..=of`.
    pub fn new(number: u64, of: u64) -> Result<Shard, String> {
        match (number, of) {
            (_, 0) => Err("expected at least one shard".to_owned()),
            (number, of) if (1..=of).contains(&number) => Ok(Shard {
                number,
                shard_count: of,
            }),
            _ => Err(format!(
                "there is no shard {number} of {of}: expected 1/{of} to {of}/{of}"
            )),
        }
    }

    /// Returns this shard's part of `whole`.
    ///
    /// # Errors
    /// If there are more shards than seeds.
    pub fn seeds(self, whole: &Seeds) -> Result<Seeds, String> {
        let count = whole.count();
        if self.shard_count > count {
            return Err(format!(
                "{} shards of {count} seeds ({whole}): expected at most {count}",
                self.shard_count
            ));
        }
        let from = |parts: u64| {
            let earlier_seeds =
                u128::from(count) * u128::from(parts) / u128::from(self.shard_count);
            whole.0.start + earlier_seeds as u64
        };
        Ok(Seeds(from(self.number - 1)..from(self.number)))
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let number = |text: &str| text.parse::<u64>().ok();
        let parts = text.split_once('/');
        match parts.and_then(|(part, of)| Some((number(part)?, number(of)?))) {
            Some((number, of)) => Shard::new(number, of),
            None => Err(format!(
                "expected K/N, such as 3/100 for the third of a hundred, found {}",
                quoted(text)
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_the_whole_and_nearly_equal() {
        for (whole, of) in [("0..10", 3), ("5..12", 7), ("0..18446744073709551615", 9)] {
            let whole: Seeds = whole.parse().expect("seeds");
            let mut next = whole.0.start;
            for number in 1..=of {
                let part = Shard::new(number, of).and_then(|shard| shard.seeds(&whole));
                let part = part.expect("a part");
                assert_eq!(part.0.start, next);
                let equal = whole.count() / of;
                assert!((equal..=equal + 1).contains(&part.count()), "{part}");
                next = part.0.end;
            }
            assert_eq!(next, whole.0.end);
        }
    }

    #[test]
    fn invalid_shards_are_explained() {
        for (text, part) in [
            ("3", "expected K/N"),
            ("a/4", "found \"a/4\""),
            ("0/4", "expected 1/4 to 4/4"),
            ("5/4", "there is no shard 5 of 4"),
            ("1/0", "at least one"),
        ] {
            let error = text.parse::<Shard>().expect_err(text);
            assert!(error.contains(part), "{text}: {error}");
        }
        let few: Seeds = "0..3".parse().expect("seeds");
        let shard: Shard = "4/4".parse().expect("a shard");
        assert!(shard.seeds(&few).is_err());
    }
}
