//! The values of `--accept` that state, for every failover, what may happen to some keys.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use rebound_scenario::results::{Cause, CheckId, Finding};
use rebound_scenario::scenario::programs::key_patterns::{MAX_DEPTH, key_pattern};
use rebound_scenario::scenario::programs::requests::RequestTrigger;
use strum::{EnumString, IntoStaticStr};

use super::{AcceptedFailure, ReasonKind};
use crate::catalogue::TrialCommand;
use crate::limits::LimitKind;
use crate::observation::TrialRun;

/// The most statements that are proposed for one finding, unless its keys have no common prefixes.
const MAX_PROPOSED: usize = 3;

/// A harm to the data of a key.
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum KeyHarm {
    DuplicateWrite,
    LostWrite,
    LostMessage,
}

impl KeyHarm {
    /// Returns the harm that a reason of this kind and cause is, or may be.
    pub fn of(kind: ReasonKind, cause: &str) -> Option<KeyHarm> {
        let is_loss = [
            ReasonKind::LOST_WRITE,
            ReasonKind::OldDataLost,
            ReasonKind::Limit(LimitKind::LostWrites),
        ];

        if is_loss.contains(&kind) {
            Some(Self::LostWrite)
        } else if kind == ReasonKind::Check(CheckId::LostMessage) {
            Some(Self::LostMessage)
        } else if kind == ReasonKind::Check(CheckId::DuplicateWrite)
            || cause == Cause::IdenticalRequests.name()
        {
            Some(Self::DuplicateWrite)
        } else {
            None
        }
    }

    pub fn of_finding(finding: &Finding) -> Option<KeyHarm> {
        KeyHarm::of(ReasonKind::Check(finding.check), &finding.cause)
    }
}

impl TrialRun {
    /// Returns the keys whose data a finding has harmed. An empty key stands for unknown ones.
    pub(crate) fn keys_of(&self, finding: &Finding) -> Vec<String> {
        if KeyHarm::of_finding(finding).is_none() {
            return Vec::new();
        }

        let mut keys = Vec::new();
        if let Some(clients) = &self.plan.visit
            && let Some(client) = finding.client_id()
            && let Some((number, _)) = finding.data.as_ref().and_then(|data| data.command)
        {
            keys = clients.written_keys(client, number);
        }
        if keys.is_empty() {
            keys.push(String::new());
        }
        keys
    }
}

/// The statement that some keys may suffer a harm: `HARM:KEY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyStatement {
    pub harm: KeyHarm,
    /// A whole key, in which `*` matches any text.
    pub pattern: String,
}

impl KeyStatement {
    pub fn covers(&self, harm: KeyHarm, key: &str) -> bool {
        // A label may go on after its pattern, so both get an end that no key has.
        let whole = |text: &str| format!("{text}\0");
        self.harm == harm && RequestTrigger::matches_label(&whole(&self.pattern), &whole(key))
    }

    /// Returns a few statements that cover `keys`, or none if one of those is unknown.
    pub fn covering(harm: KeyHarm, keys: &[&str]) -> Vec<KeyStatement> {
        if keys.contains(&"") {
            return Vec::new();
        }

        let mut patterns = BTreeSet::new();
        for depth in (1..=MAX_DEPTH).rev() {
            // A comma would separate two values of the option.
            let pattern_of = |key: &&str| key_pattern(key, depth).replace(',', "*");
            patterns = keys.iter().map(pattern_of).collect();
            if patterns.len() <= MAX_PROPOSED {
                break;
            }
        }

        let statement = |pattern| KeyStatement { harm, pattern };
        patterns.into_iter().map(statement).collect()
    }
}

impl fmt::Display for KeyStatement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", <&str>::from(self.harm), self.pattern)
    }
}

/// A value of `--accept` in `test`.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum TestAcceptance {
    Failure(AcceptedFailure),
    Keys(KeyStatement),
}

impl TestAcceptance {
    pub fn failure(&self) -> Option<&AcceptedFailure> {
        match self {
            Self::Failure(failure) => Some(failure),
            Self::Keys(_) => None,
        }
    }

    pub fn keys(&self) -> Option<&KeyStatement> {
        match self {
            Self::Failure(_) => None,
            Self::Keys(statement) => Some(statement),
        }
    }
}

impl FromStr for TestAcceptance {
    type Err = String;

    fn from_str(text: &str) -> Result<TestAcceptance, String> {
        let (name, pattern) = text.split_once(':').unwrap_or((text, ""));
        let name = name.trim();
        let Ok(harm) = name.parse() else {
            return AcceptedFailure::parse(text, TrialCommand::Test).map(Self::Failure);
        };

        let pattern = pattern.trim().to_owned();
        if pattern.is_empty() {
            return Err(format!(
                "expected a key after the check, as in {name}:cache:*"
            ));
        }
        Ok(Self::Keys(KeyStatement { harm, pattern }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_covers_whole_keys_and_one_harm() {
        for (value, key, is_covered) in [
            ("lost-write:cache:*", "cache:v2:17", true),
            ("lost-write:cache:v2:*", "cache:v2:17", true),
            ("lost-write:*:seen", "user:1:seen", true),
            ("lost-write:*:seen", "user:1:seen:at", false),
            ("lost-write:cache", "cache:1", false),
            ("lost-write:cache", "cache of orders", false),
            ("lost-write:Cache", "cache", false),
            ("duplicate-write:cache", "cache", false),
        ] {
            let accepted: TestAcceptance = value.parse().unwrap();
            let covers = accepted.keys().unwrap().covers(KeyHarm::LostWrite, key);
            assert_eq!(covers, is_covered, "{value}, {key}");
            assert_eq!(accepted.to_string(), value);
        }
        assert!("lost-write".parse::<TestAcceptance>().is_err());
    }

    #[test]
    fn proposed_statements_cover_their_keys() {
        let keys = ["a:1", "a:2", "b,c", "d:x", "d:y", "d:{z}:1"];
        let statements = KeyStatement::covering(KeyHarm::LostWrite, &keys);
        let patterns: Vec<&str> = statements.iter().map(|one| &*one.pattern).collect();
        assert_eq!(patterns, ["a:*", "b*c", "d:*"]);

        assert_eq!(KeyStatement::covering(KeyHarm::LostWrite, &["a", ""]), []);
    }
}
