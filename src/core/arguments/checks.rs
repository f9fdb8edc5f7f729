//! Parsers for options that take a name from a fixed list, such as `--check`.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use rebound_sim::results::CheckId;

/// Returns a parser that accepts the name of any check.
pub fn check_parser() -> impl TypedValueParser<Value = CheckId> {
    one_of(CheckId::ALL, |check| check.name().into())
}

/// Returns a parser that accepts each of `all` by the name that `describe` gives it.
pub fn one_of<T: Copy + Send + Sync + 'static>(
    all: impl IntoIterator<Item = T>,
    describe: impl Fn(T) -> PossibleValue,
) -> impl TypedValueParser<Value = T> {
    let all: Vec<T> = all.into_iter().collect();
    let values: Vec<_> = all.iter().copied().map(describe).collect();

    PossibleValuesParser::new(values.clone()).map(move |name| {
        let index = values.iter().position(|value| value.matches(&name, false));
        all[index.expect("the name is a possible value")]
    })
}
