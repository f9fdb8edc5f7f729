//! The sections of a run's page with the output of programs and the logs of real servers.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{DisplayNames, Plan, escape};
use rebound_view::{StoryFilter, StoryLine, journal};

use crate::render::document::{Document, Table, heading, paragraph};
use crate::render::text::format::{count, instant};

/// A section shows this many lines. `rebound replay --kind log` prints all of them.
const MAX_LINES: usize = 5_000;

/// The log lines of a run.
#[derive(Default)]
pub struct RunLogs {
    programs: LogTable,
    servers: LogTable,
    /// The events within the machine of a program that starts its own servers, with its output.
    machine: Vec<(Time, String, String)>,
}

impl RunLogs {
    /// Begins with the journal of the plan's machine, if it has one.
    pub fn of(plan: &Plan) -> RunLogs {
        let mut logs = RunLogs::default();
        if let Some(journal) = plan.machine_journal() {
            let lines = journal::story(&journal, &StoryFilter::story(Vec::new()));
            let row = |line: StoryLine| (Time(line.at_ns), line.who, line.words);
            logs.machine = lines.into_iter().map(row).collect();
        }
        logs
    }

    /// Adds a line from a host.
    pub fn push(&mut self, names: DisplayNames<'_>, at: Time, host: HostId, text: &str) {
        match names.program(host) {
            Some(program) if !self.machine.is_empty() => {
                self.machine.push((at, program.to_owned(), escape(text)));
            }
            Some(program) => self.programs.push(at, program.to_owned(), text),
            None => self.servers.push(at, names.host(host), text),
        }
    }

    /// Returns the sections that have any lines.
    pub fn section(&self) -> Document {
        if !self.machine.is_empty() {
            return self.machine_section();
        }

        self.programs.section("Program output", "program")
            + self.servers.section("Server logs", "server")
    }

    /// A test's failure is usually near its end, so a long run loses its first lines.
    fn machine_section(&self) -> Document {
        let mut lines = self.machine.clone();
        lines.sort_by_key(|(at, ..)| *at);

        let omitted = lines.len().saturating_sub(MAX_LINES);
        let table = LogTable {
            lines: lines.split_off(omitted),
            omitted: omitted as u64,
        };
        table.section("Output, logs, commands and delays", "process")
    }
}

/// The lines of one section, in order.
#[derive(Default)]
struct LogTable {
    lines: Vec<(Time, String, String)>,
    omitted: u64,
}

impl LogTable {
    /// Adds a line, or counts it if the limit is reached.
    fn push(&mut self, at: Time, source: String, text: &str) {
        if self.lines.len() < MAX_LINES {
            self.lines.push((at, source, escape(text).to_string()));
        } else {
            self.omitted += 1;
        }
    }

    fn section(&self, title: &str, source_column: &str) -> Document {
        if self.lines.is_empty() {
            return Document::default();
        }
        let table = Table::new("Log lines, in order of virtual time").number("time");
        let mut table = table.texts([source_column, "line"]);
        for (at, source, text) in &self.lines {
            table.row([&instant(at.nanos()), source, text]);
        }

        let omitted = count(self.omitted, "more line");
        let note = format!("{omitted} did not fit. `rebound replay` prints all.");
        heading(title) + table + (self.omitted > 0).then(|| paragraph(note).classed("note"))
    }
}
