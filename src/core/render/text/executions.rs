//! The failed child processes of programs and the end of their output, as text.

use rebound_sim::scenario::programs::{FailedChild, ProgramExecution, ProgramReport};
use rebound_sim::scenario::{escape, truncate};

use super::format::{count, grouped};
use super::summary::short_time;
use crate::render::document::{self, Document, gap, line, paragraphs};

/// The limits for each execution without `--verbose`.
const BRIEF_CHILDREN: usize = 2;
const BRIEF_LINES: usize = 5;
const BRIEF_LINE_CHARS: usize = 95;

/// Returns each execution with its name: the group, and the number of the start if it had several.
pub fn named(programs: &[ProgramReport]) -> impl Iterator<Item = (String, &ProgramExecution)> {
    programs.iter().flat_map(|program| {
        (1..).zip(&program.executions).map(|(start, execution)| {
            let group = super::programs::name(program, programs);
            match program.executions.len() {
                1 => (group, execution),
                _ => (format!("{group} (start {start})"), execution),
            }
        })
    })
}

fn describe_child(name: &str, child: &FailedChild) -> String {
    let how = match (child.exit_code, child.signal) {
        (Some(code), _) => format!("exited with code {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => "failed".to_owned(),
    };
    let at = short_time(child.first_at_ns);
    let mut text = format!(
        "A child process of {name}, `{}`, {how} at {at}",
        child.command
    );
    if child.count > 1 {
        text += &format!(", and {} later", count(child.count - 1, "time"));
    }
    text.push('.');
    if let Some(message) = &child.last_message {
        text += &format!(" Its last message was: {message}");
    }
    escape(&text)
}

/// Describes the failed children of at most `most` commands, and counts the others.
pub fn describe_children(name: &str, execution: &ProgramExecution, most: usize) -> Vec<String> {
    let mut others = execution.failed_children_total;
    let mut sentences = Vec::new();
    for child in execution.failed_children.iter().take(most) {
        sentences.push(describe_child(name, child));
        others = others.saturating_sub(child.count);
    }
    if others > 0 {
        sentences.push(format!(
            "{} more of its child processes failed.",
            grouped(others)
        ));
    }
    sentences
}

/// Returns the paragraphs about failed children, after a blank line.
pub fn failed_children(name: &str, execution: &ProgramExecution, verbose: bool) -> Document {
    let most = if verbose { usize::MAX } else { BRIEF_CHILDREN };
    paragraphs(describe_children(name, execution, most)).below(gap())
}

/// Returns the end of the output under a heading, or nothing if there was no output.
pub fn output_tail(name: &str, execution: &ProgramExecution, verbose: bool) -> Document {
    let (most, chars) = if verbose {
        (usize::MAX, usize::MAX)
    } else {
        (BRIEF_LINES, BRIEF_LINE_CHARS)
    };
    let lines = &execution.output_tail[execution.output_tail.len().saturating_sub(most)..];
    let heading = match lines.len() as u64 {
        shown if shown == execution.output_lines => format!("Output of {name}:"),
        shown => format!(
            "Output of {name}, the last {shown} of {}:",
            count(execution.output_lines, "line")
        ),
    };
    quote_output(lines, chars)
        .indented(2)
        .below(gap() + line(heading))
}

/// Quotes at most `chars` of each line. A bar keeps a CI system from taking one for a command.
pub fn quote_output(lines: &[String], chars: usize) -> Document {
    let quote = |line: &String| truncate(&escape(&line.replace('\t', "    ")), chars);
    let quoted = lines.iter().map(|line| format!("| {}\n", quote(line)));
    document::lines(quoted.collect::<String>())
}
