//! A limit that a drill exceeds.

use derive_more::Display;
use rebound_trial::limits::LimitKind;
use serde::{Deserialize, Serialize};

/// A limit and its value. It is displayed and stored as an option, such as `--max-outage 5s`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Display)]
#[serde(into = "String", try_from = "String")]
#[display("{} {value}", kind.option())]
pub struct ExceededLimit {
    pub kind: LimitKind,
    pub value: String,
}

impl From<ExceededLimit> for String {
    fn from(limit: ExceededLimit) -> String {
        limit.to_string()
    }
}

impl TryFrom<String> for ExceededLimit {
    type Error = &'static str;

    fn try_from(stored: String) -> Result<ExceededLimit, Self::Error> {
        const EXPECTED: &str = "expected a limit, such as \"--max-outage 5s\"";
        let (option, value) = stored.split_once(' ').ok_or(EXPECTED)?;
        Ok(ExceededLimit {
            kind: option.parse().map_err(|_| EXPECTED)?,
            value: value.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_stored_option_is_read_as_its_kind_and_stored_unchanged() {
        for (stored, kind) in [
            ("--max-outage 5s", LimitKind::Outage),
            ("--max-failed-calls 3", LimitKind::FailedCalls),
            ("--max-lost-writes 0", LimitKind::LostWrites),
            ("--max-errors 1", LimitKind::Errors),
        ] {
            let limit: ExceededLimit = from_value(json!(stored)).unwrap();
            assert_eq!(limit.kind, kind);
            assert_eq!(json!(limit), stored);
        }

        assert!(from_value::<ExceededLimit>(json!("--max-outages 5")).is_err());
    }
}
