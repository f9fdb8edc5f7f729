//! Formatting of numbers, durations, paragraphs and the rows of a summary.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rebound_batch::explain::RunExplanation;
use rebound_sim::real::RealServersReport;
use rebound_sim::results::{
    BounceCounts, CallCounts, Cause, Causes, CheckId, ClientCounts, CommandCounts, Finding,
    JudgedExtent, MODEL, RedirectCounts, ResyncCounts, RunReport, ScenarioTestTotals, SweepReport,
    UnjudgedRepeatKind, Verdict, WriteCounts,
};
use rebound_sim::scenario::{escape, shell_word, truncate};
use rebound_sim::valkey::Behaviour;
use rebound_view::{ClientStateReport, StoryLine};
use textwrap::core::display_width;

use super::table::TextAlign::Left;
use crate::output::{Output, Style};
use crate::render::document::{Document, VALUE_COLUMN, fact};
use crate::render::text::width;

pub use rebound_view::{count, grouped, short_span};

/// Wraps `text` into indented lines that fit the terminal.
pub fn wrap(text: &str, indent: &str) -> String {
    wrap_to(text, indent, width::text())
}

/// Wraps `text` for lines that the caller indents by `indent` columns. Without a terminal it stays
/// on one line, because programs read the output line by line.
pub fn wrap_hanging(text: &str, indent: usize) -> Cow<'_, str> {
    let room = width::table().saturating_sub(indent);
    if room < MIN_TEXT_COLUMNS || text.len() <= room || display_width(text) <= room {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(wrap_to(text, "", room))
    }
}

/// Narrower text would have one word on each line.
pub(super) const MIN_TEXT_COLUMNS: usize = 24;

/// Wraps `text` into indented lines of at most `width` columns. A longer word, such as a path, is
/// never broken.
pub fn wrap_to(text: &str, indent: &str, width: usize) -> String {
    let options = textwrap::Options::new(width)
        .initial_indent(indent)
        .subsequent_indent(indent)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    // GitHub's runner takes a line that begins with `::` for a command, so no break comes before that.
    const NO_BREAK_SPACE: char = '\u{a0}';
    let text = text
        .split_whitespace()
        .join(" ")
        .replace(" ::", &format!("{NO_BREAK_SPACE}::"));
    textwrap::wrap(&text, options)
        .join("\n")
        .replace(NO_BREAK_SPACE, " ")
        + "\n"
}

/// Formats a rate with three significant digits, such as `12.3k` or `4.56M`.
pub fn rate(per_second: f64) -> String {
    let (scaled, unit) = match per_second {
        r if r >= 1e9 => (r / 1e9, "G"),
        r if r >= 1e6 => (r / 1e6, "M"),
        r if r >= 1e3 => (r / 1e3, "k"),
        r => (r, ""),
    };
    match scaled {
        s if s >= 100.0 => format!("{s:.0}{unit}"),
        s if s >= 10.0 => format!("{s:.1}{unit}"),
        s => format!("{s:.2}{unit}"),
    }
}

/// Returns the verdict's name in its colour.
pub fn verdict(out: &Output, verdict: Verdict) -> String {
    out.paint(Style::of_verdict(verdict), verdict.name())
}

/// Returns one line of a summary.
pub fn row(label: &str, value: &str) -> String {
    format!("  {}{value}\n", Left.pad(label, VALUE_COLUMN - 2))
}

/// Like [`row`], but wraps a long value.
pub fn wrapped_row(label: &str, value: &str) -> String {
    labelled(&format!("  {label}"), VALUE_COLUMN, value)
}

/// Returns `label`, followed by `value` wrapped so that its lines start at `column`.
pub fn labelled(label: &str, column: usize, value: &str) -> String {
    let lines = wrap(value, &" ".repeat(column));
    format!("{}{}\n", Left.pad(label, column), lines.trim())
}

