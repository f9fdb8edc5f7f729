//! The footer's one-line text prompt.

use super::keys::PromptEdit;

/// The purpose of a prompt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromptKind {
    Breakpoint,
    Delete,
    Time,
    Client,
    Search,
}

impl PromptKind {
    /// Returns the label in front of the input.
    pub const fn words(self) -> &'static str {
        match self {
            PromptKind::Breakpoint => "break on: ",
            PromptKind::Delete => "delete breakpoint: ",
            PromptKind::Time => "go to time: ",
            PromptKind::Client => "follow client: ",
            PromptKind::Search => "search: ",
        }
    }
}

/// The maximum length of the input, in characters.
const MAX_INPUT_CHARS: usize = 200;

/// An open prompt and its input.
#[derive(Clone, Debug)]
pub struct Prompt {
    /// The prompt's purpose.
    pub question: PromptKind,
    /// The input so far.
    pub answer: String,
}

/// The state of a prompt after an edit.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PromptEditOutcome {
    /// The prompt is still open.
    More,
    Done,
    Dropped,
}

impl Prompt {
    /// Opens a prompt with empty input.
    pub fn new(question: PromptKind) -> Prompt {
        Prompt {
            question,
            answer: String::new(),
        }
    }

    /// Applies an edit.
    pub fn edit(&mut self, edit: PromptEdit) -> PromptEditOutcome {
        match edit {
            PromptEdit::Enter => return PromptEditOutcome::Done,
            PromptEdit::Escape => return PromptEditOutcome::Dropped,
            // Backspace on empty input closes the prompt.
            PromptEdit::Erase if self.answer.is_empty() => return PromptEditOutcome::Dropped,
            PromptEdit::Erase => {
                self.answer.pop();
            }
            PromptEdit::Clear => self.answer.clear(),
            PromptEdit::Type(typed) => {
                if self.answer.chars().count() < MAX_INPUT_CHARS && !typed.is_control() {
                    self.answer.push(typed);
                }
            }
        }
        PromptEditOutcome::More
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_typed_erased_and_ended() {
        let mut prompt = Prompt::new(PromptKind::Time);
        for typed in "2ß".chars() {
            assert_eq!(
                prompt.edit(PromptEdit::Type(typed)),
                PromptEditOutcome::More
            );
        }
        assert_eq!(prompt.edit(PromptEdit::Erase), PromptEditOutcome::More);
        assert_eq!(prompt.answer, "2");
        assert_eq!(prompt.edit(PromptEdit::Type('\t')), PromptEditOutcome::More);
        assert_eq!(prompt.edit(PromptEdit::Type('s')), PromptEditOutcome::More);
        assert_eq!(prompt.answer, "2s");
        assert_eq!(prompt.edit(PromptEdit::Enter), PromptEditOutcome::Done);
        assert_eq!(prompt.edit(PromptEdit::Clear), PromptEditOutcome::More);
        assert_eq!(prompt.edit(PromptEdit::Erase), PromptEditOutcome::Dropped);
        assert_eq!(prompt.edit(PromptEdit::Escape), PromptEditOutcome::Dropped);
    }

    #[test]
    fn the_input_length_is_limited() {
        let mut prompt = Prompt::new(PromptKind::Search);
        for _ in 0..10_000 {
            prompt.edit(PromptEdit::Type('x'));
        }
        assert_eq!(prompt.answer.len(), MAX_INPUT_CHARS);
    }
}
