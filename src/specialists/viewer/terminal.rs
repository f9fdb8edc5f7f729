//! Terminal handling: raw mode, input, and restoration on every exit path.

use std::io::{IsTerminal, Stdout, Write, stdin, stdout};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{Event, KeyEvent, KeyEventKind, poll, read};
use ratatui::crossterm::terminal::{
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
};
use ratatui::crossterm::{execute, style};
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

/// `true` while the terminal is in raw mode on the alternate screen.
static RAW_MODE: AtomicBool = AtomicBool::new(false);

/// The interval at which signals are polled while waiting for a key.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The time that the event loop gets to handle a signal before the watchdog does.
const SIGNAL_GRACE: Duration = Duration::from_millis(500);

/// The terminal in raw mode on the alternate screen. Dropping it restores the terminal.
pub struct RawTerminalScreen {
    terminal: Terminal<CrosstermBackend<Stdout>>,
    /// The latest signal, or zero.
    signal: Arc<AtomicUsize>,
}

/// An input of the event loop.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TerminalInput {
    Key(KeyEvent),
    /// A change of the terminal's size.
    Resized,
    /// A termination signal.
    Signal(i32),
    Nothing,
}

/// Checks that standard input and output are a usable terminal.
///
/// # Errors
/// Returns a usage error that suggests `rebound replay --state`.
pub fn check() -> Result<(), Failure> {
    let instead = "rebound replay --state shows the state at an instant without one";
    for (ready, what) in [
        (stdin().is_terminal(), "standard input"),
        (stdout().is_terminal(), "standard output"),
    ] {
        if !ready {
            return Err(Failure::usage(format!(
                "tui needs a terminal; {what} is not one: {instead}"
            )));
        }
    }
    if std::env::var_os("TERM").is_some_and(|term| term == "dumb") {
        return Err(Failure::usage(format!(
            "tui needs a terminal that it can draw on, and TERM is \"dumb\": {instead}"
        )));
    }
    Ok(())
}

impl RawTerminalScreen {
    /// Switches to raw mode and the alternate screen.
    ///
    /// # Errors
    /// Fails if signal handlers cannot be installed or the terminal refuses.
    pub fn enter() -> Result<RawTerminalScreen, Failure> {
        let signal = Arc::new(AtomicUsize::new(0));
        for wanted in [SIGTERM, SIGHUP, SIGINT] {
            let number = usize::try_from(wanted).unwrap_or_default();
            signal_hook::flag::register_usize(wanted, Arc::clone(&signal), number)
                .map_err(|error| terminal_failure("listen for signals", &error))?;
        }
        interrupts::delegate_first_signal();
        spawn_signal_watchdog(Arc::clone(&signal));
        // Restore first, or the panic message would vanish with the alternate screen.
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            restore();
            previous_hook(panic);
        }));
        // The palette decides about colours, so crossterm must not.
        style::force_color_output(true);
        RAW_MODE.store(true, Ordering::SeqCst);
        let taken = enable_raw_mode()
            .and_then(|()| execute!(stdout(), EnterAlternateScreen))
            .and_then(|()| Terminal::new(CrosstermBackend::new(stdout())));
        match taken {
            Ok(terminal) => Ok(RawTerminalScreen { terminal, signal }),
            Err(error) => {
                restore();
                Err(terminal_failure("use the terminal", &error))
            }
        }
    }

    /// Draws a frame.
    ///
    /// # Errors
    /// Fails if the terminal cannot be written.
    pub fn draw(&mut self, draw: impl FnOnce(&mut ratatui::Frame<'_>)) -> Result<(), Failure> {
        let drawn = self.terminal.draw(draw);
        drawn
            .map(drop)
            .map_err(|error| terminal_failure("draw", &error))
    }

    /// Waits up to `timeout` for an input.
    ///
    /// # Errors
    /// Fails if the terminal cannot be read.
    pub fn next(&mut self, timeout: Duration) -> Result<TerminalInput, Failure> {
        let event = poll(timeout).and_then(|ready| if ready { read().map(Some) } else { Ok(None) });
        // A hang-up causes both a signal and a read error. Report the signal.
        match i32::try_from(self.signal.load(Ordering::SeqCst)) {
            Ok(signal) if signal != 0 => return Ok(TerminalInput::Signal(signal)),
            Ok(_) | Err(_) => {}
        }
        let event = event.map_err(|error| terminal_failure("read from the terminal", &error))?;
        Ok(match event {
            Some(Event::Key(key)) if key.kind != KeyEventKind::Release => TerminalInput::Key(key),
            Some(Event::Resize(..)) => TerminalInput::Resized,
            Some(
                Event::Key(_)
                | Event::FocusGained
                | Event::FocusLost
                | Event::Mouse(_)
                | Event::Paste(_),
            )
            | None => TerminalInput::Nothing,
        })
    }
}