/// Returns the rows of a run's or a sweep's figures. Rows of zeros need `all`.
pub fn figure_rows(all: bool, figures: &RunOrSweepMetrics<'_>) -> Document {
    let mut rows = figures.rows().to_vec();
    let full = figures.resyncs.values().map(ResyncCounts::full).sum();
    rows.push(("resyncs", full, resyncs(figures.resyncs)));

    let mut document = Document::default();
    for (label, amount, value) in rows {
        if all || amount > 0 {
            document += fact(label, value);
        }
        if all && label == "redirects" {
            document += fact("per command", histogram(figures.hops));
        }
    }
    document
}

/// Returns the count of one cause in a run or a sweep, if it occurred.
pub(super) fn count_of_cause<T>(causes: &Causes<T>, cause: Cause) -> Option<&T> {
    causes.get(cause.check().name())?.get(cause.name())
}

/// Returns `true` if a finding of the check with this name makes a run inconclusive.
pub fn is_inconclusive(name: &str) -> bool {
    CheckId::named(name).is_some_and(CheckId::is_inconclusive)
}

/// Returns `true` if these counts of findings show that something was not judged. The verdict does
/// not tell, because a flagged run can be incomplete too.
pub fn has_unjudged_parts(findings: &BTreeMap<String, u64>) -> bool {
    findings
        .iter()
        .any(|(name, count)| *count > 0 && is_inconclusive(name))
}

/// The figures that a run and a sweep have in common.
pub struct RunOrSweepMetrics<'a> {
    pub(super) clients: &'a ClientCounts,
    pub(super) commands: &'a CommandCounts,
    pub(super) writes: &'a WriteCounts,
    pub(super) hops: &'a RedirectCounts,
    pub(super) bounces: &'a BounceCounts,
    pub(super) errors: BTreeMap<String, u64>,
    resyncs: &'a BTreeMap<String, ResyncCounts>,
    judged_losses: JudgedExtent,
    writes_at_risk: u64,
    /// The writes that may or may not be duplicates, or `None` if duplicates were not judged.
    possible_duplicates: Option<u64>,
    /// True if a count of zero redirects may only mean that Rebound missed them.
    has_unjudged_parts: bool,
    /// True if real clients took part, whose callers can get errors that the wire does not show.
    has_real_clients: bool,
    calls: Option<CallCounts>,
}

impl<'a> RunOrSweepMetrics<'a> {
    /// Names the redirects that commands failed with, if `explanation` has observed all of them.
    pub fn explained(mut self, explanation: &RunExplanation) -> Self {
        let observed = &explanation.redirect_errors;
        if self.errors.get("REDIRECT") == Some(&observed.values().sum()) {
            self.errors.remove("REDIRECT");
            self.errors.extend(observed.clone());
        }
        self
    }

    /// Adds the writes that were at risk when a run ended.
    pub fn with_risk(self, writes_at_risk: u64) -> Self {
        RunOrSweepMetrics {
            writes_at_risk,
            ..self
        }
    }

    /// Returns the number of lost writes, unless a zero is not known to be final.
    pub fn lost_writes(&self) -> Option<u64> {
        let lost = self.judged_losses.known(self.writes.lost)?;
        (lost > 0 || self.writes_at_risk == 0).then_some(lost)
    }

    fn describe_commands(&self) -> String {
        let CommandCounts {
            issued,
            served,
            failed,
            unfinished,
        } = *self.commands;
        let mut text = format!("{} issued, {} served", grouped(issued), grouped(served));
        for (number, word) in [(failed, "failed"), (unfinished, "unfinished")] {
            if number > 0 || !self.has_real_clients {
                text += &format!(", {} {word}", grouped(number));
            }
        }

        match self.calls {
            _ if !self.has_real_clients => text,
            Some(calls) => format!(
                "{text}; {} of {} failed",
                grouped(calls.failed),
                count(calls.started, "call")
            ),
            None => format!("{text}; failed calls: unknown"),
        }
    }

