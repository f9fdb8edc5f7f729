//! GitHub's annotations: workflow commands such as `::error file=a.json,line=3,title=…::…`.
//!
//! The runner reads them from both standard streams.

use rebound_sim::scenario::escape;

use super::report::{CiCase, CiReport};
use super::rule::{CiRule, Severity};
use crate::output::sanitize;

/// GitHub shows this many annotations of each level for a step, and silently drops the rest.
const MAX_PER_LEVEL: usize = 10;

/// The runner cuts off a longer message. It counts UTF-16 units (`AddIssue`, ExecutionContext.cs).
const MAX_MESSAGE_LENGTH: usize = 4096;

/// Returns one line for each annotation. Caveats come first within their level, so that no number of
/// cases displaces them.
pub fn lines(ci_report: &CiReport) -> String {
    let problems = |level: Severity| {
        let cases = ci_report.problems();
        let cases = cases.filter(|(rule, case)| case.level(*rule) == level);
        cases
            .map(|(rule, case)| format_annotation(level.into(), rule, case))
            .collect()
    };
    let resolved = ci_report.resolved().map(|case| {
        let shown = escape_message(&case.detail_lines().join("\n"));
        let title = escape_property(&escape(&case.context()));
        format!("::notice title={title}::{shown}\n")
    });
    let skipped: Vec<String> = ci_report
        .skipped()
        .map(|case| format!("skipped {}: {}", case.scenario, case.found))
        .collect();

    let title = ci_report.command;
    let warnings = &ci_report.warnings;
    [
        of_level("error", title, &[], problems(Severity::Error)),
        of_level("warning", title, warnings, problems(Severity::Warning)),
        of_level("notice", title, &skipped, resolved.collect()),
    ]
    .concat()
}

/// Returns the `caveats` and the annotations of the `cases`. If they are too many, the last line counts
/// the omitted ones.
fn of_level(kind: &str, title: &str, caveats: &[String], cases: Vec<String>) -> String {
    let title = escape_property(title);
    let annotate = |message: &str| format!("::{kind} title={title}::{}\n", escape_message(message));

    let mut annotations: Vec<String> = pack(caveats).iter().map(|text| annotate(text)).collect();
    annotations.extend(cases);

    let total = annotations.len();
    if total > MAX_PER_LEVEL {
        annotations.truncate(MAX_PER_LEVEL - 1);
        let more = total - annotations.len();
        annotations.push(annotate(&format!(
            "{more} more of {total} are not shown here: see the log"
        )));
    }
    annotations.concat()
}

/// Joins `caveats` into messages that the runner keeps whole. Only a caveat that is too long for any
/// message continues in the next one.
fn pack(caveats: &[String]) -> Vec<String> {
    let length = |text: &str| text.encode_utf16().count();

    let mut messages: Vec<String> = Vec::new();
    for piece in caveats.iter().flat_map(|caveat| split(&escape(caveat))) {
        match messages.last_mut() {
            Some(last) if length(last) + length(&piece) < MAX_MESSAGE_LENGTH => {
                last.push('\n');
                last.push_str(&piece);
            }
            Some(_) | None => messages.push(piece),
        }
    }
    messages
}

/// Cuts `text` into pieces that each fit into a message.
fn split(text: &str) -> Vec<String> {
    let mut pieces = Vec::new();
    let mut piece = String::new();
    let mut length = 0;
    for character in text.chars() {
        if length + character.len_utf16() > MAX_MESSAGE_LENGTH {
            pieces.push(std::mem::take(&mut piece));
            length = 0;
        }
        piece.push(character);
        length += character.len_utf16();
    }
    pieces.push(piece);
    pieces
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

    /// Returns the warnings that GitHub's runner keeps of a report with 12 drifted seeds.
    fn kept_warnings(caveats: &[String]) -> Vec<String> {
        let mut ci_report = CiReport::new("rebound check", ".");
        ci_report.cases = vec![failed("a.json", CiCaseStatus::Drifted); 12];
        ci_report.warnings = caveats.to_vec();

        let text = lines(&ci_report);
        let kept = text.lines().take(10).map(|line| {
            let message = line.splitn(3, "::").last().unwrap().replace("%0A", "\n");
            let units: Vec<u16> = message.encode_utf16().take(4096).collect();
            String::from_utf16(&units).unwrap()
        });
        kept.collect()
    }

    #[test]
    fn the_runner_keeps_each_caveat_beside_many_warnings() {
        let caveats: Vec<String> = (0..100)
            .map(|number| format!("caveat {number} {}.", "🙂".repeat(60)))
            .collect();
        let kept = kept_warnings(&caveats);

        assert_eq!(kept[..4].join("\n"), caveats.join("\n"));
        assert_eq!(kept[9], "7 more of 16 are not shown here: see the log");
    }

    #[test]
    fn a_long_caveat_continues_in_the_next_annotation() {
        let caveat = format!("a{}z", "🙂".repeat(3000));
        let kept = kept_warnings(std::slice::from_ref(&caveat));
        assert_eq!(kept[..2].concat(), caveat);
    }
}
