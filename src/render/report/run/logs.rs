//! The sections of a run's page with the output of programs and the logs of real servers.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{DisplayNames, escape};

use crate::render::html::{Cell, Markup, Table, markup};
use crate::render::text::format::{count, instant};

/// A section shows this many lines. `rebound replay --kind log` prints all of them.
const MAX_LINES: usize = 5_000;

/// The log lines of a run.
#[derive(Default)]
pub struct RunLogs {
    programs: LogTable,
    servers: LogTable,
}

impl RunLogs {
    /// Adds a line from a host.
    pub fn push(&mut self, names: DisplayNames<'_>, at: Time, host: HostId, text: &str) {
        match names.program(host) {
            Some(program) => self.programs.push(at, program.to_owned(), text),
            None => self.servers.push(at, names.host(host), text),
        }
    }

    /// Returns the sections that have any lines.
    pub fn section(&self) -> Markup {
        markup!(
            "{}{}",
            self.programs.section("output", "Program output", "program"),
            self.servers.section("logs", "Server logs", "server")
        )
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
                "<p class=\"note\">{} did not fit. <code>rebound replay --kind log</code> prints all.</p>\n",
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
