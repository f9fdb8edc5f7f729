//! Standard output: text or JSON, coloured or not, and quiet about a pipe that closes. Nothing that a
//! terminal would obey leaves the program, colours aside.

mod options;
pub mod sanitize;
mod spinner;

use std::io::{self, BufWriter, ErrorKind, IsTerminal, Stdout, Write};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;

use crate::exit::Failure;
use options::Color;
pub use options::{Format, GlobalOptions};

/// Where a command prints its results.
///
/// When the reader closes the pipe, what follows is dropped and the command ends with the exit
/// code it would have had.
pub struct Output {
    stdout: BufWriter<Stdout>,
    global: GlobalOptions,
    color: bool,
    closed: bool,
}

/// How a piece of text looks on a terminal.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Style {
    /// Headings and what matters most.
    Bold,
    /// What is in order.
    Good,
    /// What is not.
    Bad,
    /// What needs a second look.
    Doubtful,
    /// What may be overlooked.
    Faint,
}

impl Style {
    /// What turns it on.
    const fn code(self) -> &'static str {
        match self {
            Style::Bold => "\x1b[1m",
            Style::Good => "\x1b[32m",
            Style::Bad => "\x1b[1;31m",
            Style::Doubtful => "\x1b[33m",
            Style::Faint => "\x1b[2m",
        }
    }
}

/// What turns every style off.
const RESET: &str = "\x1b[0m";

/// All that a terminal is to obey.
const STYLE_CODES: [&str; 6] = [
    RESET,
    Style::Bold.code(),
    Style::Good.code(),
    Style::Bad.code(),
    Style::Doubtful.code(),
    Style::Faint.code(),
];

impl Output {
    /// Standard output as the global options want it.
    pub fn new(global: &GlobalOptions) -> Output {
        let color = match global.color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => {
                let set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
                let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
                std::io::stdout().is_terminal() && !set("NO_COLOR") && !dumb
            }
        };
        Output {
            stdout: BufWriter::new(std::io::stdout()),
            global: global.clone(),
            color,
            closed: false,
        }
    }

    /// How results are wanted.
    pub fn format(&self) -> Format {
        self.global.format
    }

    /// Whether JSON is wanted.
    pub fn json_wanted(&self) -> bool {
        self.global.format == Format::Json
    }

    /// Whether only problems are wanted.
    pub fn quiet(&self) -> bool {
        self.global.quiet
    }

    /// Returns whether every finding and figure is wanted.
    pub fn verbose(&self) -> bool {
        self.global.verbose
    }

    /// Whether nobody reads any more.
    pub fn closed(&self) -> bool {
        self.closed
    }

    /// A progress bar on standard error; hidden if nobody could see it or it is not wanted.
    pub fn progress(&self, length: u64, template: &str) -> ProgressBar {
        if self.quiet() || !std::io::stderr().is_terminal() {
            return ProgressBar::hidden();
        }
        let target = ProgressDrawTarget::stderr_with_hz(10);
        let bar = ProgressBar::with_draw_target(Some(length), target);
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        bar
    }

    /// Whether colours are wanted.
    pub fn coloured(&self) -> bool {
        self.color
    }

    /// `text` in a style, if colours are wanted.
    pub fn paint(&self, style: Style, text: &str) -> String {
        if !self.color {
            return text.to_owned();
        }
        format!("{}{text}{RESET}", style.code())
    }

    /// Prints `text`, lines and colours included. Whatever else a terminal would obey is written
    /// out.
    ///
    /// # Errors
    /// If it cannot be written, unless that is because nobody reads.
    pub fn text(&mut self, text: &str) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let codes: &[&str] = if self.color { &STYLE_CODES } else { &[] };
        let text = sanitize::lines(text, codes);
        let written = self.stdout.write_all(text.as_bytes());
        self.check_write(written)
    }

    /// Prints one JSON object and a newline.
    ///
    /// # Errors
    /// As [`Output::text`].
    pub fn json(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        self.json_text(serde_json::to_string_pretty(value))
    }

    /// Prints one JSON object on a line of its own.
    ///
    /// # Errors
    /// As [`Output::text`].
    pub fn json_line(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        self.json_text(serde_json::to_string(value))
    }

    fn json_text(&mut self, json: serde_json::Result<String>) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let json = json.map_err(|error| Failure::usage(format!("cannot write JSON: {error}")))?;
        let written = writeln!(self.stdout, "{}", sanitize::json(&json));
        self.check_write(written)
    }

    /// Hands over everything printed so far.
    ///
    /// # Errors
    /// As [`Output::text`].
    pub fn flush(&mut self) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let flushed = self.stdout.flush();
        self.check_write(flushed)
    }

    fn check_write(&mut self, result: io::Result<()>) -> Result<(), Failure> {
        self.closed |= result.is_err();
        ignore_broken_pipe(result)
    }
}

/// What came of writing to standard output: a reader that has left is no error.
///
/// # Errors
/// Whatever else went wrong.
pub fn ignore_broken_pipe(result: io::Result<()>) -> Result<(), Failure> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(Failure::usage(format!(
            "cannot write standard output: {error}"
        ))),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Prints the program's message on standard error. A closed standard error is no error.
pub fn print_message(message: &str) {
    let _ = writeln!(io::stderr(), "rebound: {}", sanitize::message(message));
}

/// Prints a message that has several lines of its own.
pub fn print_multiline(message: &str) {
    let lines: Vec<String> = message.lines().map(sanitize::message).collect();
    let _ = writeln!(io::stderr(), "rebound: {}", lines.join("\n"));
}
