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

use clap::Args;
use signal_hook::consts::SIGINT;

use crate::arguments::{SeededRun, WindowArguments};
use crate::commands::cause;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use app::{App, Next};
use recording::{Recording, Window};
use terminal::{Input, Screen};
use text::Palette;

/// Arguments of `rebound tui`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRun,
    /// Follow this client, such as app/3 [default: that of the most important finding]
    #[arg(long, value_name = "CLIENT")]
    client: Option<String>,
    #[command(flatten)]
    window: WindowArguments,
    /// Mark the turning points that `rebound cause` finds
    #[arg(long)]
    cause: bool,
}

/// Shows the run until somebody has seen enough of it.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if out.json_wanted() {
        return Err(Failure::usage(
            "tui draws on a terminal and prints no JSON: rebound replay --state does",
        ));
    }
    let case = arguments.run.case()?;
    let chosen = arguments.client.as_deref();
    let chosen = chosen.map(|client| case.names().client_named(client));
    let chosen = chosen.transpose().map_err(Failure::usage)?;
    let (from, until) = arguments.window.times()?;
    let window = Window { from, until };
    terminal::check()?;
    let marks = if arguments.cause {
        cause::of(&case, out)?.marks()
    } else {
        Vec::new()
    };
    let recording = Recording::new(&case, window)?.marked(marks);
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
