//! An audit's symptom in a regression seed. A longer outage or another full resync changes neither
//! the verdict nor the checks of a run, so the seed also pins the amount.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;

use rebound_engine::Duration;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::finding_name::FindingName;
use crate::symptom::{Symptom, compared_amount};

/// The amount of an audit's symptom in one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinnedSymptom {
    /// The symptom, as an audit's report names it.
    pub name: String,
    /// A count, the nanoseconds of an outage, or 1 for a finding that occurs and 0 for one that does not.
    amount: u64,
    /// For `server-error`, the commands that get such an error. Entries of earlier releases lack them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    commands: Option<BTreeSet<String>>,
}

fn measured_symptom(name: &str) -> Option<Symptom> {
    Symptom::MEASURED
        .into_iter()
        .find(|symptom| symptom.name() == name)
}

/// Returns whether a run of `plan` has a finding with this name.
fn has_finding(name: FindingName<'_>, plan: &Plan, run: &RunReport) -> bool {
    let is_symptom = (run.findings.iter())
        .flat_map(|finding| Symptom::of(finding, plan, run, || None))
        .any(|symptom| symptom.finding_name() == Some(name));
    // A fault search names the cause of every check, and an audit only of some.
    is_symptom
        || run
            .findings
            .iter()
            .any(|finding| FindingName::new(finding.check, Some(&finding.cause)) == name)
}

impl PinnedSymptom {
    /// Returns whether `name` has the form of an audit's symptom.
    pub(crate) fn is_name(name: &str) -> bool {
        measured_symptom(name).is_some() || FindingName::parse(name).is_some()
    }

    /// Returns whether a run with the symptom `name` has no result.
    pub(crate) fn is_run_error(name: &str) -> bool {
        measured_symptom(name) == Some(Symptom::RunError)
    }

    /// Measures the symptom `name` in a run of `plan`.
    pub fn measure(name: &str, plan: &Plan, run: &RunReport) -> PinnedSymptom {
        let measured = measured_symptom(name);
        let amount = match (&measured, FindingName::parse(name)) {
            (Some(symptom), _) => compared_amount(symptom, run),
            (None, Some(finding)) => u64::from(has_finding(finding, plan, run)),
            (None, None) => 0,
        };

        let commands = match &run.real_servers {
            Some(servers) if measured == Some(Symptom::ServerError) => {
                Some(servers.failed_commands.clone())
            }
            Some(_) | None => None,
        };
        PinnedSymptom {
            name: name.to_owned(),
            amount,
            commands,
        }
    }

    /// Returns whether an audit would call neither amount worse than the other.
    pub(crate) fn agrees_with(&self, other: &PinnedSymptom) -> bool {
        if let (Some(commands), Some(other)) = (&self.commands, &other.commands) {
            return commands == other;
        }

        let low = self.amount.min(other.amount);
        let high = self.amount.max(other.amount);
        measured_symptom(&self.name).map_or(low == high, |symptom| !symptom.exceeds(high, low))
    }

    /// Compares this amount with an `earlier` one, within the margins of an audit. Returns `None`
    /// if both are zero, or if the symptom is a finding and no figure.
    pub(crate) fn compare_figure(&self, earlier: &PinnedSymptom) -> Option<Ordering> {
        measured_symptom(&self.name)?;
        match (self.amount, earlier.amount) {
            (0, 0) => None,
            (0, _) => Some(Ordering::Less),
            _ if self.agrees_with(earlier) => Some(Ordering::Equal),
            // Other commands fail now, so the symptom has not gone.
            _ if self.commands.is_some() => Some(Ordering::Greater),
            (now, before) => Some(now.cmp(&before)),
        }
    }
}

impl fmt::Display for PinnedSymptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PinnedSymptom {
            name,
            amount,
            commands,
        } = self;
        if let Some(commands) = commands {
            return write!(f, "{name} for {commands:?}");
        }
        match measured_symptom(name) {
            Some(Symptom::WriteOutage | Symptom::ReadOutage) => {
                write!(f, "{name} {}", Duration::millis(amount / 1_000_000))
            }
            Some(_) => write!(f, "{name} {amount}"),
            None if *amount == 0 => write!(f, "without {name}"),
            None => write!(f, "with {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_has_changed_only_beyond_the_margins_of_an_audit() {
        for (name, amounts, expected) in [
            (
                "write-outage",
                [2_400_000_000, 2_000_000_000],
                Some(Ordering::Equal),
            ),
            (
                "write-outage",
                [9_000_000_000, 2_000_000_000],
                Some(Ordering::Less),
            ),
            ("full-resyncs", [0, 1], Some(Ordering::Greater)),
            ("lost-writes", [1, 0], Some(Ordering::Less)),
            ("lost-writes", [0, 0], None),
            ("lasting no-primary", [1, 0], None),
        ] {
            let [earlier, now] = amounts.map(|amount| PinnedSymptom {
                commands: None,
                name: name.to_owned(),
                amount,
            });
            assert_eq!(now.compare_figure(&earlier), expected, "{earlier}, {now}");
        }
    }

    #[test]
    fn amounts_agree_within_the_margins_of_an_audit() {
        for (name, amounts, agree) in [
            ("write-outage", [2_000_000_000, 2_400_000_000], true),
            ("write-outage", [2_000_000_000, 2_500_000_000], false),
            ("lost-writes", [10, 23], true),
            ("lost-writes", [10, 24], false),
            ("lost-writes", [u64::MAX, u64::MAX], true),
            ("full-resyncs", [0, 1], false),
            ("lasting no-primary", [0, 1], false),
        ] {
            let [low, high] = amounts.map(|amount| PinnedSymptom {
                commands: None,
                name: name.to_owned(),
                amount,
            });
            assert_eq!(
                [low.agrees_with(&high), high.agrees_with(&low)],
                [agree; 2],
                "{low}, {high}"
            );
        }
    }
}
