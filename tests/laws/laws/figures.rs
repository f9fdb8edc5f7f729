//! The text, the JSON, the page and the exit code of a run agree on each figure.

use super::Law;
use crate::case::{Case, PAGE};
use crate::judgement::{Judgement, Judgements};
use crate::program::CommandFailure;
use crate::prose::{
    between, duration_ns, durations_after, number, number_before, printed_commands, text_of_html,
    unwrapped,
};
use crate::reports::Run;

const VERDICT: &str = "verdict";
const LOST: &str = "lost writes";
const FAILED: &str = "failed commands";
const BOUNCED: &str = "bounced clients";
const OUTAGE: &str = "outage";
const RECOVERY: &str = "recovery";
const MAIN: &str = "main finding";
const KEEPING: &str = "keep command";

pub const LAW: Law = Law {
    name: "figures",
    topics: &[
        VERDICT, LOST, FAILED, BOUNCED, OUTAGE, RECOVERY, MAIN, KEEPING,
    ],
    judge,
};

/// The greatest relative error of a figure with three significant digits.
const ROUNDING: f64 = 0.005;

/// The sentences of the text or the page.
struct Prose {
    name: &'static str,
    /// The first paragraph, which states the harm.
    headline: String,
    whole: String,
}

fn judge(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let report = &case.report;
    let ended = case.text()?;
    let text = &ended.stdout;
    let html = case.folder.read(PAGE);

    let title = text.lines().next().unwrap_or_default();
    let verdicts = (
        title.rsplit(' ').next(),
        between(&html, "class=\"verdict ", "\""),
    );
    let flagged = Some("flagged");
    judgements.add(
        VERDICT,
        Judgement::equal("the text and the page", verdicts, (flagged, flagged)),
    );
    let codes = [ended.code, case.json_code];
    judgements.add(VERDICT, Judgement::equal("the exit code", codes, [1, 1]));

    let of_text = Prose {
        name: "the text",
        headline: unwrapped(text.split("\n\n").next().unwrap_or_default()),
        whole: unwrapped(text),
    };
    let of_page = Prose {
        name: "the page",
        headline: text_of_html(between(&html, "class=\"answer\">", "</div>").unwrap_or_default()),
        whole: text_of_html(&html),
    };
    for prose in [&of_text, &of_page] {
        judge_counts(prose, report, judgements);
        judge_outage(prose, report, judgements);
    }

    judge_record(report, judgements);
    judge_tiles(&html, report, judgements);
    judgements.add(MAIN, judge_first_finding(text, case));

    let has_command =
        (printed_commands(text).iter()).any(|command| command.line.contains(" --keep"));
    judgements.add(
        KEEPING,
        Judgement::require(has_command, || "the text lacks the command".to_owned()),
    );
    Ok(())
}

/// Compares the figures that the JSON has twice.
fn judge_record(report: &Run, judgements: &mut Judgements) {
    let harm = &report.harm;
    let listed = report.bounced_clients.len() as u64;
    for (topic, field, found, expected) in [
        (LOST, "`writes`", report.writes.lost, harm.lost_writes),
        (
            FAILED,
            "`commands`",
            report.commands.failed,
            harm.failed_commands,
        ),
        (BOUNCED, "`bounced_clients`", listed, report.clients.flagged),
    ] {
        judgements.add(topic, Judgement::equal(field, found, expected));
    }
}