impl Drop for RawTerminalScreen {
    fn drop(&mut self) {
        restore();
    }
}

/// Starts a thread that ends the process if a signal goes unhandled. After a hang-up, crossterm
/// retries its read forever and never returns to the event loop.
fn spawn_signal_watchdog(signal: Arc<AtomicUsize>) {
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(POLL_INTERVAL);
            let received = i32::try_from(signal.load(Ordering::SeqCst)).unwrap_or_default();
            if received != 0 {
                std::thread::sleep(SIGNAL_GRACE);
                restore();
                let _ = raise_signal(received);
            }
        }
    });
}

/// Restores the terminal. Further calls do nothing.
fn restore() {
    if RAW_MODE.swap(false, Ordering::SeqCst) {
        let _ = execute!(stdout(), LeaveAlternateScreen, Show);
        let _ = disable_raw_mode();
        let _ = stdout().flush();
    }
}

/// Terminates the process with the signal's default action.
///
/// # Errors
/// Fails if the signal cannot be raised.
pub fn raise_signal(signal: i32) -> Result<(), Failure> {
    signal_hook::low_level::emulate_default_handler(signal)
        .map_err(|error| terminal_failure("end by a signal", &error))
}

fn terminal_failure(what: &str, error: &std::io::Error) -> Failure {
    Failure::usage(format!("cannot {what}: {error}"))
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use portable_pty::{CommandBuilder, PtySize, native_pty_system};

    use super::*;

    /// A helper that the next test runs on a pseudo-terminal.
    #[test]
    #[ignore = "needs a terminal, and panics"]
    fn panics() {
        if check().is_ok() {
            let _screen = RawTerminalScreen::enter().expect("a terminal");
            panic!("in the middle of drawing");
        }
    }

    #[test]
    fn a_panic_gives_the_terminal_back() {
        let pair = native_pty_system().openpty(PtySize::default());
        let pair = pair.expect("a pseudo-terminal");
        let modes = || format!("{:?}", pair.master.get_termios().expect("modes"));
        let before = modes();
        let mut command = CommandBuilder::new(std::env::current_exe().expect("a program"));
        command.args(["--ignored", "--exact", "viewer::terminal::tests::panics"]);
        command.env("TERM", "xterm");
        let mut reader = pair.master.try_clone_reader().expect("a reader");
        let mut child = pair.slave.spawn_command(command).expect("a program");
        assert!(!child.wait().expect("an end").success());
        assert_eq!(modes(), before);
        // One read can return only a part of the output, and its end comes once the slave is closed.
        drop(pair.slave);
        let mut text = String::new();
        reader.read_to_string(&mut text).expect("output");
        let position = |part: &str| {
            text.find(part)
                .unwrap_or_else(|| panic!("no {part:?} in {text:?}"))
        };
        // The panic is reported only after the alternate screen has been left.
        let (enter, leave) = (position("\x1b[?1049h"), position("\x1b[?1049l"));
        assert!(
            enter < leave && leave < position("in the middle of drawing"),
            "{text:?}"
        );
    }
}
