//! The sections of a run's page with the output of programs and the logs of real servers.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{DisplayNames, Plan, escape};
use rebound_view::{StoryFilter, StoryLine, journal};

use crate::render::html::{Cell, Markup, Table, markup};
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
    pub fn section(&self) -> Markup {
        if !self.machine.is_empty() {
            return self.machine_section();
        }

        markup!(
            "{}{}",
            self.programs.section("output", "Program output", "program"),
            self.servers.section("logs", "Server logs", "server")
        )
    }

    /// A test's failure is usually near its end, so a long run loses its first lines.
    fn machine_section(&self) -> Markup {
        let mut lines = self.machine.clone();
        lines.sort_by_key(|(at, ..)| *at);

        let omitted = lines.len().saturating_sub(MAX_LINES);
        let table = LogTable {
            lines: lines.split_off(omitted),
            omitted: omitted as u64,
        };
        table.section("output", "Output, logs, commands and delays", "process")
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

    fn section(&self, id: &str, heading: &str, source_column: &str) -> Markup {
        if self.lines.is_empty() {
            return Markup::default();
        }
        let mut table = Table::new("Log lines, in order of virtual time")
            .number("time")
            .text(source_column)
            .text("line");
        for (at, source, text) in &self.lines {
            let time = Cell::number(&instant(at.nanos()), at.nanos() as f64);
            table.row(vec![time, Cell::text(source), Cell::text(text)]);
        }
        let omitted = match self.omitted {
            0 => Markup::default(),
            more => markup!(
                "<p class=\"note\">{} did not fit. <code>rebound replay</code> prints all.</p>\n",
                count(more, "more line")
            ),
        };
        markup!(
            "<section id=\"{}\">\n<h2>{}</h2>\n{}{}</section>\n",
            id,
            heading,
            table.render(),
            omitted
        )
    }
}
