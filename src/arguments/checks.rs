//! The parser for `--check`.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use rebound_sim::results::CheckId;

/// Returns a parser that accepts the name of any check.
pub fn check_parser() -> impl TypedValueParser<Value = CheckId> {
    PossibleValuesParser::new(CheckId::ALL.map(CheckId::name))
        .map(|name| CheckId::named(&name).expect("only names of checks are possible"))
}
