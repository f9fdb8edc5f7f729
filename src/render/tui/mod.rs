//! The terminal debugger of `rebound tui`, which steps through a run in both directions.

mod app;
mod breakpoints;
mod cursor;
mod findings;
mod footer;
mod keys;
mod layout;
mod overview;
mod panes;
mod prompt;
mod recording;
mod records;
mod terminal;
#[cfg(test)]
mod tests;
mod text;
mod view;

use rebound_batch::verify::RunSpec;
use rebound_sim::client::ClientId;
use rebound_view::StoryLine;
use signal_hook::consts::SIGINT;

use crate::exit::{Exit, Failure};
use crate::output::Output;
use app::{LoopControl, TuiApp};
pub use recording::RecordedTraceWindow;
use recording::Recording;
pub use terminal::check as check_terminal;
use terminal::{RawTerminalScreen, TerminalInput};
use text::Palette;

/// Opens the viewer on the run of `case`, following `chosen`, until the user quits.
pub fn open(
    case: &RunSpec,
    chosen: Option<ClientId>,
    window: RecordedTraceWindow,
    marks: Vec<StoryLine>,
    out: &Output,
) -> Result<Exit, Failure> {
    let recording = out.with_spinner(&case.title(), || Recording::new(case, window))?;
    let recording = recording.with_marks(marks);
    if recording.records().is_empty() {
        return Err(Failure::usage(format!(
            "nothing happens from {} until {}",
            window.from, window.until
        )));
    }
    let mut app = TuiApp::open_at_finding(&recording, chosen);
    let palette = Palette {
        coloured: out.coloured(),
    };
    match event_loop(&mut app, palette)? {
        TerminalInput::Signal(signal) => terminal::raise_signal(signal)?,
        TerminalInput::Key(_) | TerminalInput::Resized | TerminalInput::Nothing => {}
    }
    Ok(recording.report.verdict.into())
}

/// Runs the event loop and then restores the terminal. Returns the input that ended the loop.
fn event_loop(app: &mut TuiApp<'_>, palette: Palette) -> Result<TerminalInput, Failure> {
    let mut screen = RawTerminalScreen::enter()?;
    loop {
        screen.draw(|frame| view::draw(app, palette, frame))?;
        let mut input = screen.next()?;
        // Handle all queued keys before the next redraw.
        while input != TerminalInput::Nothing {
            match input {
                TerminalInput::Key(key) if keys::is_interrupt(key) => {
                    return Ok(TerminalInput::Signal(SIGINT));
                }
                TerminalInput::Key(key) => {
                    if handle_key(app, key) == LoopControl::Quit {
                        return Ok(input);
                    }
                }
                TerminalInput::Signal(_) => return Ok(input),
                TerminalInput::Resized | TerminalInput::Nothing => {}
            }
            input = screen.pending()?;
        }
    }
}

/// Dispatches a key to the prompt or to its binding.
fn handle_key(app: &mut TuiApp<'_>, key: ratatui::crossterm::event::KeyEvent) -> LoopControl {
    if app.prompt.is_some() {
        if let Some(edit) = keys::edit(key) {
            app.edit(edit);
        }
        return LoopControl::Continue;
    }
    match keys::action(key) {
        Some(action) => app.perform(action),
        None => {
            app.dismiss();
            LoopControl::Continue
        }
    }
}
