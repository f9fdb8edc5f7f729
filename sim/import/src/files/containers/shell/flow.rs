//! The branches of a script, in a logic with the values true, false and undecided.

use crate::source::InputLine;

/// Whether a command succeeds, if that is known.
pub type CommandSuccess = Option<bool>;

pub fn both(left: CommandSuccess, right: CommandSuccess) -> CommandSuccess {
    if left == Some(false) || right == Some(false) {
        Some(false)
    } else {
        left.and(right)
    }
}

pub fn either(left: CommandSuccess, right: CommandSuccess) -> CommandSuccess {
    not(both(not(left), not(right)))
}

fn not(success: CommandSuccess) -> CommandSuccess {
    success.map(|it| !it)
}

/// An open `if`, `case`, loop or group.
pub struct ShellBlock {
    /// Whether the block is reached.
    pub is_reached: CommandSuccess,
    /// Whether its current branch is taken, once the block is reached.
    pub is_taken: CommandSuccess,
    /// Whether an earlier branch was taken.
    pub was_taken: CommandSuccess,
    /// The word of a `case`.
    pub subject: String,
    /// The length of the output at its start.
    pub output_start: usize,
}

impl ShellBlock {
    pub fn enter_branch(&mut self, condition: CommandSuccess) {
        self.is_taken = both(not(self.was_taken), condition);
        self.was_taken = either(self.was_taken, condition);
    }
}

/// The control flow within a script or a function.
#[derive(Default)]
pub struct ShellControlFlow {
    pub blocks: Vec<ShellBlock>,
    /// The result of the previous command.
    pub success: CommandSuccess,
    /// The operator after the previous command.
    pub separator: &'static str,
    /// Whether the next word is a pattern of `case`.
    pub expects_pattern: bool,
    /// The output of the previous command of a pipeline.
    pub piped: Vec<InputLine>,
}

impl ShellControlFlow {
    /// Returns whether the next command runs.
    pub fn is_reached(&self) -> CommandSuccess {
        let in_block = self
            .blocks
            .last()
            .map_or(Some(true), |it| both(it.is_reached, it.is_taken));
        match self.separator {
            // Commands that prepare a server are expected to succeed.
            "&&" => both(in_block, self.success.or(Some(true))),
            "||" => both(in_block, not(self.success)),
            _ => in_block,
        }
    }

    /// Applies a keyword that a command follows, and returns whether `word` is one.
    pub fn apply_keyword(&mut self, word: &str, output_start: usize) -> bool {
        let is_reached = self.is_reached();
        match (word, self.blocks.last_mut()) {
            ("if" | "while" | "until" | "for" | "case" | "{", _) => {
                self.blocks.push(ShellBlock {
                    is_reached,
                    is_taken: Some(true),
                    was_taken: Some(false),
                    subject: String::new(),
                    output_start,
                });
                self.separator = ";";
            }
            ("then", Some(block)) => block.enter_branch(self.success),
            ("elif" | "else", Some(block)) => block.is_taken = not(block.was_taken),
            ("do", Some(block)) => block.is_taken = None,
            _ => return false,
        }
        !matches!(word, "for" | "case")
    }
}
