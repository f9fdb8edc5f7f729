//! Key bindings. The same table drives the help screen.

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::cursor::SeekDirection;
use super::prompt::PromptKind;

/// The action of a key while no prompt is open.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum KeyAction {
    /// Move by this many records or story lines.
    Step(SeekDirection, usize),
    /// Go to the beginning or the end.
    Edge(SeekDirection),
    /// Go to the next finding.
    Finding(SeekDirection),
    /// Go to the next bounce.
    Bounce(SeekDirection),
    /// Open the list of findings or, if it is open, go to the selected one.
    Choose,
    /// Zoom the overview.
    Zoom(ZoomAction),
    /// Go to the next record at which a breakpoint is hit.
    Continue(SeekDirection),
    /// Go to the next match of the last search.
    Match(SeekDirection),
    /// Open a prompt.
    Ask(PromptKind),
    /// Switch between all records and the story.
    ToggleStory,
    /// Follow the next client with a finding.
    NextFlagged,
    /// Scroll the node pane.
    Scroll(SeekDirection),
    /// Open the key help.
    Help,
    /// Quit, or close the overlay.
    Quit,
}

/// A change of the overview's zoom.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ZoomAction {
    /// Halve the span.
    In,
    /// Double the span.
    Out,
    /// Show the whole run.
    Whole,
}

/// The size of a step with Shift.
const LONG_STEP: usize = 10;

/// The size of a step with Page Up or Page Down.
const PAGE_STEP: usize = 100;

