//! Rule definitions for CI output such as SARIF: one for each kind of failure that is reported.

use itertools::chain;
use rebound_sim::results::CheckId;
use strum::IntoStaticStr;

/// A rule that a case can violate.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum CiRule {
    /// A check has no finding.
    Check(CheckId),
    /// A regression seed gives its recorded result.
    Regression,
    /// A regression seed gives its recorded trace hash.
    Drift,
    /// A scenario's expectation holds.
    Expectation,
    /// The result is conclusive.
    Inconclusive,
    /// The input files are valid.
    File,
    /// The command finishes.
    Command,
    /// An audited build is no worse than its baseline.
    Worse,
}

/// The severity of a violation.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Severity {
    Error,
    Warning,
}

/// The manual's explanation of each check, under a third-level heading.
const CHECKS_PAGE: &str = include_str!("../../docs/results.md");

impl CiRule {
    /// Returns every rule, in the order of SARIF's rule indices.
    pub fn all() -> impl Iterator<Item = CiRule> {
        let other_rules = [
            CiRule::Regression,
            CiRule::Drift,
            CiRule::Expectation,
            CiRule::Inconclusive,
            CiRule::File,
            CiRule::Command,
            CiRule::Worse,
        ];
        chain!(CheckId::ALL.map(CiRule::Check), other_rules)
    }

    /// Returns the rule's stable ID.
    pub fn id(self) -> &'static str {
        if let CiRule::Check(check) = self {
            check.name()
        } else {
            self.into()
        }
    }

    pub const fn level(self) -> Severity {
        match self {
            CiRule::Check(CheckId::BudgetExceeded | CheckId::NotSimulated | CheckId::NotJudged)
            | CiRule::Drift
            | CiRule::Inconclusive => Severity::Warning,
            CiRule::Check(_)
            | CiRule::Regression
            | CiRule::Expectation
            | CiRule::File
            | CiRule::Command
            | CiRule::Worse => Severity::Error,
        }
    }

    /// Describes a violation in one sentence.
    pub const fn summary(self) -> &'static str {
        match self {
            CiRule::Check(check) => check.description().summary,
            CiRule::Regression => "A regression seed does not give its recorded result.",
            CiRule::Drift => "A regression seed has a different trace, but does not fail.",
            CiRule::Expectation => "A scenario does not meet its expectation.",
            CiRule::Inconclusive => "The command was stopped before the result was known.",
            CiRule::File => "A scenario or an entry of the regression file cannot be used.",
            CiRule::Command => "The command did not finish.",
            CiRule::Worse => "An audited build fails over worse than its baseline.",
        }
    }

    /// Returns self-contained Markdown that explains a violation and what to do about it.
    pub fn help(self) -> String {
        let advice = match self {
            CiRule::Check(check) => {
                return check_help(check).unwrap_or_else(|| self.summary().into());
            }
            CiRule::Regression => {
                "The verdict or the findings differ from the entry in `regressions.json`, or a \
                 harm is new or has clearly grown. Run the replay command to see why. If the new \
                 result is correct, record it with `rebound check --keep`."
            }
            CiRule::Drift => {
                "The trace differs from the entry in `regressions.json`, which is expected after a \
                 change to the scenario or to the model version. The result names any other \
                 difference. Record the new run with `rebound check --keep`."
            }
            CiRule::Expectation => {
                "At least one seed contradicts an entry of the scenario's `expect` list. Run the \
                 replay command to see that seed, then correct the configuration or the \
                 expectation."
            }
            CiRule::Inconclusive => {
                "A time limit or an interrupt ended the command early. Raise `--max-time`, or use \
                 `--resume FILE` to continue a sweep where it stopped."
            }
            CiRule::File => {
                "The message names the invalid value and its position. `rebound schema scenario` \
                 and `rebound schema regressions` print the file formats."
            }
            CiRule::Command => {
                "The message gives the error that ended the command. `rebound --help` lists the \
                 exit codes."
            }
            CiRule::Worse => {
                "On several seeds of one scenario, it had a longer outage, more full resyncs, more \
                 lost writes, or a step or run that failed. Run the replay command with each build \
                 to see where they diverge."
            }
        };
        format!("{} {advice}", self.summary())
    }
}

/// Returns a check's section of the manual, without its heading.
fn check_help(check: CheckId) -> Option<String> {
    let (_, rest) = CHECKS_PAGE.split_once(&format!("\n### {}\n", check.name()))?;
    let section = rest.split("\n##").next()?;
    Some(strip_relative_links(section.trim()))
}

/// Replaces each link into the manual with its text, because the target does not exist where the
/// help is displayed.
fn strip_relative_links(markdown: &str) -> String {
    let mut stripped = String::new();
    let mut rest = markdown;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((prefix, text)) = before.rsplit_once('[')
        && let Some((target, tail)) = after.split_once(')')
    {
        if target.contains("://") {
            stripped.push_str(&rest[..rest.len() - tail.len()]);
        } else {
            stripped.extend([prefix, text]);
        }
        rest = tail;
    }
    stripped + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn the_documentation_has_every_rule_of_its_own() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/formats.md");
        let page = std::fs::read_to_string(path).expect("a page");
        for rule in CiRule::all() {
            let level = match rule.level() {
                Severity::Error => "error",
                Severity::Warning => "warning",
            };
            let row = format!("| `{}` | {level} |", rule.id());
            match rule {
                CiRule::Check(_) => {}
                CiRule::Regression
                | CiRule::Drift
                | CiRule::Expectation
                | CiRule::Inconclusive
                | CiRule::File
                | CiRule::Command
                | CiRule::Worse => assert!(page.contains(&row), "{row}"),
            }
        }
    }

    #[test]
    fn every_rule_has_a_unique_id_and_help_beyond_its_summary() {
        let mut ids: Vec<_> = CiRule::all().map(CiRule::id).collect();
        ids.sort_unstable();
        let many = ids.len();
        ids.dedup();
        assert_eq!(ids.len(), many);
        for rule in CiRule::all() {
            let help = rule.help();
            assert!(help.len() > rule.summary().len() + 50, "{help}");
            assert!(!help.contains(".md)"), "{help}");
        }
    }

    #[test]
    fn only_relative_links_are_stripped() {
        let markdown = "See [`a`](a.md#b), x[0] and [c](https://c.example/d) (or [e](../e.md)).";
        let stripped = "See `a`, x[0] and [c](https://c.example/d) (or e).";
        assert_eq!(strip_relative_links(markdown), stripped);
    }
}
