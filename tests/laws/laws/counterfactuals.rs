//! Every "without X" or "with Y" has a command, which gives the stated result.

use super::Law;
use crate::case::Case;
use crate::judgement::{Judgement, Judgements};
use crate::program::CommandFailure;
use crate::prose::{PrintedCommand, between, number, number_before, printed_commands, unwrapped};
use crate::reports::{Extent, Run, Sweep};

const HAS_COMMAND: &str = "a command exists";
const STEPS: &str = "steps of run";
const PARTS: &str = "steps and choices of cause";
const LOSSES: &str = "losses of cause";
const NO_LOSS: &str = "--set loss=0%";
const RULES: &str = "rules of bisect";

/// The words with which `bisect` introduces a command that lacks the finding.
const FREE_OF_FINDING: [&str; 4] = [
    "this change fixes",
    "a worse harm instead",
    "does not break",
    "is inconclusive",
];

pub const LAW: Law = Law {
    name: "counterfactuals",
    topics: &[HAS_COMMAND, STEPS, PARTS, LOSSES, NO_LOSS, RULES],
    judge,
};

fn judge(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    judge_required_steps(case, judgements)?;
    judge_cause(case, judgements)?;
    if case.has_turn(1, 4) {
        judge_rules(case, judgements)?;
    }
    Ok(())
}

fn run(case: &Case, line: &str) -> Result<Run, CommandFailure> {
    case.folder.json(&format!("{line} --no-advice"))
}

/// Returns the extent of the main finding's cause in the run of a command.
fn main_extent(case: &Case, line: &str) -> Result<Extent, CommandFailure> {
    let main = case.main_finding();
    Ok(run(case, line)?.extent(&main.check, &main.cause))
}

fn presence(line: &str, findings: u64, is_expected: bool) -> Judgement {
    Judgement::require((findings > 0) == is_expected, || {
        format!("`{line}` has {findings} with the cause, against the report")
    })
}

fn judge_required_steps(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    for required in &case.report.required_steps {
        let with_only = required.command.iter().map(|line| (line, true));
        let without = required.necessary.iter().map(|step| (&step.command, false));
        for (line, is_expected) in with_only.chain(without) {
            let extent = run(case, line)?.extent(&required.check, &required.cause);
            judgements.add(STEPS, presence(line, extent.findings, is_expected));
        }
    }

    // Only the main finding has this sentence, and a full screen may cut it short.
    let text = unwrapped(&case.text()?.stdout);
    if let Some(option) = between(&text, "`--set without=", "`") {
        let line = format!("{} --set without={option}", case.line("run"));
        judgements.add(
            STEPS,
            presence(&line, main_extent(case, &line)?.findings, false),
        );
    }
    Ok(())
}

fn judge_cause(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let text = case
        .folder
        .run(&format!("{} -j 1", case.line("cause")))?
        .stdout;

    for paragraph in text.split("\n\n") {
        let words = unwrapped(paragraph);
        if words.to_lowercase().contains("without ") {
            let has_command = !printed_commands(paragraph).is_empty();
            let failure = || format!("no command follows: {words}");
            judgements.add(HAS_COMMAND, Judgement::require(has_command, failure));
        }
    }

    for (index, command) in printed_commands(&text).into_iter().enumerate() {
        if !case.has_turn(index, 2) {
            continue;
        }
        let line = &command.line;
        let found = main_extent(case, line)?;
        if let Some(stated) = stated_extent(&command.introduction, &["the run has ", "it has "]) {
            judgements.add(LOSSES, Judgement::equal(line, found, stated));
        } else {
            let is_expected = !command.heading.starts_with("The finding disappears");
            judgements.add(PARTS, presence(line, found.findings, is_expected));
        }
    }

    // The generator has no loss but the network's, so this is what a user would try.
    let phrases = ["without any loss it has ", "Without any loss, it has "];
    if let Some(stated) = stated_extent(&unwrapped(&text), &phrases) {
        let line = format!("{} --set loss=0%", case.line("run"));
        judgements.add(
            NO_LOSS,
            Judgement::equal(&line, main_extent(case, &line)?, stated),
        );
    }
    Ok(())
}

/// Reads the words after one of `phrases`, such as "3 findings of 2 clients" or "no such finding".
fn stated_extent(text: &str, phrases: &[&str]) -> Option<Extent> {
    let (_, rest) = phrases.iter().find_map(|phrase| text.split_once(phrase))?;
    let sentence = rest.split(['.', ':']).next()?;
    let sentence = sentence.split(" instead of ").next()?;
    if sentence.starts_with("no ") {
        return Some(Extent::default());
    }

    Some(Extent {
        findings: number(sentence.split(' ').next()?)?,
        clients: number_before(sentence, &[" client"]).unwrap_or(0),
    })
}

fn judge_rules(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let text = case
        .folder
        .run(&format!("{} -j 1", case.line("bisect")))?
        .stdout;
    let is_of_rule = |command: &PrintedCommand| command.heading.starts_with("Rules that differ");
    let commands: Vec<PrintedCommand> = printed_commands(&text)
        .into_iter()
        .filter(is_of_rule)
        .collect();

    let claims = text.matches("this change").count() * 2;
    if claims > 0 {
        judgements.add(
            HAS_COMMAND,
            Judgement::equal("bisect", commands.len(), claims),
        );
    }

    let main = case.main_finding();
    for command in commands {
        let line = format!("{} --no-advice -j 1", command.line);
        let sweep: Sweep = case.folder.json(&line)?;
        let runs = sweep.runs_with_cause(&main.check, &main.cause);

        let words = &command.introduction;
        let is_free = FREE_OF_FINDING.iter().any(|phrase| words.contains(phrase));
        judgements.add(RULES, presence(&line, runs, !is_free));
    }
    Ok(())
}