    pub fn of_run(report: &'a RunReport) -> RunOrSweepMetrics<'a> {
        let extent = |check| JudgedExtent::of_run(check, report);
        let identical = count_of_cause(&report.causes, Cause::IdenticalRequests);
        let unconfirmed = report
            .traffic
            .iter()
            .flat_map(|traffic| &traffic.unjudged_repeats)
            .filter(|repeat| repeat.kind == UnjudgedRepeatKind::UnconfirmedTransaction);
        let possible_duplicates =
            identical.map_or(0, |count| count.findings) + unconfirmed.count() as u64;

        RunOrSweepMetrics {
            clients: &report.clients,
            commands: &report.commands,
            writes: &report.writes,
            hops: &report.hops,
            bounces: &report.bounces,
            errors: report.errors.clone(),
            resyncs: &report.resyncs,
            judged_losses: extent(CheckId::LostWrite),
            writes_at_risk: report.harm.as_ref().map_or(0, |harm| harm.writes_at_risk),
            possible_duplicates: (extent(CheckId::DuplicateWrite) != JudgedExtent::Nothing)
                .then_some(possible_duplicates),
            has_unjudged_parts: has_unjudged_parts(&report.findings_total),
            has_real_clients: !report.traffic.is_empty(),
            calls: report.calls,
        }
    }

    pub fn of_sweep(report: &'a SweepReport) -> RunOrSweepMetrics<'a> {
        let extent = |check| JudgedExtent::of_sweep(check, report);
        let identical = count_of_cause(&report.causes, Cause::IdenticalRequests);
        RunOrSweepMetrics {
            clients: &report.clients,
            commands: &report.commands,
            writes: &report.writes,
            hops: &report.hops,
            bounces: &report.bounces,
            errors: report.errors.clone(),
            resyncs: &report.resyncs,
            judged_losses: extent(CheckId::LostWrite),
            writes_at_risk: 0,
            possible_duplicates: (extent(CheckId::DuplicateWrite) != JudgedExtent::Nothing)
                .then_some(identical.map_or(0, |count| count.findings)),
            has_unjudged_parts: has_unjudged_parts(&report.findings),
            has_real_clients: super::programs::options(&report.overrides).is_some(),
            calls: None,
        }
    }

    /// Returns the label, amount and text of each figure. Brief output omits an amount of zero.
    fn rows(&self) -> [(&'static str, u64, String); 5] {
        let wrong_writes = self.writes.lost + self.writes_at_risk + self.writes.duplicated;
        let hops = if self.has_unjudged_parts && self.hops.total == 0 {
            "none seen, but not judged in full".to_owned()
        } else {
            redirects(self.hops, self.bounces)
        };
        let clients = if self.has_unjudged_parts && self.clients.flagged == 0 {
            format!(
                "none of {} seen to bounce, but not judged in full",
                grouped(self.clients.total)
            )
        } else {
            bounced_clients(self.clients)
        };
        [
            ("clients", self.clients.flagged, clients),
            ("commands", self.commands.issued, self.describe_commands()),
            ("writes", wrong_writes, writes(self)),
            ("redirects", self.hops.total, hops),
            ("errors", self.errors.len() as u64, counts(&self.errors)),
        ]
    }
}

/// Returns the row that names rules not validated against a real server, if there are any.
pub fn unvalidated_row(not_compared: Option<&str>) -> Document {
    let row = not_compared.map(|what| fact("from source", unvalidated(what)));
    row.into()
}

/// Returns the text of [`unvalidated_row`].
pub fn unvalidated(what: &str) -> String {
    format!("{what}: read in the source, not compared with a real server")
}

/// Formats the number of commands with each number of redirects, such as `0: 100, 2: 1, 3+: 7`.
fn histogram(hops: &RedirectCounts) -> String {
    let last = hops.histogram.len().saturating_sub(1);
    let buckets = hops.histogram.iter().enumerate();
    let used = buckets.filter(|(_, commands)| **commands > 0);
    used.map(|(index, commands)| {
        let plus = if index == last && index > 0 { "+" } else { "" };
        format!("{index}{plus}: {}", grouped(*commands))
    })
    .join(", ")
}

/// Formats a share such as `1 of 35 bounced (2.9%)`.
pub fn bounced_clients(clients: &ClientCounts) -> String {
    format!(
        "{} of {} bounced ({})",
        grouped(clients.flagged),
        grouped(clients.total),
        share(clients.flagged, clients.total)
    )
}

/// Formats the numbers of lost and duplicated writes.
fn writes(figures: &RunOrSweepMetrics<'_>) -> String {
    let duplicated = figures.writes.duplicated;
    let lost = match figures.lost_writes() {
        _ if figures.writes_at_risk > 0 => format!(
            "{} lost so far, {} at risk",
            grouped(figures.writes.lost),
            grouped(figures.writes_at_risk)
        ),
        Some(lost) => format!("{} lost", grouped(lost)),
        None if figures.judged_losses == JudgedExtent::Part => {
            "losses not judged in full".to_owned()
        }
        None => "losses not judged".to_owned(),
    };
    match (duplicated, figures.possible_duplicates) {
        (0, None) => format!("{lost}, duplicates not judged"),
        (_, None | Some(0)) => format!("{lost}, {} executed twice", grouped(duplicated)),
        (_, Some(possible)) => format!(
            "{lost}, {} to {} executed twice",
            grouped(duplicated),
            grouped(duplicated + possible)
        ),
    }
}

/// Formats each replica's resyncs, such as `b: 2 partial, 1 full (other-history)`, or the totals
/// of a large cluster.
pub fn resyncs(resyncs: &BTreeMap<String, ResyncCounts>) -> String {
    const MAX_REPLICAS: usize = 16;
    let resynced = |(_, replica): &(&String, &ResyncCounts)| replica.partial + replica.full() > 0;
    let resyncs: BTreeMap<&String, &ResyncCounts> = resyncs.iter().filter(resynced).collect();

    let mut each = resyncs.iter().map(|(node, resyncs)| {
        let mut parts = Vec::new();
        if resyncs.partial > 0 {
            parts.push(format!("{} partial", grouped(resyncs.partial)));
        }
        if resyncs.full() > 0 {
            let why = resyncs
                .full
                .keys()
                .exactly_one()
                .map_or_else(|_| counts(&resyncs.full), String::clone);
            parts.push(format!("{} full ({why})", grouped(resyncs.full())));
        }
        format!("{node}: {}", parts.join(", "))
    });

    if resyncs.is_empty() {
        "none".to_owned()
    } else if resyncs.len() > MAX_REPLICAS {
        let partial = resyncs.values().map(|replica| replica.partial).sum();
        let full = resyncs.values().map(|replica| replica.full()).sum();
        format!(
            "{}: {} partial, {} full (--format json lists each)",
            count(resyncs.len() as u64, "node"),
            grouped(partial),
            grouped(full)
        )
    } else {
        each.join("; ")
    }
}

/// Formats the totals and maxima of hops and bounces.
pub fn redirects(hops: &RedirectCounts, bounces: &BounceCounts) -> String {
    let describe = |total, noun, most| match total {
        0 => format!("no {noun}s"),
        _ => format!(
            "{} (up to {} per command)",
            count(total, noun),
            grouped(most)
        ),
    };
    let all = describe(hops.total, "hop", hops.max_chain);
    format!("{all}, {}", describe(bounces.total, "bounce", bounces.max))
}

/// Formats a percentage. It never rounds to `0%` or `100%`.
pub fn share(part: u64, whole: u64) -> String {
    if part == 0 || whole == 0 {
        return "0%".to_owned();
    }
    if part == whole {
        return "100%".to_owned();
    }
    let percent = part as f64 * 100.0 / whole as f64;
    if percent < 0.01 {
        "<0.01%".to_owned()
    } else if percent < 1.0 {
        format!("{percent:.2}%")
    } else {
        format!("{:.1}%", percent.min(99.9))
    }
}

/// Says how rare a finding can be that `runs` runs have not shown. By the rule of three, they show a
/// more frequent one with a probability of 95%. A handful of runs bounds nothing.
pub fn detection_limit(runs: u64) -> Option<String> {
    if runs < 10 {
        return None;
    }
    let rarity = grouped(runs / 3);
    Some(format!(
        "A finding in fewer than 1 of {rarity} runs could have been missed."
    ))
}

/// Formats counts such as `READONLY 3, UNBLOCKED 1`, most frequent first.
pub fn counts(counts: &BTreeMap<String, u64>) -> String {
    if counts.is_empty() {
        return "none".to_owned();
    }
    // The sort is stable, so ties stay in alphabetical order.
    let sorted = counts.iter().sorted_by_key(|(_, n)| Reverse(**n));
    let mut each = sorted.map(|(name, n)| format!("{name} {}", grouped(*n)));
    each.join(", ")
}

/// Returns the finding's client and command, where it has them.
pub fn affected(finding: &Finding) -> impl Iterator<Item = &str> {
    let parts = [finding.client.as_deref(), finding.command.as_deref()];
    parts.into_iter().flatten()
}

/// Returns a suffix for the check's name, such as ` (app/3, GET #7)`.
pub fn affected_suffix(finding: &Finding) -> String {
    let parts: Vec<&str> = affected(finding).collect();
    if parts.is_empty() {
        String::new()
    } else {
        format!(" ({})", parts.join(", "))
    }
}

/// Returns a suffix for the verdict, such as ` by bounce, connection-storm`.
pub fn found_by(report: &RunReport) -> String {
    let found: Vec<&str> = report.found().collect();
    if found.is_empty() {
        String::new()
    } else {
        format!(" by {}", found.join(", "))
    }
}

/// Formats a virtual time, such as `1.204113s`.
pub fn instant(at_ns: u64) -> String {
    rebound_engine::Time(at_ns).to_string()
}

/// Returns the paragraphs that follow a finding's own text: its origin, and the steps that it needs.
pub fn finding_background(
    finding: &Finding,
    report: &RunReport,
    explanation: &rebound_batch::explain::RunExplanation,
) -> Vec<String> {
    let origin = explanation.origin_of(finding, report);
    let why = origin.map(|origin| origin.why.clone());
    let steps = super::required_steps::sentence(finding, report, explanation);
    why.into_iter().chain(steps).collect()
}

/// Returns the checks that can have findings on these real servers, or on the model.
pub fn judged_checks(
    real: Option<&RealServersReport>,
    has_programs: bool,
) -> impl Iterator<Item = CheckId> {
    CheckId::ALL.into_iter().filter(move |check| match real {
        _ if *check == CheckId::ProgramFailed => has_programs,
        Some(real) => !real.not_judged.contains(check),
        None => !check.needs_real_servers(),
    })
}

/// Returns the row that names the checks left out on real servers. It is empty for the model.
pub fn not_judged_row(real: Option<&RealServersReport>) -> Document {
    let Some(real) = real else {
        return Document::default();
    };
    let names = real.not_judged.iter().map(|check| check.name()).join(", ");
    fact(
        "not judged",
        format!("{names} (not visible from outside a real server)"),
    )
}

/// Returns the predicate of a sentence about a result of model version `model`, or `None` if that
/// is the current version.
pub fn model_notice(model: &str) -> Option<String> {
    (model != MODEL).then(|| {
        format!(
            "is from model version {}, and this Rebound has version {MODEL}: its seeds may give \
             different runs now",
            escape(&truncate(model, 20))
        )
    })
}

/// Formats the number of checked items with each outcome.
pub fn check_totals(totals: &ScenarioTestTotals) -> String {
    let not_judged = match totals.not_judged {
        0 => String::new(),
        some => format!(", {} not judged", grouped(some)),
    };
    format!(
        "{} passed, {} drifted, {} failed{not_judged}",
        grouped(totals.passed),
        grouped(totals.drifted),
        grouped(totals.failed)
    )
}

/// Returns [`Behaviour::options`] for the behaviour that a report names. A report of another
/// Rebound version may name an unknown one.
pub fn version_options(name: &str) -> String {
    Behaviour::of_results(name).map_or_else(
        |_| format!("--version {}", shell_word(name)),
        Behaviour::options,
    )
}

/// Returns the `--server` options, with a leading space, that a generated scenario needs in order
/// to run under `version`. A scenario can name a modelled version, but never a binary.
pub fn server_options(version: &Behaviour) -> String {
    version
        .binaries()
        .map_or_else(String::new, |_| format!(" {}", version.options()))
}

/// Formats the name of a behaviour or a preset in bold, followed by its aliases.
pub fn name_with_aliases(out: &Output, name: &str, aliases: &[&str]) -> String {
    let name = out.paint(Style::Bold, name);
    match aliases {
        [] => name,
        _ => format!("{name} (also {})", aliases.join(", ")),
    }
}

/// Formats an indented paragraph in the faint style.
pub fn faint(out: &Output, text: &str) -> String {
    out.paint(Style::Faint, wrap(text, "  ").trim_end()) + "\n"
}

/// Formats the numbers of a client's commands and redirects.
pub fn client_totals(client: &ClientStateReport) -> String {
    format!(
        "{} served, {} failed, {}, {}",
        grouped(client.served),
        grouped(client.failed),
        count(client.hops, "redirect"),
        count(client.bounces, "bounce")
    )
}

/// Formats a list such as `bounce, lost-write or stuck-client`.
pub fn join_with_or(names: &[&str]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => format!("{} or {last}", first.join(", ")),
        names => names.concat(),
    }
}

/// Formats the `first` of `total` items and the number of the others, such as `1, 4 and 20 more`.
pub fn abridged(first: &[String], total: u64) -> String {
    let listed = first.join(", ");
    match total.saturating_sub(first.len() as u64) {
        0 => listed,
        more => format!("{listed} and {} more", grouped(more)),
    }
}

/// Formats a run's scenario, behaviour and seed.
pub fn run_title(report: &RunReport) -> String {
    format!(
        "{}, seed {}",
        super::programs::subject(&report.scenario, &report.version),
        report.seed
    )
}

/// Formats a run's number of events and its length.
pub fn events(report: &RunReport) -> String {
    let length = short_span(report.virtual_ns);
    format!("{} in {length} of virtual time", grouped(report.events))
}

/// Returns a wrapped paragraph for each line of a short story.
pub fn story_lines(story: &[StoryLine], indent: &str) -> String {
    let text = |line: &StoryLine| format!("{}  {} {}", instant(line.at_ns), line.who, line.words);
    story.iter().map(|line| wrap(&text(line), indent)).collect()
}

/// Returns the scenario path that a report records, or `NAME.json` if it records none.
pub fn scenario_file(path: &str, name: &str) -> String {
    match path {
        "" => format!("{name}.json"),
        path => path.to_owned(),
    }
}

/// Returns the URL fragment for a time and client on the timeline.
pub fn timeline_fragment(at_ns: u64, client: Option<&str>) -> String {
    let client = client.map_or(String::new(), |client| {
        format!("&client={}", utf8_percent_encode(client, URI_ESCAPED))
    });
    format!("#t={at_ns}ns{client}")
}

/// The characters that are percent-encoded in a URI.
pub const URI_ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'/');

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_wrapped_line_is_a_workflow_command() {
        assert_eq!(
            wrap_to("it said ::error::x", "", 8),
            "it\nsaid ::error::x\n"
        );
    }

    #[test]
    fn digits_are_grouped() {
        for (n, text) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (1_234_567, "1,234,567"),
        ] {
            assert_eq!(grouped(n), text);
        }
    }

    #[test]
    fn rates_have_three_digits() {
        for (n, text) in [
            (3.17, "3.17"),
            (950.4, "950"),
            (12_345.0, "12.3k"),
            (4.56e6, "4.56M"),
        ] {
            assert_eq!(rate(n), text);
        }
    }

    #[test]
    fn shares_are_never_rounded_to_none_or_all() {
        for (part, whole, text) in [
            (0, 0, "0%"),
            (0, 5, "0%"),
            (1, 100_000, "<0.01%"),
            (5, 1_000, "0.50%"),
            (1, 3, "33.3%"),
            (99_999, 100_000, "99.9%"),
            (7, 7, "100%"),
        ] {
            assert_eq!(share(part, whole), text);
        }
    }

    #[test]
    fn a_histogram_lists_only_nonzero_counts() {
        let hops = RedirectCounts {
            total: 9,
            max_chain: 3,
            histogram: vec![100, 0, 1, 7],
        };
        assert_eq!(histogram(&hops), "0: 100, 2: 1, 3+: 7");
    }
}
