//! The footer's one-line text prompt.

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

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

    /// Applies a key. Returns `None` if it has no meaning in a prompt.
    pub fn edit(&mut self, key: KeyEvent) -> Option<PromptEditOutcome> {
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match (key.code, control) {
            (KeyCode::Enter, _) => return Some(PromptEditOutcome::Done),
            (KeyCode::Esc, _) => return Some(PromptEditOutcome::Dropped),
            (KeyCode::Backspace, _) => {
                // Backspace on empty input closes the prompt.
                if self.answer.pop().is_none() {
                    return Some(PromptEditOutcome::Dropped);
                }
            }
            (KeyCode::Char('u'), true) => self.answer.clear(),
            (KeyCode::Char(typed), false) => {
                if self.answer.chars().count() < MAX_INPUT_CHARS && !typed.is_control() {
                    self.answer.push(typed);
                }
            }
            (_, _) => return None,
        }
        Some(PromptEditOutcome::More)
    }
}

#[cfg(test)]
mod tests {
    use super::PromptEditOutcome::{Done, Dropped, More};
    use super::*;

    #[test]
    fn an_answer_is_typed_erased_and_ended() {
        let mut prompt = Prompt::new(PromptKind::Time);
        for typed in "2ß".chars() {
            assert_eq!(prompt.edit(KeyCode::Char(typed).into()), Some(More));
        }
        assert_eq!(prompt.edit(KeyCode::Backspace.into()), Some(More));
        assert_eq!(prompt.answer, "2");
        assert_eq!(prompt.edit(KeyCode::Char('\t').into()), Some(More));
        assert_eq!(prompt.edit(KeyCode::Char('s').into()), Some(More));
        assert_eq!(prompt.answer, "2s");
        assert_eq!(prompt.edit(KeyCode::Enter.into()), Some(Done));
        let control = |typed| KeyEvent::new(KeyCode::Char(typed), KeyModifiers::CONTROL);
        assert_eq!(prompt.edit(control('x')), None);
        assert_eq!(prompt.edit(KeyCode::Left.into()), None);
        assert_eq!(prompt.edit(control('u')), Some(More));
        assert_eq!(prompt.edit(KeyCode::Backspace.into()), Some(Dropped));
        assert_eq!(prompt.edit(KeyCode::Esc.into()), Some(Dropped));
    }

    #[test]
    fn the_input_length_is_limited() {
        let mut prompt = Prompt::new(PromptKind::Search);
        for _ in 0..10_000 {
            prompt.edit(KeyCode::Char('x').into());
        }
        assert_eq!(prompt.answer.len(), MAX_INPUT_CHARS);
    }
}
