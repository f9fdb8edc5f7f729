//! GitHub's annotations: workflow commands such as `::error file=a.json,line=3,title=…::…`.
//!
//! The runner reads them from both standard streams.

use itertools::chain;
use rebound_sim::scenario::escape;

use super::report::{CiCase, CiReport};
use super::rule::{CiRule, Severity};
use crate::output::sanitize;

/// GitHub shows this many annotations of each level for a step, and silently drops the rest.
const MAX_PER_LEVEL: usize = 10;

/// Returns one line for each annotation. If a level has too many, its last line counts the omitted
/// ones.
pub fn lines(ci_report: &CiReport) -> String {
    let problems = [Severity::Error, Severity::Warning].map(|level| of_level(ci_report, level));
    let resolved = ci_report.resolved().take(MAX_PER_LEVEL);
    let resolved = resolved.map(|case| {
        let shown = escape_message(&case.detail_lines().join("\n"));
        let title = escape_property(&escape(&case.context()));
        format!("::notice title={title}::{shown}\n")
    });

    let skipped: Vec<String> = ci_report
        .skipped()
        .map(|case| format!("skipped {}: {}", case.scenario, case.found))
        .collect();
    let caveats = [
        combined("warning", ci_report.command, &ci_report.warnings),
        combined("notice", ci_report.command, &skipped),
    ];
    chain!(problems, resolved, caveats).collect()
}

/// Returns one annotation with all `messages`, so that GitHub's limit drops none of them.
fn combined(kind: &str, title: &str, messages: &[String]) -> String {
    if messages.is_empty() {
        return String::new();
    }
    let lines: Vec<String> = messages.iter().map(|message| escape(message)).collect();
    format!(
        "::{kind} title={}::{}\n",
        escape_property(title),
        escape_message(&lines.join("\n"))
    )
}

fn of_level(ci_report: &CiReport, level: Severity) -> String {
    let kind: &str = level.into();
    let mut cases: Vec<_> = ci_report.problems().collect();
    cases.retain(|(rule, case)| case.level(*rule) == level);
    let shown = match cases.len() {
        all if all <= MAX_PER_LEVEL => all,
        _ => MAX_PER_LEVEL - 1,
    };
    let mut lines: String = (cases.iter().take(shown))
        .map(|(rule, case)| format_annotation(kind, *rule, case))
        .collect();
    let more = cases.len() - shown;
    if more > 0 {
        let title = escape_property(ci_report.command);
        lines.push_str(&format!(
            "::{kind} title={title}::{more} more of {} are not shown here: see the log\n",
            cases.len()
        ));
    }
    lines
}

fn format_annotation(kind: &str, rule: CiRule, case: &CiCase) -> String {
    let mut properties = format!("file={}", escape_property(&case.place.file));
    if let Some((line, column)) = case.place.position {
        properties.push_str(&format!(",line={line},col={column}"));
    }
    let title = escape_property(&escape(&format!("{}: {}", rule.id(), case.context())));
    let mut message = vec![case.message()];
    message.extend(case.detail_lines());
    format!(
        "::{kind} {properties},title={title}::{}\n",
        escape_message(&message.join("\n"))
    )
}

/// Escapes the text after the second `::`.
fn escape_message(text: &str) -> String {
    let text = text
        .replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A");
    sanitize::lines(&text, &[]).into_owned()
}

/// Escapes a property value, which `:` and `,` would otherwise end.
fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::ci::location::SourceLocation;
    use crate::render::ci::report::{CiAssertionKind, CiCaseStatus};

    fn failed(file: &str, status: CiCaseStatus) -> CiCase {
        let place = SourceLocation {
            file: file.to_owned(),
            position: Some((3, 5)),
        };
        CiCase {
            status,
            version: Some("8.0.1".to_owned()),
            expected: "100% clean".to_owned(),
            ..CiCase::broken(CiAssertionKind::Expectation, place, "a, b: c".to_owned())
        }
    }

    #[test]
    fn values_and_messages_are_escaped() {
        let mut ci_report = CiReport::new("rebound check", ".");
        let file = "s/a,b:c%\n::error::x.json";
        ci_report.cases.push(failed(file, CiCaseStatus::Failed));
        assert_eq!(
            lines(&ci_report),
            "::error file=s/a%2Cb%3Ac%25%0A%3A%3Aerror%3A%3Ax.json,line=3,col=5,\
             title=expectation%3A s/a%2Cb%3Ac%25\\n%3A%3Aerror%3A%3Ax.json under 8.0.1::\
             expected 100%25 clean; found a, b: c\n"
        );
    }

    #[test]
    fn a_file_name_has_no_control_characters() {
        let mut ci_report = CiReport::new("rebound check", ".");
        let case = failed("a\x1b[2J\u{85}\u{202e}.json", CiCaseStatus::Failed);
        ci_report.cases.push(case);
        let text = lines(&ci_report);
        let start = r"::error file=a\u{1b}[2J\u{85}\u{202e}.json,";
        assert!(text.starts_with(start) && text.is_ascii(), "{text:?}");
    }

    #[test]
    fn the_last_annotation_counts_the_omitted_ones() {
        let mut ci_report = CiReport::new("rebound check", ".");
        for (count, lines_expected) in [(10, 10), (11, 10), (40, 10)] {
            ci_report.cases = vec![failed("a.json", CiCaseStatus::Failed); count];
            ci_report
                .cases
                .push(failed("a.json", CiCaseStatus::Drifted));
            let text = lines(&ci_report);
            let errors = text.lines().filter(|line| line.starts_with("::error "));
            assert_eq!(errors.count(), lines_expected);
            let warnings = text.lines().filter(|line| line.starts_with("::warning "));
            assert_eq!(warnings.count(), 1);
            let more = format!("::{} more of {count} are not shown", count - 9.min(count));
            assert_eq!(text.contains(&more), count > 10, "{text}");
        }
    }
}
