//! The section of a run's page with the logs of real servers.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{DisplayNames, escape};

use crate::render::html::{Cell, Markup, Table, markup};
use crate::render::text::format::{count, instant};

/// A page shows this many lines. `rebound replay --kind log` prints all of them.
const MAX_LINES: usize = 5_000;

/// The log lines of a run, in order.
#[derive(Default)]
pub struct ServerLogs {
    lines: Vec<(Time, String, String)>,
    omitted: u64,
}

impl ServerLogs {
    /// Adds a line, or counts it if the limit is reached.
    pub fn push(&mut self, names: DisplayNames<'_>, at: Time, host: HostId, text: &str) {
        if self.lines.len() < MAX_LINES {
            self.lines
                .push((at, names.host(host), escape(text).to_string()));
        } else {
            self.omitted += 1;
        }
    }

    /// Returns the section, which is empty for a run on the model.
    pub fn section(&self) -> Markup {
        if self.lines.is_empty() {
            return Markup::default();
        }
        let mut table = Table::new("Log lines, in order of virtual time")
            .number("time")
            .text("server")
            .text("line");
        for (at, server, text) in &self.lines {
            let time = Cell::number(&instant(at.nanos()), at.nanos() as f64);
            table.row(vec![time, Cell::text(server), Cell::text(text)]);
        }
        let omitted = match self.omitted {
            0 => Markup::default(),
            more => markup!(
                "<p class=\"note\">{} did not fit. <code>rebound replay --kind log</code> prints all.</p>\n",
                count(more, "more line")
            ),
        };
        markup!(
            "<section id=\"logs\">\n<h2>Server logs</h2>\n{}{}</section>\n",
            table.render(),
            omitted
        )
    }
}