/// Compares the counts of a headline, which leaves out those that are zero.
fn judge_counts(prose: &Prose, report: &Run, judgements: &mut Judgements) {
    let harm = &report.harm;
    let headline = &prose.headline;
    let count = |phrases: &[&str]| number_before(headline, phrases).unwrap_or(0);

    let lost = count(&[
        " acknowledged write command was lost",
        " acknowledged write commands were lost",
    ]);
    let at_risk = count(&[
        " acknowledged write was left",
        " acknowledged writes were left",
    ]);
    let failed = count(&[" command failed", " commands failed"]);
    let unrecovered = count(&[" client had not recovered", " clients had not recovered"]);
    for (topic, found, expected) in [
        (LOST, lost, harm.lost_writes),
        (LOST, at_risk, harm.writes_at_risk),
        (FAILED, failed, harm.failed_commands),
        (BOUNCED, bounced_clients(headline), report.clients.flagged),
        (RECOVERY, unrecovered, harm.unrecovered_clients),
    ] {
        judgements.add(topic, Judgement::equal(prose.name, found, expected));
    }

    if headline.contains("No writes lost") {
        let endangered = harm.lost_writes + harm.writes_at_risk;
        judgements.add(LOST, Judgement::equal(prose.name, 0, endangered));
    }
    if prose.whole.contains("never recovered") {
        let failure = || {
            format!(
                "{} says \"never recovered\", and `harm` has no such client",
                prose.name
            )
        };
        judgements.add(
            RECOVERY,
            Judgement::require(harm.unrecovered_clients > 0, failure),
        );
    }
}

/// Reads a sentence such as "3 of 16 clients were bounced".
fn bounced_clients(headline: &str) -> u64 {
    let mut sentences = headline.split(". ");
    let sentence = sentences.find(|it| it.contains(" bounced"));
    let count = sentence.and_then(|sentence| number_before(sentence, &[" of "]));
    count.unwrap_or(0)
}

fn judge_outage(prose: &Prose, report: &Run, judgements: &mut Judgements) {
    let phrases = [
        "longest outage lasted ",
        "unavailable for up to ",
        "reads for up to ",
    ];
    let stated = durations_after(&prose.headline, &phrases);
    if let Some(longest) = stated.into_iter().reduce(f64::max) {
        let source = format!("the headline of {}", prose.name);
        judgements.add(OUTAGE, equals_outage(&source, longest, report));
    }

    // The outages of single groups may be shorter.
    let phrases = ["unavailable for ", "unavailable for up to ", "It lasted "];
    for length in durations_after(&prose.whole, &phrases) {
        if length > report.harm.outage_ns as f64 {
            judgements.add(OUTAGE, equals_outage(prose.name, length, report));
        }
    }
}

fn equals_outage(source: &str, stated_ns: f64, report: &Run) -> Judgement {
    let outage_ns = report.harm.outage_ns as f64;
    Judgement::require(
        (stated_ns - outage_ns).abs() <= outage_ns * ROUNDING,
        || {
            let (stated, recorded) = (stated_ns / 1e9, outage_ns / 1e9);
            format!("{source} has an outage of {stated}s, and `harm` one of {recorded}s")
        },
    )
}

fn judge_tiles(html: &str, report: &Run, judgements: &mut Judgements) {
    let tile = |name: &str| between(html, &format!("<dt>{name}</dt><dd>"), "</dd>");

    for (topic, name, expected) in [
        (LOST, "writes lost", report.harm.lost_writes),
        (FAILED, "commands failed", report.harm.failed_commands),
    ] {
        if let Some(found) = tile(name).and_then(number) {
            judgements.add(topic, Judgement::equal("the page's tile", found, expected));
        }
    }

    let length = tile("longest outage").map(|length| length.trim_start_matches("≥ "));
    if let Some(length) = length.and_then(duration_ns) {
        judgements.add(OUTAGE, equals_outage("the page's tile", length, report));
    }
}

/// The first finding that the text explains is the first one of the JSON.
fn judge_first_finding(text: &str, case: &Case) -> Judgement {
    let mut paragraphs = text.split("\n\n").map(unwrapped);
    let heading = paragraphs.find_map(|paragraph| {
        let (subject, rest) = paragraph.split_once(" (owner: ")?;
        Some((subject.to_owned(), rest.split_once(')')?.0.to_owned()))
    });
    let Some((subject, owner)) = heading else {
        return Judgement::Undecided;
    };

    let main = case.main_finding();
    let command = match (&main.client, &main.command) {
        (Some(client), Some(command)) => format!("{client}, {command}"),
        (_, _) => String::new(),
    };
    let is_same = subject.starts_with(&main.check)
        && subject.ends_with(&command)
        && main.owner.as_ref() == Some(&owner);
    Judgement::require(is_same, || {
        format!(
            "the text begins with {subject} of {owner}, and the JSON with {}, {command}",
            main.kind()
        )
    })
}
