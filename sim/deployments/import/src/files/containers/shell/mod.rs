//! Follows a container's start script to the servers' commands and configuration files.
//!
//! Nothing is executed, and nothing is written to disk. The interpreter has a subset of Bash, and
//! one rule: its result is exact, or [`ScriptOutcome::doubt`] says why it may not be.
//!
//! The output of a command outside the subset is a *guess*, and so is everything that depends on
//! one. All branches of a guessed condition are followed. A guess is harmless until it reaches a
//! file or a server, so a loop that only waits for a peer raises no doubt.

mod arithmetic;
mod builtins;
mod conditions;
mod file_commands;
mod filters;
mod flow;
pub(super) mod patterns;
mod programs;
mod sed;
mod syntax;
#[cfg(test)]
mod tests;
mod variables;
mod words;

use std::collections::BTreeMap;
use std::rc::Rc;

use super::file_text::FileText;
use super::files::ContainerFiles;
use crate::source::{InputLine, InputPlace};
use crate::template::UNKNOWN_OUTPUT;
use flow::ShellJump;
use syntax::ShellCommand;
pub use syntax::split_words;
use variables::ShellVariable;
pub use variables::ShellVariables;

/// The file that holds the server's standard input.
pub(crate) const STANDARD_INPUT: &str = "/dev/stdin";
/// The deepest nesting of commands, functions and substitutions.
const MAX_DEPTH: usize = 48;
/// The bytes that one container's scripts may handle.
const MAX_WORK: usize = 16 << 20;
/// The bytes that a command, a line or a variable counts for, besides its text.
const OVERHEAD: usize = 64;

/// Whether a command succeeds, if that is known.
type CommandSuccess = Option<bool>;

/// The start of a server or a Sentinel.
pub struct ServerInvocation<'t> {
    pub command: Vec<InputLine>,
    /// The files and the working directory at that moment.
    pub files: ContainerFiles<'t>,
    pub is_background: bool,
    /// Whether a shell stays the container's first process, and so gets its SIGTERM.
    pub is_below_shell: bool,
}

/// The effects of a container's command.
#[derive(Default)]
pub struct ScriptOutcome<'t> {
    pub servers: Vec<ServerInvocation<'t>>,
    /// The last call of a start script of Bitnami's images, with its variables.
    pub image_script: Option<(Vec<InputLine>, ShellVariables)>,
    /// The arguments of each call of `valkey-cli`.
    pub requests: Vec<Vec<InputLine>>,
    /// The first reason why the outcome may be wrong, as a clause about the script.
    pub doubt: Option<InputLine>,
    pub has_trap: bool,
    /// Whether the command reaches something that never returns.
    pub keeps_running: bool,
    pub has_failed: bool,
}

/// Follows `command`, and applies its writes to `files`.
pub fn trace<'t>(
    command: &[InputLine],
    mut variables: ShellVariables,
    files: &mut ContainerFiles<'t>,
) -> ScriptOutcome<'t> {
    if variables.get("HOSTNAME").is_none() {
        variables.export("HOSTNAME", files.host_name.clone());
    }
    let mut tracer = ScriptTracer {
        files,
        outcome: ScriptOutcome::default(),
        shell: ShellState {
            variables,
            ..ShellState::default()
        },
        place: command
            .first()
            .map(|word| word.place.clone())
            .unwrap_or_default(),
        input: ShellStream::default(),
        output: ShellStream::default(),
        uses_guess: false,
        depth: 0,
        work: 0,
    };
    tracer.outcome.has_failed = tracer.call(command) == Some(false);
    tracer.outcome
}

/// Standard input or output.
#[derive(Default)]
struct ShellStream {
    text: FileText,
    is_guess: bool,
}

/// The state of which a subshell has its own copy.
#[derive(Clone, Default)]
struct ShellState {
    variables: ShellVariables,
    /// Each body, and whether its definition is a guess.
    functions: BTreeMap<String, (Rc<ShellCommand>, bool)>,
    /// The variables that `local` has shadowed in the current function.
    shadowed: Vec<(String, Option<ShellVariable>)>,
    /// The letters of `set`.
    options: String,
    is_dash: bool,
    /// The shells between the container's first process and the current command.
    parent_shells: usize,
    last_success: CommandSuccess,
    /// Whether `set -e` is suspended.
    is_in_condition: bool,
    is_in_background: bool,
    is_in_guessed_branch: bool,
    jump: Option<ShellJump>,
    /// The furthest jump that a guessed branch has made.
    possible_jump: Option<ShellJump>,
}

