//! Follows a container's start script to the server's command and configuration files.
//!
//! Nothing is executed, and nothing is written to disk. A condition is true, false or undecided,
//! and every undecided branch is followed. A loop's body is followed once.

mod commands;
mod flow;
mod sed;
mod syntax;
mod variables;
mod words;

use std::collections::BTreeMap;
use std::rc::Rc;

use super::files::ContainerFiles;
use crate::source::{InputLine, join_lines, matches_glob};
use flow::{CommandSuccess, ShellControlFlow, both, either};
use syntax::ShellCommand;
pub use syntax::split_words;
use variables::is_unknown;
pub use variables::{ShellVariables, unknown_value};

/// The file that holds the server's standard input.
pub const STANDARD_INPUT: &str = "/dev/stdin";
/// The output of a program that is not followed.
const UNKNOWN_OUTPUT: &str = "${command-output}";
/// The deepest nesting of scripts, functions and substitutions.
const MAX_DEPTH: usize = 24;
/// The bytes that one container's scripts may handle.
const MAX_WORK: usize = 16 << 20;
/// The bytes that a command or a line counts for, besides its text.
const OVERHEAD: usize = 64;

/// The end of a container's command.
#[derive(Default)]
pub struct ScriptOutcome {
    /// The server's program and arguments.
    pub server_command: Option<Vec<InputLine>>,
    /// The last call of a script that is not among the inputs.
    pub image_script: Option<Vec<InputLine>>,
    pub variables: ShellVariables,
    /// Whether the command or a file depends on something that is not known.
    pub is_conditional: bool,
    /// Whether the script exceeded the limit on work.
    pub is_cut_short: bool,
    /// Whether it may start a further server while one runs in the background.
    pub has_several_servers: bool,
}

/// Follows `command`, and applies its writes to `files`.
pub fn trace(
    command: &[InputLine],
    variables: ShellVariables,
    files: &mut ContainerFiles<'_>,
) -> ScriptOutcome {
    let mut tracer = ScriptTracer {
        files,
        outcome: ScriptOutcome {
            variables,
            ..ScriptOutcome::default()
        },
        functions: BTreeMap::new(),
        output: Vec::new(),
        is_undecided: false,
        has_ended: false,
        is_in_background: false,
        has_background_server: false,
        depth: 0,
        work: 0,
    };
    tracer.call(command, Vec::new());
    tracer.outcome.is_conditional |= tracer.outcome.is_cut_short;
    tracer.outcome
}

/// Returns the text of a file that holds one value, such as a password.
pub fn file_value(files: &ContainerFiles<'_>, path: &str) -> String {
    files.read(path).map_or_else(
        || unknown_value(&files.resolve(path).1),
        |it| join_lines(&it),
    )
}

struct ScriptTracer<'f, 't> {
    files: &'f mut ContainerFiles<'t>,
    outcome: ScriptOutcome,
    functions: BTreeMap<String, Rc<[ShellCommand]>>,
    /// The standard output so far.
    output: Vec<InputLine>,
    /// Whether the current command is in an undecided branch.
    is_undecided: bool,
    /// Whether the server has started.
    has_ended: bool,
    /// Whether the current command ends with `&`.
    is_in_background: bool,
    has_background_server: bool,
    depth: usize,
    work: usize,
}

impl ScriptTracer<'_, '_> {
    /// Counts `bytes` of work, and returns whether the limit allows them.
    fn spend(&mut self, bytes: usize) -> bool {
        self.work = self.work.saturating_add(bytes);
        self.outcome.is_cut_short |= self.work > MAX_WORK;
        !self.outcome.is_cut_short
    }

    fn spend_on(&mut self, lines: &[InputLine]) -> bool {
        self.spend(lines.iter().map(|it| it.text.len() + OVERHEAD).sum())
    }

    fn print(&mut self, mut lines: Vec<InputLine>) {
        if self.spend_on(&lines) {
            self.output.append(&mut lines);
        }
    }

    fn nested(&mut self, run: impl FnOnce(&mut Self) -> CommandSuccess) -> CommandSuccess {
        self.depth += 1;
        let success = if self.depth <= MAX_DEPTH {
            run(self)
        } else {
            None
        };
        self.depth -= 1;
        success
    }

    fn with_arguments(
        &mut self,
        arguments: &[&str],
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        let outer = self.outcome.variables.array("@").to_vec();
        self.outcome
            .variables
            .set_array("@", arguments.iter().map(|it| (*it).to_owned()).collect());
        let success = run(self);
        self.outcome.variables.set_array("@", outer);
        success
    }

    fn run_script(&mut self, lines: &[InputLine]) -> CommandSuccess {
        self.spend_on(lines)
            .then(|| self.run_commands(&syntax::parse(lines)))?
    }

    fn run_commands(&mut self, mut commands: &[ShellCommand]) -> CommandSuccess {
        let was_undecided = self.is_undecided;
        let mut flow = ShellControlFlow::default();
        let mut may_have_returned = false;
        while let Some((command, rest)) = commands
            .split_first()
            .filter(|_| !self.has_ended && self.spend(OVERHEAD))
        {
            if command.separator == "()" || command.words.first().is_some_and(|it| it == "function")
            {
                commands = self.define_function(commands);
                continue;
            }
            commands = rest;
            let keywords = command
                .words
                .iter()
                .take_while(|it| flow.apply_keyword(it, self.output.len()));
            let words = &command.words[keywords.count()..];
            if words.first().is_some_and(|it| it == "return") && flow.is_reached() != Some(false) {
                may_have_returned = true;
                if flow.is_reached().is_some() && (flow.separator != "&&" || flow.success.is_some())
                {
                    break;
                }
            }
            self.is_undecided = was_undecided || flow.is_reached().is_none();
            flow.success = self.nested(|tracer| tracer.step(command, words, &mut flow));
            flow.expects_pattern |= command.separator == ";;";
            // All commands of a pipeline depend on the same condition.
            if command.separator != "|" {
                flow.separator = command.separator;
            }
        }
        self.is_undecided = was_undecided;
        flow.success.filter(|_| !may_have_returned)
    }

