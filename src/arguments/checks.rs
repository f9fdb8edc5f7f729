//! Checks, as they are named on the command line.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use rebound_sim::results::CheckId;

/// Reads a check's name.
pub fn check_parser() -> impl TypedValueParser<Value = CheckId> {
    PossibleValuesParser::new(CheckId::ALL.map(CheckId::name))
        .map(|name| CheckId::named(&name).expect("only names of checks are possible"))
}
