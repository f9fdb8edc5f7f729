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

use std::ops::Range;
use std::time::Duration;

use rebound_batch::verify::RunSpec;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_view::StoryLine;
use signal_hook::consts::SIGINT;

use app::{LoopControl, TuiApp};
use recording::Recording;
use terminal::{POLL_INTERVAL, RawTerminalScreen, TerminalInput};

pub use terminal::check as check_terminal;

/// Opens the viewer on the run of `case`, following `chosen`, until the user quits.
pub fn open(
    case: &RunSpec,
    chosen: Option<ClientId>,
    window: Range<Time>,
    marks: Vec<StoryLine>,
    out: &Output,
) -> Result<Exit, Failure> {
    let mut recording = out.with_spinner(&case.title(), || Recording::new(case, window.clone()))?;
    recording.marks = marks;
    if recording.records().is_empty() {
        return Err(Failure::usage(format!(
            "nothing happens from {} until {}",
            window.start, window.end
        )));
    }
    let mut app = TuiApp::open_at_finding(&recording, chosen);

    if let TerminalInput::Signal(signal) = event_loop(&mut app, out.coloured())? {
        terminal::raise_signal(signal)?;
    }
    Ok(recording.report.verdict.into())
}

/// Runs the event loop and then restores the terminal. Returns the input that ended the loop.
fn event_loop(app: &mut TuiApp<'_>, coloured: bool) -> Result<TerminalInput, Failure> {
    let mut screen = RawTerminalScreen::enter()?;
    loop {
        screen.draw(|frame| {
            view::draw(app, frame);
            if !coloured {
                text::remove_colours(frame.buffer_mut());
            }
        })?;
        let mut input = screen.next(POLL_INTERVAL)?;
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
            input = screen.next(Duration::ZERO)?;
        }
    }
}

/// Dispatches a key to the prompt or to its binding.
fn handle_key(app: &mut TuiApp<'_>, key: ratatui::crossterm::event::KeyEvent) -> LoopControl {
    if app.prompt.is_some() {
        app.edit(key);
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
