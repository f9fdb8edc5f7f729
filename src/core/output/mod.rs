//! Standard output and standard error: text or JSON, with optional colours and with control
//! characters escaped.

mod options;
pub mod sanitize;
mod spinner;
mod view;

use std::io::{self, BufWriter, ErrorKind, IsTerminal, Write};
use std::path::PathBuf;
use std::sync::{LazyLock, OnceLock};

use clap::builder::StyledStr;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use rebound_formats::password_mask::PasswordMask;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use serde::Serialize;

use crate::exit::{Exit, Failure};
use crate::writer::{self, OutputKind};
pub use options::{ColorMode, GlobalOptions, OutputFormat};
pub use view::{ReportMedium, ReportView};

/// Buffered standard output.
///
/// If the reader closes the pipe, further output is dropped and the command still ends with its
/// usual exit code.
pub struct Output {
    stream: BufWriter<Box<dyn Write + Send + Sync>>,
    /// The file of `--out` and its contents, which replace it at the end.
    file: Option<(PathBuf, OutputKind, Vec<u8>)>,
    global: GlobalOptions,
    color: bool,
    closed: bool,
}

/// A text style on a terminal.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Style {
    /// Headings.
    Bold,
    /// A good result.
    Good,
    /// A failure or a finding.
    Bad,
    /// A warning or an inconclusive result.
    Warning,
    /// Secondary information.
    Faint,
}

impl Style {
    pub fn of_verdict(verdict: Verdict) -> Style {
        match verdict {
            Verdict::Clean => Style::Good,
            Verdict::Flagged => Style::Bad,
            Verdict::Inconclusive => Style::Warning,
        }
    }

    /// Returns `text` between this style's escape sequences.
    pub fn apply(self, text: &str) -> String {
        format!("{}{text}{RESET}", self.escape_sequence())
    }

    /// Returns the ANSI escape sequence that starts the style.
    const fn escape_sequence(self) -> &'static str {
        match self {
            Style::Bold => "\x1b[1m",
            Style::Good => "\x1b[32m",
            Style::Bad => "\x1b[1;31m",
            Style::Warning => "\x1b[33m",
            Style::Faint => "\x1b[2m",
        }
    }
}

const RESET: &str = "\x1b[0m";

/// The only escape sequences that reach the terminal.
const STYLE_CODES: [&str; 6] = [
    RESET,
    Style::Bold.escape_sequence(),
    Style::Good.escape_sequence(),
    Style::Bad.escape_sequence(),
    Style::Warning.escape_sequence(),
    Style::Faint.escape_sequence(),
];

impl Output {
    pub fn new(global: &GlobalOptions) -> Output {
        Output {
            stream: BufWriter::new(Box::new(io::stdout())),
            global: global.clone(),
            file: None,
            color: global.color.applies(io::stdout().is_terminal()),
            closed: false,
        }
    }

    /// Collects the output for `file` instead of printing it.
    pub fn redirect(&mut self, file: PathBuf, kind: OutputKind) {
        self.color = self.global.color.applies(false);
        self.file = Some((file, kind, Vec::new()));
    }

    /// Leaves standard output to a program, and prints to standard error instead.
    pub fn use_standard_error(&mut self) {
        if !self.is_redirected() {
            self.color = self.global.color.applies(io::stderr().is_terminal());
            self.stream = BufWriter::new(Box::new(io::stderr()));
        }
    }

    /// Returns whether `--out` was given.
    pub fn is_redirected(&self) -> bool {
        self.file.is_some()
    }

    /// Flushes the output, or writes its file. A command that failed without output leaves the file alone.
    pub fn finish(mut self, has_succeeded: bool) -> Result<(), Failure> {
        match &self.file {
            Some((path, kind, contents)) if has_succeeded || !contents.is_empty() => {
                writer::write(path, *kind, contents)
            }
            Some(_) | None => self.flush(),
        }
    }

    fn writer(&mut self) -> &mut dyn Write {
        match &mut self.file {
            Some((_, _, contents)) => contents,
            None => &mut self.stream,
        }
    }

    /// Returns the value of `--format`.
    pub fn format(&self) -> OutputFormat {
        self.global.format
    }

    /// Returns whether `--format json` was given.
    pub fn json_wanted(&self) -> bool {
        self.global.format == OutputFormat::Json
    }

    /// Returns whether `--quiet` was given.
    pub fn quiet(&self) -> bool {
        self.global.quiet
    }

    /// Returns whether all figures and every kind of finding are wanted.
    pub fn verbose(&self) -> bool {
        self.global.verbose
    }

    /// Returns whether a write has failed, usually because the reader closed the pipe.
    pub fn closed(&self) -> bool {
        self.closed
    }

    /// Returns a progress bar on standard error. It is hidden with `--quiet` or without a terminal.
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

    /// Returns whether colours are enabled.
    pub fn coloured(&self) -> bool {
        self.color
    }

