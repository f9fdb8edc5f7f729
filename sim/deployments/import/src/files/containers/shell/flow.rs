//! Lists, branches, loops and redirections, in a logic with the values true, false and unknown.

use std::mem::{replace, take};
use std::rc::Rc;

use super::syntax::{
    self, ShellCommand, ShellForm, ShellPipeline, ShellRedirection, ShellStatement,
};
use super::{CommandSuccess, OVERHEAD, ScriptTracer, ShellStream};
use crate::files::containers::file_text::FileText;
use crate::source::InputLine;

/// The rounds after which a loop's condition counts as unknown.
const MAX_ROUNDS: usize = 100;

/// A transfer of control, ordered by its reach.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ShellJump {
    Continue,
    Break,
    Return,
    Exit,
}

/// Combines two results with `&&`, or else with `||`.
pub fn combine(is_and: bool, left: CommandSuccess, right: CommandSuccess) -> CommandSuccess {
    if [left, right].contains(&Some(!is_and)) {
        Some(!is_and)
    } else {
        left.and(right)
    }
}

impl ScriptTracer<'_, '_> {
    pub(super) fn run_script(&mut self, lines: &[InputLine]) -> CommandSuccess {
        if !self.spend(lines.iter().map(|line| line.text.len() + OVERHEAD).sum()) {
            return None;
        }
        let mut success = Some(true);
        for statement in syntax::parse(lines) {
            match statement {
                _ if self.has_stopped() => break,
                Ok(statement) => success = self.run_list(&[statement]),
                Err(place) => {
                    self.place = place;
                    self.doubt("has syntax that Rebound does not follow");
                }
            }
        }
        success
    }

    fn has_stopped(&self) -> bool {
        self.shell.jump.is_some() || self.outcome.keeps_running
    }

    pub(super) fn in_subshell(
        &mut self,
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        if !self.spend(
            OVERHEAD
                * (self.shell.variables.values.len()
                    + self.shell.functions.len()
                    + self.shell.shadowed.len()),
        ) {
            return None;
        }
        let outer = (self.shell.clone(), self.files.working_directory.clone());
        let success = self.until_jump(ShellJump::Exit, run);
        (self.shell, self.files.working_directory) = outer;
        success
    }

    /// Runs the construct at whose end `jump` arrives.
    pub(super) fn until_jump(
        &mut self,
        jump: ShellJump,
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        let may_be_skipped = self.may_be_skipped();
        let was_guessed = replace(&mut self.shell.is_in_guessed_branch, may_be_skipped);
        let earlier = self.shell.possible_jump.take();
        let mut success = run(self);

        // After a jump that may have happened, neither the status nor a later jump is certain.
        let shell = &mut self.shell;
        if shell.possible_jump.is_some() {
            success = None;
            shell.possible_jump = shell.possible_jump.max(shell.jump.take());
        }

        // Only a jump that leads further out remains in effect.
        shell.jump.take_if(|pending| *pending <= jump);
        shell.possible_jump = shell
            .possible_jump
            .filter(|pending| *pending > jump)
            .max(earlier);
        shell.is_in_guessed_branch = was_guessed;
        success
    }

    /// Runs commands that the real shell may skip.
    pub(super) fn run_guessed(
        &mut self,
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        let outer = replace(&mut self.shell.is_in_guessed_branch, true);
        let success = run(self);
        self.shell.is_in_guessed_branch = outer;
        self.shell.possible_jump = self.shell.possible_jump.max(self.shell.jump.take());
        success
    }

    fn run_condition(&mut self, run: impl FnOnce(&mut Self) -> CommandSuccess) -> CommandSuccess {
        let outer = replace(&mut self.shell.is_in_condition, true);
        let success = run(self);
        self.shell.is_in_condition = outer;
        success
    }

    fn run_list(&mut self, statements: &[ShellStatement]) -> CommandSuccess {
        let mut success = Some(true);
        for statement in statements {
            if self.has_stopped() {
                break;
            }
            success = if statement.is_background {
                self.in_subshell(|tracer| {
                    tracer.shell.is_in_background = true;
                    tracer.run_statement(statement)
                });
                Some(true)
            } else {
                self.run_statement(statement)
            };
        }
        success
    }

    fn run_statement(&mut self, statement: &ShellStatement) -> CommandSuccess {
        let mut success = Some(true);
        for (number, pipeline) in (1..).zip(&statement.pipelines) {
            let run = |tracer: &mut Self| {
                if pipeline.is_negated || number < statement.pipelines.len() {
                    tracer.run_condition(|tracer| tracer.run_pipeline(pipeline))
                } else {
                    tracer.run_pipeline(pipeline)
                }
            };
            success = match success {
                _ if self.has_stopped() => break,
                Some(previous) if previous != pipeline.runs_after => success,
                Some(_) => run(self),
                None => combine(pipeline.runs_after, None, self.run_guessed(run)),
            };
            self.shell.last_success = success;
        }
        success
    }