    /// Stores the function with which `commands` start, and returns the commands after it.
    fn define_function<'c>(&mut self, commands: &'c [ShellCommand]) -> &'c [ShellCommand] {
        let mut depth = 0;
        let end = commands.iter().position(|command| {
            let count = |brace| command.words.iter().filter(|it| *it == brace).count();
            depth = (depth + count("{")).saturating_sub(count("}"));
            depth == 0 && count("}") > 0
        });
        let (definition, rest) = commands.split_at(end.map_or(commands.len(), |it| it + 1));
        if let Some(name) = definition[0].words.iter().find(|it| *it != "function") {
            self.functions.insert(name.clone(), definition[1..].into());
        }
        rest
    }

    /// Follows the `words` that remain of `command` after its keywords.
    fn step(
        &mut self,
        command: &ShellCommand,
        words: &[String],
        flow: &mut ShellControlFlow,
    ) -> CommandSuccess {
        let mut output_start = self.output.len();
        let mut success = flow.success;
        match words.first().map_or("", String::as_str) {
            "fi" | "done" | "esac" | "}" => {
                flow.expects_pattern = false;
                let block = flow
                    .blocks
                    .pop()
                    .filter(|it| it.is_reached != Some(false))?;
                output_start = block.output_start.min(output_start);
            }
            "for" => self
                .outcome
                .variables
                .set(words.get(1)?, UNKNOWN_OUTPUT.to_owned()),
            "case" => {
                flow.blocks.last_mut()?.subject = self.expand_unsplit(words.get(1)?);
                (flow.expects_pattern, flow.success) = (true, Some(false));
                return words
                    .get(3)
                    .map_or(Some(false), |it| self.match_pattern(command, it, flow));
            }
            pattern if flow.expects_pattern => return self.match_pattern(command, pattern, flow),
            _ if flow.is_reached() == Some(false) => return success,
            _ => {
                let own = self.run_simple(command, words, std::mem::take(&mut flow.piped));
                success = match flow.separator {
                    _ if command.separator == "|" => success,
                    "&&" => both(success, own),
                    "||" => either(success, own),
                    _ => own,
                };
            }
        }
        if let Some(path) = command.redirection(&[">", ">>", "&>"]) {
            let (path, lines) = (
                self.expand_unsplit(path),
                self.output.split_off(output_start),
            );
            self.write(
                &command.place,
                &path,
                lines,
                command.redirection(&[">>"]).is_some(),
            );
        } else if command.separator == "|" {
            flow.piped = self.output.split_off(output_start);
        } else if command.redirection(&[">&"]).is_some() {
            self.output.truncate(output_start);
        }
        success
    }

    /// Tests one alternative of a pattern of `case`, and enters the branch after the last one.
    fn match_pattern(
        &mut self,
        command: &ShellCommand,
        pattern: &str,
        flow: &mut ShellControlFlow,
    ) -> CommandSuccess {
        let block = flow.blocks.last_mut()?;
        let matches = (!is_unknown(&block.subject))
            .then(|| matches_glob(&block.subject, &self.expand_unsplit(pattern)));
        let is_first = std::mem::take(&mut flow.separator) == ";;";
        let matches = if is_first {
            matches
        } else {
            either(flow.success, matches)
        };
        if command.separator == ")" {
            block.enter_branch(matches);
            flow.expects_pattern = false;
        }
        matches
    }

    fn run_simple(
        &mut self,
        command: &ShellCommand,
        words: &[String],
        mut input: Vec<InputLine>,
    ) -> CommandSuccess {
        let place = &command.place;
        if let Some(end) = command.redirection(&["<<", "<<-"]) {
            let is_literal = end.contains(['"', '\'', '\\']);
            for line in &command.here_document {
                let text = if is_literal {
                    line.text.clone()
                } else {
                    self.expand_text(&line.text, true)
                };
                input.extend(line.place.with_lines(&text));
            }
        } else if let Some(path) = command.redirection(&["<"]) {
            let path = self.expand_unsplit(path);
            input = self.read(place, &path);
        }
        // Variables have no scopes here, so those of a subshell or a function would leak.
        self.outcome.is_conditional |=
            command.separator == ")" || words.first().is_some_and(|word| word == "local");
        let is_negated = words.first().is_some_and(|it| it == "!");
        let words = &words[usize::from(is_negated)..];
        if words
            .first()
            .is_some_and(|it| ["export", "local", "readonly", "declare"].contains(&&**it))
        {
            for word in words {
                self.assign(word);
            }
            return Some(true);
        }
        let words = &words[words.iter().take_while(|it| self.assign(it)).count()..];
        let Some(program) = words.first() else {
            // `$(< FILE)` gives the file.
            self.print(input);
            return Some(true);
        };
        let is_test = program.starts_with('[');
        let words = words.iter().flat_map(|it| {
            if is_test {
                vec![self.expand_unsplit(it)]
            } else {
                self.expand(it)
            }
        });
        let words: Vec<InputLine> = words.map(|it| place.with_text(it)).collect();
        self.is_in_background = command.separator == "&";
        self.call(&words, input).map(|it| it != is_negated)
    }
}