    /// Returns `text` in `style`, or unchanged if colours are disabled.
    pub fn paint(&self, style: Style, text: &str) -> String {
        self.view().paint(style, text)
    }

    pub fn view(&self) -> ReportView {
        ReportView {
            medium: ReportMedium::Terminal,
            is_quiet: self.quiet(),
            is_verbose: self.verbose(),
            is_coloured: self.color,
        }
    }

    /// Prints `text`, escaping all control characters except newlines, tabs and [`Style`] codes.
    ///
    /// # Errors
    /// If the write fails for a reason other than a closed pipe.
    pub fn text(&mut self, text: &str) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let codes: &[&str] = if self.color { &STYLE_CODES } else { &[] };
        let text = sanitize::lines(text, codes);
        let written = self.writer().write_all(text.as_bytes());
        self.check_write(written)
    }

    /// Prints `value` as indented JSON.
    pub fn json(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        self.json_text(serde_json::to_string_pretty(value))
    }

    /// Prints a command's result: `report` with `--format json`, and otherwise its `text`.
    pub fn report(
        &mut self,
        report: &impl Serialize,
        text: impl FnOnce(&Output) -> String,
    ) -> Result<(), Failure> {
        if self.json_wanted() {
            self.json(report)
        } else {
            self.text(&text(self))
        }
    }

    /// Prints `value` as one line of JSON.
    pub fn json_line(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        self.json_text(serde_json::to_string(value))
    }

    fn json_text(&mut self, json: serde_json::Result<String>) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let json = json.map_err(|error| Failure::usage(format!("cannot write JSON: {error}")))?;
        let written = writeln!(self.writer(), "{}", sanitize::json(&json));
        self.check_write(written)
    }

    /// Flushes the buffer.
    pub fn flush(&mut self) -> Result<(), Failure> {
        if self.closed {
            return Ok(());
        }
        let flushed = self.stream.flush();
        self.check_write(flushed)
    }

    fn check_write(&mut self, result: io::Result<()>) -> Result<(), Failure> {
        self.closed |= result.is_err();
        ignore_broken_pipe(result)
    }
}

/// Converts the result of a write to standard output. A closed pipe is not an error.
pub fn ignore_broken_pipe(result: io::Result<()>) -> Result<(), Failure> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(Failure::usage(format!(
            "cannot write standard output: {error}"
        ))),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// The value of `--color`, for messages, which are printed without an [`Output`].
pub static MESSAGE_COLOR: OnceLock<ColorMode> = OnceLock::new();

fn messages_have_color() -> bool {
    MESSAGE_COLOR
        .get()
        .is_some_and(|mode| mode.applies(io::stderr().is_terminal()))
}

/// Returns the command line, without the program's name.
pub fn typed_words() -> Vec<String> {
    let words = std::env::args_os().skip(1);
    words.map(|word| word.display().to_string()).collect()
}

/// Masks the passwords of the command line. Any message may quote an argument that was misplaced.
pub fn mask_passwords(message: &str) -> String {
    static MASK: LazyLock<PasswordMask> = LazyLock::new(|| PasswordMask::of_words(&typed_words()));
    MASK.apply(message)
}

fn print_error(escaped: &str) {
    let name = if messages_have_color() {
        &Style::Bad.apply("rebound:")
    } else {
        "rebound:"
    };
    let _ = writeln!(io::stderr(), "{name} {escaped}");
}

/// Prints an error of the argument parser. A line loses its colours if it must be masked, escaped or shortened.
pub fn print_usage_error(error: &StyledStr) {
    let plain = error.to_string();
    let styled = error.ansi().to_string();
    let render = |(plain, styled)| match sanitize::message(&mask_passwords(plain)) {
        safe if safe == plain && messages_have_color() => sanitize::lines(styled, &STYLE_CODES),
        safe => safe.into(),
    };
    let lines: Vec<_> = plain.lines().zip(styled.lines()).map(render).collect();
    let text = lines.join("\n");
    print_error(text.strip_prefix("error: ").unwrap_or(&text).trim_end());
}

/// Prints a one-line message on standard error, after the program's name. Write errors are ignored.
pub fn print_message(message: &str) {
    let message = sanitize::message(&mask_passwords(message));
    let _ = writeln!(io::stderr(), "rebound: {message}");
}

/// Like [`print_message`], for a warning.
pub fn print_warning(warning: &str) {
    print_message(&format!("warning: {warning}"));
}

/// Prints the error that ends the program. An internal error is never shortened, because it may
/// hold the scenario that reproduces it.
pub fn print_failure(failure: &Failure) {
    let message = mask_passwords(&failure.message);
    if failure.exit == Exit::Internal {
        print_error(&escape(&message));
    } else {
        print_error(&sanitize::message(&message));
    }
}

/// Like [`print_message`], but keeps line breaks.
pub fn print_multiline(message: &str) {
    let message = mask_passwords(message);
    let lines: Vec<String> = message.lines().map(sanitize::message).collect();
    let _ = writeln!(io::stderr(), "rebound: {}", lines.join("\n"));
}
