//! The wording of an audit's result, which the terminal, the HTML page and the CI formats share.

use itertools::Itertools;
use rebound_cli::render::document::{Document, fact};
use rebound_cli::render::text::format::{abridged, count, counts, grouped, share};
use rebound_real_jobs::audit::{
    AuditCoverage, AuditFinding, AuditReport, AuditVerdict, SourceFileCoverage, SuiteCoverage,
};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;

/// The most commands, scenarios or line ranges that a row lists, unless all are wanted.
const LISTED: usize = 12;

/// The longest description of a scenario that is printed, in bytes: about a dozen lines.
const MAX_OUTLINE: usize = 1_000;

/// Returns the result as a verdict, which selects the colour and the exit code, and as text.
pub fn verdict(report: &AuditReport) -> (Verdict, &'static str) {
    if report.verdict == AuditVerdict::NothingFound {
        (Verdict::Clean, "nothing found")
    } else if report.verdict != AuditVerdict::Worse {
        (Verdict::Inconclusive, "inconclusive")
    } else if report.baseline.is_some() {
        (Verdict::Flagged, "worse")
    } else {
        (Verdict::Flagged, "breaks a guarantee")
    }
}

/// Returns the verdict's text, with everything that qualifies it.
pub fn headline(report: &AuditReport) -> String {
    let mut text = verdict(report).1.to_owned();
    if report.regressions.is_empty() {
        if let Some(suspects) = name_suspects(report) {
            if report.verdict == AuditVerdict::NothingFound {
                "nothing confirmed".clone_into(&mut text);
            }
            text += &format!(", but suspected of {suspects}");
        }
        if let Some(suite) = &report.coverage.suite
            && let Some(why) = &suite.doubt
        {
            text += &format!("; {}", escape(why));
        }
    }

    let (reached, lines) = reached_changed_lines(report);
    if reached < lines {
        let missed = grouped(lines - reached);
        text += &format!("; {missed} of {} not reached", count(lines, "changed line"));
    }
    if !report.changed_replies.is_empty() {
        text += &format!(
            "; changed behaviour in {}",
            count(report.changed_replies.len() as u64, "command")
        );
    }
    if report.interrupted {
        text += " (interrupted)";
    }
    text
}

/// Names each symptom that is neither confirmed nor dismissed, with its seed.
fn name_suspects(report: &AuditReport) -> Option<String> {
    let unconfirmed = report.unconfirmed.iter();
    let unconfirmed = unconfirmed.map(|finding| (&finding.symptom, &finding.evidence.first_seed));
    let open = report.suspects.iter();
    let open = open.map(|suspect| (&suspect.symptom, &suspect.seed));

    let names = (unconfirmed.chain(open).unique_by(|(symptom, _)| *symptom))
        .map(|(symptom, seed)| format!("{symptom} in seed {seed}"))
        .join(" and ");
    (!names.is_empty()).then_some(names)
}

/// Returns the number of changed lines that a run reached, and that of all changed lines with code.
fn reached_changed_lines(report: &AuditReport) -> (u64, u64) {
    let files = &report.coverage.changed_lines;
    let reached = files.iter().map(|file| file.reached).sum();
    (reached, files.iter().map(|file| file.lines).sum())
}

/// Names the builds and the seeds.
pub fn subject(report: &AuditReport) -> String {
    let against = (report.baseline.iter()).map(|baseline| format!(" against {baseline}"));
    let against: String = against.collect();
    if report.coverage.suite.is_some() && report.coverage.runs == 0 {
        return format!("{}{against}, the test suite alone", report.server);
    }
    format!("{}{against}, seeds {}", report.server, report.seeds)
}

/// Returns the findings by their kind, each with its heading. Empty kinds are left out.
pub fn sections(report: &AuditReport) -> impl Iterator<Item = (&'static str, &[AuditFinding])> {
    let worse = if report.baseline.is_some() {
        "Regressions"
    } else {
        "Broken guarantees"
    };
    let sections = [
        (worse, &report.regressions[..]),
        ("Unconfirmed: too few seeds show these", &report.unconfirmed),
        ("Known hazards", &report.known),
        (
            "Improvements: only the baseline has these",
            &report.improvements,
        ),
    ];
    sections.into_iter().filter(|(_, list)| !list.is_empty())
}

