//! `rebound tui`: a run in a terminal, stepped forward and back.

mod app;
mod breakpoints;
mod course;
mod cursor;
mod findings;
mod foot;
mod keys;
mod layout;
mod panes;
mod prompt;
mod recording;
mod records;
mod terminal;
#[cfg(test)]
mod tests;
mod text;
mod view;

use rebound_batch::verify::Case;
use rebound_sim::client::ClientId;
use rebound_view::StoryLine;
use signal_hook::consts::SIGINT;

use crate::exit::{Exit, Failure};
use crate::output::Output;
use app::{App, Next};
use recording::Recording;
pub use recording::Window;
pub use terminal::check as check_terminal;
use terminal::{Input, Screen};
use text::Palette;

/// Opens the viewer on the run of `case`, following `chosen`, until the user quits.
pub fn open(
    case: &Case,
    chosen: Option<ClientId>,
    window: Window,
    marks: Vec<StoryLine>,
    out: &Output,
) -> Result<Exit, Failure> {
    let recording = Recording::new(case, window)?.marked(marks);
    if recording.records().is_empty() {
        return Err(Failure::usage(format!(
            "nothing happens from {} until {}",
            window.from, window.until
        )));
    }
    let mut app = App::opened(&recording, chosen);
    let palette = Palette {
        coloured: out.coloured(),
    };
    match show(&mut app, palette)? {
        Input::Signal(signal) => terminal::end_by(signal)?,
        Input::Key(_) | Input::Resized | Input::Nothing => {}
    }
    Ok(recording.report().verdict.into())
}

/// Shows the run; the terminal is given back afterwards. Returns what ended it.
fn show(app: &mut App<'_>, palette: Palette) -> Result<Input, Failure> {
    let mut screen = Screen::enter()?;
    loop {
        screen.draw(|frame| view::draw(app, palette, frame))?;
        let mut input = screen.next()?;
        // Keys that came while drawing are obeyed before it is drawn again.
        while input != Input::Nothing {
            match input {
                Input::Key(key) if keys::interrupts(key) => return Ok(Input::Signal(SIGINT)),
                Input::Key(key) => {
                    if press(app, key) == Next::Quit {
                        return Ok(input);
                    }
                }
                Input::Signal(_) => return Ok(input),
                Input::Resized | Input::Nothing => {}
            }
            input = screen.pending()?;
        }
    }
}

/// Does what a key means just now.
fn press(app: &mut App<'_>, key: ratatui::crossterm::event::KeyEvent) -> Next {
    if app.prompt().is_some() {
        if let Some(edit) = keys::edit(key) {
            app.edit(edit);
        }
        return Next::GoOn;
    }
    match keys::order(key) {
        Some(order) => app.order(order),
        None => {
            app.dismiss();
            Next::GoOn
        }
    }
}