/// A key binding: the keys, their label, the action, and the help text.
type KeyBinding = (&'static [KeyCode], &'static str, KeyAction, &'static str);

use KeyCode::{Char, Down, End, Enter, Home, Left, PageDown, PageUp, Right, Tab, Up};
use SeekDirection::{Back, Forward};

/// All key bindings, in the order of the help screen.
#[rustfmt::skip]
pub const KEYS: [KeyBinding; 32] = [
    (&[Right, Char('l'), Down, Char('j')], "→ l", KeyAction::Step(Forward, 1), "next record or story line"),
    (&[Left, Char('h'), Up, Char('k')], "← h", KeyAction::Step(Back, 1), "previous"),
    (&[Char('L')], "Shift-→", KeyAction::Step(Forward, LONG_STEP), "ten forward (or L)"),
    (&[Char('H')], "Shift-←", KeyAction::Step(Back, LONG_STEP), "ten back (or H)"),
    (&[PageDown], "PgDn", KeyAction::Step(Forward, PAGE_STEP), "a hundred forward"),
    (&[PageUp], "PgUp", KeyAction::Step(Back, PAGE_STEP), "a hundred back"),
    (&[Home, Char('g')], "Home g", KeyAction::Edge(Back), "to the beginning"),
    (&[End, Char('G')], "End G", KeyAction::Edge(Forward), "to the end"),
    (&[Char('n')], "n", KeyAction::Finding(Forward), "next finding"),
    (&[Char('N')], "N", KeyAction::Finding(Back), "previous finding"),
    (&[Enter], "Enter", KeyAction::Choose, "choose from all findings"),
    (&[Char('b')], "b", KeyAction::Bounce(Forward), "next bounce"),
    (&[Char('B')], "B", KeyAction::Bounce(Back), "previous bounce"),
    (&[Char('+'), Char('=')], "+", KeyAction::Zoom(ZoomAction::In), "zoom the top line in"),
    (&[Char('-')], "-", KeyAction::Zoom(ZoomAction::Out), "zoom the top line out"),
    (&[Char('0')], "0", KeyAction::Zoom(ZoomAction::Whole), "the whole run on the top line"),
    (&[Char('a')], "a", KeyAction::Ask(PromptKind::Breakpoint), "add a breakpoint"),
    (&[Char('c')], "c", KeyAction::Continue(Forward), "continue to a breakpoint"),
    (&[Char('C')], "C", KeyAction::Continue(Back), "continue backwards"),
    (&[Char('d')], "d", KeyAction::Ask(PromptKind::Delete), "delete a breakpoint, or all"),
    (&[Char('t')], "t", KeyAction::Ask(PromptKind::Time), "go to a time, such as 1.2s"),
    (&[Char('f')], "f", KeyAction::Ask(PromptKind::Client), "follow a client, such as app/3"),
    (&[Tab], "Tab", KeyAction::NextFlagged, "next client with a finding"),
    (&[Char('/')], "/", KeyAction::Ask(PromptKind::Search), "search"),
    (&[Char('.')], ".", KeyAction::Match(Forward), "next match"),
    (&[Char(',')], ",", KeyAction::Match(Back), "previous match"),
    (&[Char('s')], "s", KeyAction::ToggleStory, "every record, or the story"),
    (&[Char(']')], "]", KeyAction::Scroll(Forward), "scroll nodes down"),
    (&[Char('[')], "[", KeyAction::Scroll(Back), "scroll nodes up"),
    (&[Char('?')], "?", KeyAction::Help, "this help"),
    (&[Char('q')], "q", KeyAction::Quit, "quit"),
    (&[], "Ctrl-C", KeyAction::Quit, "quit at once (exit code 130)"),
];

/// Returns the action of a key while no prompt is open.
pub fn action(key: KeyEvent) -> Option<KeyAction> {
    if key
        .modifiers
        .intersects(KeyModifiers::CONTROL | KeyModifiers::ALT)
    {
        return None;
    }
    let long = key.modifiers.contains(KeyModifiers::SHIFT);
    let (_, _, action, _) = KEYS.iter().find(|(keys, ..)| keys.contains(&key.code))?;
    if long && let KeyAction::Step(direction, 1) = *action {
        return Some(KeyAction::Step(direction, LONG_STEP));
    }
    Some(*action)
}

/// Returns `true` for Ctrl-C.
pub fn is_interrupt(key: KeyEvent) -> bool {
    key.code == Char('c') && key.modifiers.contains(KeyModifiers::CONTROL)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(code: KeyCode) -> KeyEvent {
        KeyEvent::new(code, KeyModifiers::NONE)
    }

    #[test]
    fn no_key_has_two_meanings() {
        let mut all: Vec<KeyCode> = KEYS
            .iter()
            .flat_map(|(keys, ..)| keys.iter().copied())
            .collect();
        let count = all.len();
        all.sort_by_key(|code| format!("{code:?}"));
        all.dedup();
        assert_eq!(all.len(), count);
    }

    /// Asserts that each of `keys` has the `expected` action.
    fn assert_bound(keys: &[KeyCode], expected: KeyAction) {
        for code in keys {
            assert_eq!(action(key(*code)), Some(expected), "{code:?}");
        }
    }

    #[test]
    fn the_keys_of_releases_d236899_and_5b112ed_keep_their_actions() {
        assert_bound(
            &[Right, Char('l'), Down, Char('j')],
            KeyAction::Step(Forward, 1),
        );
        assert_bound(&[Left, Char('h'), Up, Char('k')], KeyAction::Step(Back, 1));
        assert_bound(&[PageDown], KeyAction::Step(Forward, 100));
        assert_bound(&[PageUp], KeyAction::Step(Back, 100));
        assert_bound(&[Home, Char('g')], KeyAction::Edge(Back));
        assert_bound(&[End, Char('G')], KeyAction::Edge(Forward));
        assert_bound(&[Char('c')], KeyAction::Continue(Forward));
        assert_bound(&[Char('C')], KeyAction::Continue(Back));
        assert_bound(&[Char('d')], KeyAction::Ask(PromptKind::Delete));
        assert_bound(&[Char('t')], KeyAction::Ask(PromptKind::Time));
        assert_bound(&[Char('f')], KeyAction::Ask(PromptKind::Client));
        assert_bound(&[Tab], KeyAction::NextFlagged);
        assert_bound(&[Char('/')], KeyAction::Ask(PromptKind::Search));
        assert_bound(&[Char('.')], KeyAction::Match(Forward));
        assert_bound(&[Char(',')], KeyAction::Match(Back));
        assert_bound(&[Char('s')], KeyAction::ToggleStory);
        assert_bound(&[Char(']')], KeyAction::Scroll(Forward));
        assert_bound(&[Char('[')], KeyAction::Scroll(Back));
        assert_bound(&[Char('?')], KeyAction::Help);
        assert_bound(&[Char('q')], KeyAction::Quit);
        assert!(is_interrupt(KeyEvent::new(
            Char('c'),
            KeyModifiers::CONTROL
        )));
    }

    #[test]
    fn the_keys_that_release_5b112ed_added_or_reassigned_keep_their_actions() {
        // In d236899, `L`, `H` and Shift with an arrow moved by 100, `n` and `N` stepped through
        // the story, and `b` added a breakpoint.
        assert_bound(&[Char('L')], KeyAction::Step(Forward, 10));
        assert_bound(&[Char('H')], KeyAction::Step(Back, 10));
        for (code, direction) in [(Right, Forward), (Left, Back)] {
            let shifted = KeyEvent::new(code, KeyModifiers::SHIFT);
            assert_eq!(action(shifted), Some(KeyAction::Step(direction, 10)));
        }
        assert_bound(&[Char('n')], KeyAction::Finding(Forward));
        assert_bound(&[Char('N')], KeyAction::Finding(Back));
        assert_bound(&[Char('b')], KeyAction::Bounce(Forward));

        assert_bound(&[Char('B')], KeyAction::Bounce(Back));
        assert_bound(&[Enter], KeyAction::Choose);
        assert_bound(&[Char('+'), Char('=')], KeyAction::Zoom(ZoomAction::In));
        assert_bound(&[Char('-')], KeyAction::Zoom(ZoomAction::Out));
        assert_bound(&[Char('0')], KeyAction::Zoom(ZoomAction::Whole));
        assert_bound(&[Char('a')], KeyAction::Ask(PromptKind::Breakpoint));
    }

    #[test]
    fn help_fits_the_smallest_terminal() {
        for (_, keys, _, what) in KEYS {
            assert!(keys.chars().count() <= 8, "{keys}");
            assert!(what.chars().count() <= 30, "{what}");
        }
    }

    #[test]
    fn shift_makes_a_step_long() {
        assert_eq!(
            action(key(Right)),
            Some(KeyAction::Step(SeekDirection::Forward, 1))
        );
        let shifted = KeyEvent::new(Left, KeyModifiers::SHIFT);
        assert_eq!(
            action(shifted),
            Some(KeyAction::Step(SeekDirection::Back, 10))
        );
        // Terminals also report Shift for capital letters.
        let capital = KeyEvent::new(Char('C'), KeyModifiers::SHIFT);
        assert_eq!(
            action(capital),
            Some(KeyAction::Continue(SeekDirection::Back))
        );
    }

    #[test]
    fn control_is_for_interrupts() {
        let control = |c| KeyEvent::new(Char(c), KeyModifiers::CONTROL);
        assert_eq!(action(control('c')), None);
        assert!(is_interrupt(control('c')) && !is_interrupt(key(Char('c'))));
    }
}
