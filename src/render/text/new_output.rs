//! The quotations of the messages that a failover has added to a program's output.

use rebound_sim::scenario::{escape, truncate};
use rebound_trial::output::NewMessage;

use super::format::{grouped, short_span};

/// The fewest characters of a message that a narrow terminal shows.
const MIN_QUOTED_CHARS: usize = 30;

fn occurrences(message: &NewMessage) -> String {
    let time = short_span(message.last_at_ns);
    match message.count {
        1 => format!("once, at {time}"),
        count => format!("{} times, last at {time}", grouped(count)),
    }
}

fn printable(text: &str) -> String {
    escape(&text.replace('\t', " "))
}

/// Returns a whole message, with its count and its last time.
pub fn quote(message: &NewMessage) -> String {
    format!(
        "{} ({})",
        printable(message.counted_text()),
        occurrences(message)
    )
}

/// Returns a quotation for one line of a terminal. The bar keeps a CI system from taking the line
/// for a command.
pub fn line(message: &NewMessage, columns: usize) -> String {
    const BAR: &str = "  | ";

    let suffix = format!(" ({})", occurrences(message));
    // A cut text gains an ellipsis.
    let room = columns.saturating_sub(BAR.len() + suffix.len() + 1);
    let room = room.max(MIN_QUOTED_CHARS);

    // A long line begins with its time and its logger, which say the least.
    let mut text = printable(message.counted_text());
    if text.chars().count() > room && message.new_part != message.text {
        text = format!("…{}", printable(&message.counted_new_part()));
    }

    format!("{BAR}{}{suffix}\n", truncate(&text, room))
}
