//! The quotations of the messages that a failover has added to a program's output.

use rebound_sim::scenario::escape;
use rebound_trial::output::NewMessage;

use super::format::{grouped, short_span};

/// Returns the last occurrence of a message, whole, with the count of those like it and its time.
pub fn quote(message: &NewMessage) -> String {
    let text = escape(&message.text.replace('\t', " "));
    let time = short_span(message.last_at_ns);
    let varies = if message.pattern.is_some() {
        " with variations"
    } else {
        ""
    };
    match message.count {
        1 => format!("{text} (once, at {time})"),
        count => format!("{text} ({} times{varies}, last at {time})", grouped(count)),
    }
}

/// Returns a quotation for a terminal. The bar keeps a CI system from taking the line for a command.
pub fn line(message: &NewMessage) -> String {
    format!("  | {}\n", quote(message))
}