    fn run_pipeline(&mut self, pipeline: &ShellPipeline) -> CommandSuccess {
        let (success, can_abort) = match &pipeline.commands[..] {
            [command] => (
                self.run_command(command),
                matches!(
                    command.form,
                    ShellForm::Simple(_)
                        | ShellForm::Test(_)
                        | ShellForm::Arithmetic(_)
                        | ShellForm::Subshell(_)
                ),
            ),
            commands => (self.run_piped(commands), true),
        };
        if self.has_stopped() {
            return success;
        }
        // A command whose result is unknown is taken not to abort a deployment that works.
        if success == Some(false)
            && can_abort
            && self.shell.options.contains('e')
            && !self.shell.is_in_condition
        {
            self.shell.jump = Some(ShellJump::Exit);
        }
        success.map(|success| success != pipeline.is_negated)
    }

    /// Runs a pipeline. Its status is that of the last command, or with `pipefail` that of all.
    fn run_piped(&mut self, commands: &[ShellCommand]) -> CommandSuccess {
        let mut last = None;
        let mut all = Some(true);
        for command in commands {
            (last, self.input) =
                self.capture(|tracer| tracer.in_subshell(|tracer| tracer.run_command(command)));
            all = combine(true, all, last);
        }

        let piped = take(&mut self.input);
        self.output.is_guess |= piped.is_guess;
        self.print_file(&piped.text);
        if self.shell.options.contains('p') {
            all
        } else {
            last
        }
    }

    pub(super) fn run_command(&mut self, command: &ShellCommand) -> CommandSuccess {
        let outer = (
            replace(&mut self.place, command.place.clone()),
            take(&mut self.uses_guess),
        );
        let success = self.nested(|tracer| {
            // The words are expanded before a redirection truncates its file.
            if let ShellForm::Simple(words) = &command.form {
                return tracer.run_simple(words, &command.redirections);
            }
            tracer.redirect(&command.redirections, |tracer| {
                tracer.run_form(&command.form)
            })
        });
        (self.place, self.uses_guess) = outer;
        success
    }

    /// Runs a command without its redirections.
    fn run_form(&mut self, form: &ShellForm) -> CommandSuccess {
        match form {
            ShellForm::Simple(words) => self.run_simple(words, &[]),
            ShellForm::Test(words) => self.test_extended(words),
            ShellForm::Arithmetic(expression) => {
                self.require_bash();
                let value = self.calculate(expression)?;
                if self.uses_guess {
                    None
                } else {
                    Some(value != 0)
                }
            }
            ShellForm::Group(body) => self.run_list(body),
            ShellForm::Subshell(body) => self.in_subshell(|tracer| tracer.run_list(body)),
            ShellForm::If(branches) => self.choose(branches, &|tracer, condition| {
                tracer.run_condition(|tracer| tracer.run_list(condition))
            }),
            ShellForm::Case(subject, branches) => {
                let subject = self.expand_unsplit(subject);
                self.choose(branches, &|tracer, patterns| {
                    patterns
                        .iter()
                        .map(|pattern| tracer.matches_pattern(&subject, pattern))
                        .reduce(|any, next| combine(false, any, next))?
                })
            }
            ShellForm::For(name, words, body) => {
                self.until_jump(ShellJump::Break, |tracer| tracer.run_for(name, words, body))
            }
            ShellForm::Loop {
                continues_on,
                condition,
                body,
            } => self.until_jump(ShellJump::Break, |tracer| {
                tracer.run_loop(*continues_on, condition, body)
            }),
            ShellForm::Function(name, body) => {
                // A definition that the real shell may skip makes every call a guess.
                self.shell
                    .functions
                    .insert(name.clone(), (Rc::clone(body), self.may_be_skipped()));
                Some(true)
            }
        }
    }

    /// Runs the first branch whose condition holds.
    fn choose<C>(
        &mut self,
        mut branches: &[(C, Vec<ShellStatement>)],
        holds: &dyn Fn(&mut Self, &C) -> CommandSuccess,
    ) -> CommandSuccess {
        while let Some((condition, body)) = branches.split_off_first() {
            match holds(self, condition) {
                success if self.has_stopped() => return success,
                Some(true) => return self.run_list(body),
                Some(false) => {}
                None => {
                    // The condition is not known, so both ways are followed as guesses.
                    let taken = self.run_guessed(|tracer| tracer.run_list(body));
                    let other = self.run_guessed(|tracer| {
                        tracer.nested(|tracer| tracer.choose(branches, holds))
                    });
                    return if taken == other { taken } else { None };
                }
            }
        }
        Some(true)
    }

