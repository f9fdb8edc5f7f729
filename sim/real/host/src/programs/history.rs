//! The output of a traced program and the failures of its child processes, kept for reports.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use rebound_engine::Time;
use rebound_kernel::traced::ProcessChange;
use rebound_sim::scenario::programs::{
    FailedChild, PrintedLine, ProgramDependencies, ProgramExecution,
};
use rebound_sim::text::{mask_secret_bytes, mask_secrets, shell_word, truncate};

use super::log_files::LogFiles;
use super::output_lines::{is_quotable, reports_test_failure, states_error, without_colours};

const TAIL_LINES: usize = 20;
const MAX_LINE_CHARS: usize = 300;
const MAX_COMMAND_CHARS: usize = 100;
const MAX_FAILED_COMMANDS: usize = 20;

/// The signals with which a parent or a pipeline ends a healthy process.
const ORDERLY_SIGNALS: [i32; 4] = [libc::SIGHUP, libc::SIGINT, libc::SIGPIPE, libc::SIGTERM];
/// A shell or a JVM that a signal ends exits with this code plus the signal's number.
const SIGNAL_EXIT_BASE: i32 = 128;

/// The history of one machine. All its text is masked.
#[derive(Default)]
pub(super) struct ProgramHistory {
    /// The limit on a program's output bounds its size.
    output: String,
    /// The time of each line of `output`.
    line_times: Vec<Time>,
    logs: LogFiles,
    /// The time of the machine's latest turn.
    now: Time,
    /// The command and the last message of each living process.
    commands: BTreeMap<u32, String>,
    messages: BTreeMap<u32, String>,
    failed_children: Vec<FailedChild>,
    failed_children_total: u64,
}

impl ProgramHistory {
    pub(super) fn begin_turn(&mut self, now: Time) {
        self.now = now;
    }

    pub(super) fn on_change(&mut self, pid: u32, change: ProcessChange) {
        match change {
            ProcessChange::Forked { parent } => self.on_fork(parent, pid),
            ProcessChange::Executed(arguments) => self.on_exec(pid, &arguments),
            ProcessChange::Exited {
                at,
                wait_status,
                is_foreground,
            } => self.on_child_exit(at, pid, wait_status, is_foreground),
        }
    }

    fn on_exec(&mut self, pid: u32, arguments: &[OsString]) {
        // The directory of an interpreter differs between machines.
        let name = arguments
            .first()
            .and_then(|path| Path::new(path).file_name());
        let words = name
            .into_iter()
            .chain(arguments.iter().skip(1).map(OsString::as_os_str));
        let words: Vec<_> = words
            .map(|word| shell_word(&mask_secrets(&word.to_string_lossy())))
            .collect();
        self.commands
            .insert(pid, truncate(&words.join(" "), MAX_COMMAND_CHARS));
    }

    fn on_fork(&mut self, parent: u32, child: u32) {
        let command = self.commands.get(&parent).cloned().unwrap_or_default();
        self.commands.insert(child, command);
    }

    /// Records a line of output, and returns it as masked text.
    pub(super) fn on_line(&mut self, pid: u32, bytes: &[u8]) -> String {
        let line = String::from_utf8_lossy(mask_secret_bytes(bytes).trim_ascii_end()).into_owned();
        self.output.extend([&line, "\n"]);
        self.line_times.push(self.now);
        let message = without_colours(&line);
        if is_quotable(&message) {
            self.messages.insert(pid, message);
        }
        line
    }

    pub(super) fn on_append(&mut self, path: PathBuf, bytes: &[u8]) {
        self.logs.append(self.now, path, bytes);
    }

    /// Records a child that has failed. `is_foreground` says that the parent is a shell which waits
    /// for the child.
    fn on_child_exit(&mut self, now: Time, pid: u32, wait_status: i32, is_foreground: bool) {
        let command = self.commands.remove(&pid).unwrap_or_default();
        let message = self.messages.remove(&pid);
        let exit_code = libc::WIFEXITED(wait_status).then(|| libc::WEXITSTATUS(wait_status));
        let signal = exit_code.is_none().then(|| libc::WTERMSIG(wait_status));

        let is_ended_by =
            |orderly| signal == Some(orderly) || exit_code == Some(SIGNAL_EXIT_BASE + orderly);
        // Scripts and launchers such as pyenv test conditions with commands like `grep -q`.
        let is_condition = is_foreground && exit_code == Some(1) && message.is_none();
        if exit_code == Some(0) || is_condition || ORDERLY_SIGNALS.into_iter().any(is_ended_by) {
            return;
        }

        self.failed_children_total += 1;
        let last_message = message.map(|line| truncate(&line, MAX_LINE_CHARS));
        let failed = &mut self.failed_children;
        match failed.iter_mut().find(|child| {
            child.command == command && child.exit_code == exit_code && child.signal == signal
        }) {
            Some(same) => {
                same.count += 1;
                same.last_message = last_message.or(same.last_message.take());
            }
            None => failed.push(FailedChild {
                command,
                exit_code,
                signal,
                count: 1,
                first_at_ns: now.nanos(),
                last_message,
            }),
        }

        // Silent failures must not crowd out a crash.
        failed.sort_by_key(|child| child.signal.is_none() && child.last_message.is_none());
        failed.truncate(MAX_FAILED_COMMANDS);
    }

    pub(super) fn output(&self) -> &str {
        &self.output
    }

    /// Returns the last line of any process that is not part of a stack trace.
    pub(super) fn last_message(&self) -> Option<String> {
        let mut lines = self.output.lines().map(without_colours);
        let line = lines.rfind(|line| is_quotable(line))?;
        Some(truncate(&line, MAX_LINE_CHARS))
    }

    /// Returns the first line that reports a failed test, with the next, which often gives the reason.
    pub(super) fn first_test_failure(&self) -> Option<String> {
        let lines = self
            .output
            .lines()
            .skip_while(|line| !reports_test_failure(line));
        let quoted = lines
            .filter(|line| line.contains(char::is_alphanumeric))
            .take(2)
            .map(|line| truncate(line.trim(), MAX_LINE_CHARS));
        quoted.reduce(|first, next| format!("{first} | {next}"))
    }

    /// Returns the last `count` lines, each cut to `chars` characters.
    pub(super) fn tail(&self, count: usize, chars: usize) -> Vec<String> {
        let last = self.output.lines().rev().take(count);
        let mut lines: Vec<_> = last
            .map(|line| truncate(&without_colours(line), chars))
            .collect();
        lines.reverse();
        lines
    }

    pub(super) fn summarize(&self) -> ProgramExecution {
        let mut printed: Vec<PrintedLine> = (self.output.lines().zip(&self.line_times))
            .map(|(line, &at)| PrintedLine {
                at,
                text: without_colours(line),
            })
            .collect();
        let last_error = printed.iter().rfind(|line| states_error(&line.text));
        let last_error = last_error.map(|line| truncate(&line.text, MAX_LINE_CHARS));

        printed.extend_from_slice(&self.logs.lines);
        printed.sort_by_key(|line| line.at);

        ProgramExecution {
            last_error,
            last_message: self.last_message(),
            dependencies: ProgramDependencies {
                printed: printed.into(),
                has_unread_log: self.logs.is_cut(),
                ..ProgramDependencies::default()
            },
            output_lines: self.output.lines().count() as u64,
            output_tail: self.tail(TAIL_LINES, MAX_LINE_CHARS),
            failed_children_total: self.failed_children_total,
            failed_children: self.failed_children.clone(),
        }
    }
}