/// Names a finding's symptom, and the known hazard that it looks like.
pub fn title(finding: &AuditFinding) -> String {
    match &finding.known_as {
        Some(hazard) => format!("{}, known as \"{hazard}\"", finding.symptom),
        None => finding.symptom.clone(),
    }
}

/// Says how often a finding occurred.
pub fn frequency(finding: &AuditFinding) -> String {
    let further = finding.evidence.seeds;
    let all = finding.seeds;
    if finding.evidence.suite_command.is_some() {
        return format!(
            "in seed {}, and in {} of {}",
            finding.evidence.run_seed,
            further.agree,
            count(further.tried, "further seed")
        );
    }

    let reverse = |seeds| match seeds {
        0 => String::new(),
        seeds => format!(" ({} showed the reverse)", grouped(seeds)),
    };
    let mut text = format!(
        "in {} of the audit{}, first in seed {}",
        count(all.agree, "seed"),
        reverse(all.disagree),
        finding.evidence.first_seed
    );
    if further.tried > 0 {
        text += &format!(
            "; again in {} of {} of that scenario{}",
            grouped(further.agree),
            count(further.tried, "further seed"),
            reverse(further.disagree)
        );
    }
    text
}

/// Describes the settings and the steps of a finding's scenario, or names its file if it is long.
pub fn steps(finding: &AuditFinding) -> String {
    let steps = match &finding.evidence.steps()[..] {
        [] if finding.evidence.suite_command.is_some() => "the test suite".to_owned(),
        [] => "no step and no fault".to_owned(),
        steps => steps.join("; "),
    };
    let mut text = match &finding.evidence.settings()[..] {
        [] => steps,
        settings => format!("with {}: {steps}", settings.join(", ")),
    };
    if text.len() > MAX_OUTLINE {
        text = count(finding.evidence.steps().len() as u64, "step");
        text.extend(
            finding
                .file
                .iter()
                .map(|file| format!(", in {}", escape(file))),
        );
    }
    if finding.evidence.unshrunk {
        text += " (not fully shrunk)";
    }
    text
}

/// Returns the rows that say what the audit covered. With `all`, no list is abridged.
pub fn coverage(report: &AuditReport, all: bool) -> Document {
    let coverage = &report.coverage;
    let list = |items: &[String]| {
        let shown = if all { items.len() } else { LISTED };
        abridged(&items[..shown.min(items.len())], items.len() as u64)
    };

    // What was run and compared.
    let mut rows = row("runs", describe_runs(report));
    if let Some(suite) = &coverage.suite {
        rows += suite_rows(suite, list);
    }
    if let Some(runs) = coverage.kept_runs {
        rows += row("corpus", format!("{} added", count(runs, "run")));
    }
    if let Some(replies) = coverage.compared_replies {
        rows += row(
            "replies",
            format!("{} compared after the same inputs", grouped(replies)),
        );
    }
    if let Some(commands) = coverage.compared_replicated {
        rows += row(
            "streams",
            format!("{} compared", count(commands, "replicated command")),
        );
    }

    // What the audit could not judge.
    let unjudged = coverage.judged_runs.iter().filter(|(_, runs)| **runs == 0);
    let unjudged: Vec<_> = unjudged.map(|(cause, _)| cause.clone()).collect();
    if !unjudged.is_empty() {
        rows += row(
            "not judged",
            format!("no run met the conditions for {}", list(&unjudged)),
        );
    }
    rows += row(
        "no check",
        "whether XREADGROUP, or XREAD with an ID or several keys, wakes up in time".to_owned(),
    );
    if !report.expected.is_empty() {
        let checks = counts(&report.expected);
        let text = format!("runs with findings that the injected faults can cause: {checks}");
        rows += row("expected", text);
    }
    if let Some(why) = &coverage.first_error {
        let runs = count(coverage.errors, "run");
        rows += row("no result", format!("{runs}, the first because {why}"));
    }
    if !coverage.skipped_scenarios.is_empty() {
        let names = list(&coverage.skipped_scenarios);
        rows += row("skipped", format!("a build cannot run {names}"));
    }
    // A symptom is masked if the baseline had already failed in another way.
    for (symptom, reason) in &report.masked {
        rows += row(
            "masked",
            format!("{symptom} could not be compared: {reason}"),
        );
    }

    // Which inputs were sent, and which source lines they reached.
    rows += row("commands", describe_command_coverage(coverage, list));
    if !coverage.hanging_inputs.is_empty() {
        rows += row(
            "hangs",
            format!(
                "not drawn, because both builds loop without end in it while writes are paused: {}",
                list(&coverage.hanging_inputs)
            ),
        );
    }
    // These inputs were drawn more often, because the baseline lacks them.
    if !coverage.preferred_inputs.is_empty() {
        rows += row("preferred", list(&coverage.preferred_inputs));
    }

    for file in &coverage.changed_lines {
        rows += row("patch", changed_lines(file, list));
    }
    for file in &coverage.files {
        let reached = share(file.reached, file.lines);
        let lines = grouped(file.lines);
        rows += row("lines", format!("{}: {reached} of {lines}", file.path));
    }
    rows
}