struct ScriptTracer<'f, 't> {
    files: &'f mut ContainerFiles<'t>,
    outcome: ScriptOutcome<'t>,
    shell: ShellState,
    /// The place of the current command.
    place: InputPlace,
    input: ShellStream,
    output: ShellStream,
    /// Whether the current command has a guess among its words or its input.
    uses_guess: bool,
    depth: usize,
    work: usize,
}

impl ScriptTracer<'_, '_> {
    fn doubt(&mut self, reason: &str) {
        self.outcome
            .doubt
            .get_or_insert_with(|| self.place.with_text(reason));
    }

    /// Returns whether the real shell may not reach the current command.
    fn may_be_skipped(&self) -> bool {
        self.shell.is_in_guessed_branch || self.shell.possible_jump.is_some()
    }

    fn is_guessing(&self) -> bool {
        self.uses_guess || self.may_be_skipped()
    }

    /// Precedes each effect that lasts and that cannot be marked as a guess.
    fn require_certainty(&mut self) {
        if self.is_guessing() {
            self.doubt("makes decisions at run time");
        }
    }

    fn require_bash(&mut self) {
        if self.shell.is_dash {
            self.doubt("uses Bash syntax, but the image's sh is Dash");
        }
    }

    /// Counts `bytes` of work, and returns whether the limit allows them.
    fn spend(&mut self, bytes: usize) -> bool {
        self.work = self.work.saturating_add(bytes);
        if self.work > MAX_WORK {
            self.doubt("is too long to follow");
        }
        self.work <= MAX_WORK
    }

    fn spend_on(&mut self, text: &FileText) -> bool {
        self.spend(text.iter().map(|line| line.text.len() + OVERHEAD).sum())
    }

    fn nested<T: Default>(&mut self, run: impl FnOnce(&mut Self) -> T) -> T {
        if self.depth >= MAX_DEPTH || !self.spend(OVERHEAD) {
            self.doubt("is too long to follow");
            return T::default();
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    fn print(&mut self, text: &str) {
        self.print_file(&FileText::new(&self.place, text));
    }

    fn print_file(&mut self, text: &FileText) {
        self.output.is_guess |= self.is_guessing();
        if self.spend_on(text) {
            self.output.text.append(text);
        }
    }

    /// Returns the placeholder for a value outside the subset.
    fn guess(&mut self) -> String {
        self.uses_guess = true;
        UNKNOWN_OUTPUT.to_owned()
    }

    /// Stands for a command that changes nothing, and whose result is not known.
    fn print_guess(&mut self) -> CommandSuccess {
        let line = self.guess() + "\n";
        self.print(&line);
        None
    }

    fn take_input(&mut self) -> FileText {
        self.uses_guess |= self.input.is_guess;
        std::mem::take(&mut self.input.text)
    }

    /// Returns the result and the output of `run`.
    fn capture(
        &mut self,
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> (CommandSuccess, ShellStream) {
        let outer = std::mem::take(&mut self.output);
        (run(self), std::mem::replace(&mut self.output, outer))
    }

    fn set_variable(&mut self, name: &str, items: Vec<String>) {
        let is_guess = self.is_guessing();
        let may_be_skipped = self.may_be_skipped();
        if !self.spend(items.iter().map(|item| item.len() + OVERHEAD).sum()) {
            return;
        }

        let variable = self.shell.variables.entry(name);
        variable.is_guess = is_guess;
        variable.is_exported |= self.shell.options.contains('a');
        // A branch that clears a variable usually handles a failed lookup, so it is the worse guess.
        if !(may_be_skipped && items == [""]) {
            variable.items = items.into();
        }
    }
}

/// Returns the letters of the options and the operands, if all options are among `allowed`.
fn split_options<'w>(words: &[&'w str], allowed: &str) -> Option<(String, Vec<&'w str>)> {
    let (options, operands): (Vec<&str>, _) = words
        .iter()
        .partition(|word| word.len() > 1 && word.starts_with('-'));
    let letters: String = options.iter().map(|option| &option[1..]).collect();
    letters
        .chars()
        .all(|letter| allowed.contains(letter))
        .then_some((letters, operands))
}