    fn run_round(&mut self, body: &[ShellStatement]) -> CommandSuccess {
        self.until_jump(ShellJump::Continue, |tracer| tracer.run_list(body))
    }

    /// Stands for any number of rounds. The second one sees the variables that the first changes.
    fn run_guessed_rounds(&mut self, body: &[ShellStatement]) -> CommandSuccess {
        self.run_guessed(|tracer| tracer.run_round(body));
        self.run_guessed(|tracer| tracer.run_round(body))
            .filter(|success| *success)
    }

    fn run_for(&mut self, name: &str, words: &[String], body: &[ShellStatement]) -> CommandSuccess {
        let items: Vec<String> = words.iter().flat_map(|word| self.expand(word)).collect();
        if self.uses_guess {
            self.set_variable(name, items);
            return self.run_guessed_rounds(body);
        }
        let mut success = Some(true);
        for item in items {
            if self.has_stopped() {
                break;
            }
            self.set_variable(name, vec![item]);
            success = self.run_round(body);
        }
        success
    }

    fn run_loop(
        &mut self,
        continues_on: bool,
        condition: &[ShellStatement],
        body: &[ShellStatement],
    ) -> CommandSuccess {
        let mut success = Some(true);
        for _ in 0..MAX_ROUNDS {
            match self.run_condition(|tracer| tracer.run_list(condition)) {
                _ if self.has_stopped() => return success,
                Some(holds) if holds != continues_on => return success,
                Some(_) if self.shell.possible_jump.is_none() => success = self.run_round(body),
                Some(_) | None => break,
            }
        }
        let success = self.run_guessed_rounds(body);
        let holds =
            self.run_guessed(|tracer| tracer.run_condition(|tracer| tracer.run_list(condition)));

        // A program that was not followed may have made the file for which the server's start waits.
        let may_end = self.outcome.doubt.is_some() && self.outcome.servers.is_empty();
        if holds == Some(continues_on) && self.shell.possible_jump.is_none() && !may_end {
            self.block_forever();
        }
        success
    }

    /// Stands for a command that never returns.
    pub(super) fn block_forever(&mut self) {
        self.outcome.keeps_running |= !self.may_be_skipped() && !self.shell.is_in_background;
        self.shell.jump = Some(ShellJump::Exit);
    }

    /// Calls `run` with its input and output redirected. Standard error is not followed.
    pub(super) fn redirect(
        &mut self,
        redirections: &[ShellRedirection],
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        let mut outer_input = None;
        let mut path = None;
        for redirection in redirections {
            let target = self.expand_unsplit(&redirection.target);
            match (redirection.descriptor, redirection.operator) {
                (None, "<" | "<<" | "<<-" | "<<<") => {
                    let text = self.read_redirected(redirection, target);
                    let input = ShellStream {
                        text,
                        is_guess: self.uses_guess,
                    };
                    let previous = replace(&mut self.input, input);
                    outer_input.get_or_insert(previous);
                }
                (Some('2'), _) if target == "1" || target.starts_with("/dev/") => {}
                (None | Some('1'), ">&") if target == "2" => path = Some("/dev/stderr".to_owned()),
                (None | Some('1'), operator @ (">" | ">>" | "&>" | "&>>")) => {
                    // The shell creates or empties the file before the command runs.
                    self.write(&target, &FileText::default(), operator.ends_with(">>"));
                    path = Some(target).filter(|target| target != "/dev/stdout");
                }
                _ => self.doubt("has a redirection that Rebound does not follow"),
            }
        }

        let success = if let Some(path) = path {
            let path = self.files.absolute(&path);
            let (success, output) = self.capture(run);
            self.uses_guess |= output.is_guess;
            self.write(&path, &output.text, true);
            success
        } else {
            run(self)
        };
        if let Some(input) = outer_input {
            self.input = input;
        }
        success
    }

    fn read_redirected(&mut self, redirection: &ShellRedirection, target: String) -> FileText {
        if redirection.operator == "<" {
            return self.read(&target);
        }
        let Some(lines) = redirection.here_document.get() else {
            self.require_bash();
            return FileText::new(&self.place, &(target + "\n"));
        };
        let mut text = FileText::default();
        for line in lines {
            let is_literal = target != redirection.target;
            let expanded = if is_literal {
                line.text.clone()
            } else {
                self.expand_document(&line.text)
            };
            text.append(&FileText::new(&line.place, &expanded));
        }
        self.spend_on(&text);
        text
    }
}