/// Returns the rows that say how much of the test suite was compared.
fn suite_rows(suite: &SuiteCoverage, list: impl Fn(&[String]) -> String) -> Document {
    let compared = format!(
        "{} on {}; {} of its {} replies compared",
        count(suite.tests, "test"),
        count(suite.servers, "server"),
        suite.compared_replies.map_or("none".to_owned(), grouped),
        grouped(suite.replies)
    );
    let unjudged = "the data, slots, disks and blocked clients of the suite's own servers";
    let mut rows = fact("suite", compared) + fact("not judged", unjudged);

    if !suite.varying_commands.is_empty() {
        let commands: Vec<_> = suite.varying_commands.iter().cloned().collect();
        rows += row(
            "varying",
            format!(
                "no change is listed for replies that reruns did not repeat or reach: {}",
                list(&commands)
            ),
        );
    }
    rows
}

fn row(label: &str, value: String) -> Document {
    fact(label, escape(&value))
}

fn describe_runs(report: &AuditReport) -> String {
    let coverage = &report.coverage;
    let builds = report.baseline.as_ref().map_or("", |_| " on each build");
    let mut text = format!("{}{builds}", grouped(coverage.runs));
    if !coverage.deployments.is_empty() {
        text += &format!(" ({})", counts(&coverage.deployments));
    }
    if let Some(runs) = coverage.skipped_baselines {
        text += &format!(
            ", except {} that reached no changed line and needed no baseline",
            grouped(runs)
        );
    }
    format!("{text}, {} finished", count(report.seeds.done, "seed"))
}

fn describe_command_coverage(
    coverage: &AuditCoverage,
    list: impl Fn(&[String]) -> String,
) -> String {
    let total = coverage.write_commands;
    let unsent = &coverage.unsent_commands;
    if coverage.runs == 0 && coverage.suite.is_some() {
        return "only those of the suite".to_owned();
    } else if total == 0 {
        return "only those of the scenarios' clients".to_owned();
    }

    let sent = grouped(total.saturating_sub(unsent.len() as u64));
    let text = format!("{sent} of {} sent", count(total, "write command"));
    if unsent.is_empty() {
        text
    } else {
        format!("{text}; not {}", list(unsent))
    }
}

