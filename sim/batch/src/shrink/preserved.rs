//! The test of whether a variation of a run still fails as the original did.

use rebound_sim::results::{CheckId, Finding, FindingSignature, RunReport};

/// A finding to look for in other runs.
#[derive(Clone, Debug)]
pub(crate) struct PreservedFinding {
    pub(crate) signature: FindingSignature,
    /// A program's failure that must recur too. A signature does not tell an assertion from a crash
    /// at start-up.
    failure: Option<Vec<String>>,
}

impl PreservedFinding {
    pub(crate) fn of(finding: &Finding) -> PreservedFinding {
        PreservedFinding {
            signature: FindingSignature::of(finding),
            failure: program_failure(finding),
        }
    }

    /// Also requires the first failure of a program in `report`, if it has one.
    pub(super) fn require_program_failure(&mut self, report: &RunReport) {
        self.failure = report.findings.iter().find_map(program_failure);
    }

    pub(crate) fn recurs_in(&self, report: &RunReport) -> bool {
        let mut failures = report.findings.iter().filter_map(program_failure);
        self.signature.find(report).is_some()
            && (self.failure.as_ref()).is_none_or(|wanted| failures.any(|other| other == *wanted))
    }
}

fn program_failure(finding: &Finding) -> Option<Vec<String>> {
    (finding.check == CheckId::ProgramFailed).then(|| stable_parts(&finding.why))
}

/// Returns the first sentence, which has the program and its exit status, and the words of its
/// message. Words with digits are left out, because counts, times and IDs change as a run shrinks.
fn stable_parts(why: &str) -> Vec<String> {
    let (exit, message) = why.split_once(". ").unwrap_or((why, ""));
    let words = message
        .split(|char: char| !char.is_alphanumeric() && char != '-')
        .filter(|word| !word.is_empty() && !word.contains(char::is_numeric));
    [exit].into_iter().chain(words).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_numbers_of_a_message_may_change() {
        let original = stable_parts("app exited with code 1. 12:00:07 lost jobs [3, 4] of 9f-ab");
        for (other, is_same) in [
            (
                "app exited with code 1. 12:00:01 lost jobs [1] of cd-e0",
                true,
            ),
            (
                "app exited with code 2. 12:00:07 lost jobs [3, 4] of 9f-ab",
                false,
            ),
            ("app exited with code 1. 12:00:07 connection reset", false),
        ] {
            assert_eq!(stable_parts(other) == original, is_same, "{other}");
        }
    }
}