/// Counts the changed lines of a file that ran, and gives those that did not to `list`.
pub fn changed_lines(file: &SourceFileCoverage, list: impl Fn(&[String]) -> String) -> String {
    if file.lines == 0 {
        return format!("{}: no changed line has code in this binary", file.path);
    }

    let reached = grouped(file.reached);
    let lines = count(file.lines, "changed line");
    let text = format!("{}: {reached} of {lines} reached", file.path);
    let ranges: Vec<_> = file
        .not_reached
        .iter()
        .map(|ends| ends.iter().dedup().join("-"))
        .collect();
    match &ranges[..] {
        [] => text,
        ranges => format!("{text}; not {}", list(ranges)),
    }
}

/// Returns a warning if the suite has failed, if a suspect is open, or if the audit says little about the patch.
pub fn caveat(report: &AuditReport) -> Option<String> {
    if let Some(why) = report
        .coverage
        .suite
        .as_ref()
        .and_then(|suite| suite.failure.as_ref())
    {
        return Some(escape(&format!("On the audited build, the suite {why}")));
    }

    // With a corpus, the setup of a seed depends on the first seed of the range.
    if let Some(suspect) = report.suspects.first()
        && report.coverage.kept_runs.is_none()
        && let Ok(seed) = suspect.seed.parse::<u64>()
    {
        return Some(format!(
            "To confirm or dismiss the suspect, repeat the audit with --seeds {seed}..{}.",
            seed.saturating_add(1)
        ));
    }

    let (reached, lines) = reached_changed_lines(report);
    (reached == 0 && lines > 0 && report.regressions.is_empty()).then(|| {
        "No run reached a line of the patch, so this audit says little about it.".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headline_names_an_unconfirmed_guarantee_unless_another_is_confirmed() {
        // The published package lacks this file, and its tests must still compile.
        let archive = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../tests/releases/69a27bf.tar.gz"
        );
        let mut tar = std::process::Command::new("tar");
        let stored = tar
            .args(["-xOzf", archive, "./audit.json"])
            .output()
            .unwrap();
        let mut report: AuditReport = serde_json::from_slice(&stored.stdout).unwrap();
        let seeds = serde_json::json!({"tried": 18, "agree": 1, "disagree": 0});
        let evidence = serde_json::json!({
            "why": "", "confirmed": false, "seeds": seeds, "first_seed": "0", "run_seed": "0",
            "scenario": {}, "options": "", "log": [],
        });
        let finding = serde_json::json!({
            "symptom": "server-crash", "breaks_guarantee": true, "seeds": seeds, "evidence": evidence,
        });
        (report.verdict, report.regressions) = (AuditVerdict::NothingFound, Vec::new());
        assert_eq!(headline(&report), "nothing found");
        report
            .unconfirmed
            .push(serde_json::from_value(finding).unwrap());
        assert_eq!(
            headline(&report),
            "nothing confirmed, but suspected of server-crash in seed 0"
        );
        assert_eq!(verdict(&report).0, Verdict::Clean);
        (report.verdict, report.regressions) = (AuditVerdict::Worse, report.unconfirmed.clone());
        assert_eq!(headline(&report), verdict(&report).1);
    }

    #[test]
    fn a_long_scenario_is_named_by_its_file_and_an_unshrunk_one_says_so() {
        use serde_json::json;
        let describe = |length: usize, unshrunk: bool| {
            let step = json!({"at": "1s", "do": {"crash": {"node": "a"}}});
            let timeline = vec![step; length];
            let seeds = json!({"tried": 6, "agree": 6, "disagree": 0});
            let evidence = json!({
                "why": "", "confirmed": true, "seeds": seeds, "first_seed": "0", "run_seed": "0",
                "scenario": {"timeline": timeline}, "unshrunk": unshrunk, "options": "", "log": [],
            });
            let finding = json!({
                "symptom": "server-crash", "breaks_guarantee": true, "seeds": seeds,
                "evidence": evidence, "file": "a.json",
            });
            steps(&serde_json::from_value(finding).unwrap())
        };
        assert_eq!(
            describe(510, true),
            "510 steps, in a.json (not fully shrunk)"
        );
        let short = describe(1, false);
        assert!(
            short.contains("crash") && !short.contains("shrunk"),
            "{short}"
        );
    }
}
