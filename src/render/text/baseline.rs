//! The status of findings relative to earlier reports (`--since`), as text.

use rebound_batch::across::Followed;
use rebound_sim::scenario::plain;

use super::format::{count, grouped, labelled};

/// How often a finding is there or was, in words.
pub fn how_often(one: &Followed) -> String {
    let seen = &one.seen;
    let share = format!("{} of {}", grouped(seen.runs), count(seen.of, "run"));
    match one.missed_by_chance() {
        None => format!("{share}, first seed {}", seen.seed),
        Some(missed) if missed < 1.0 => format!("was in {share}"),
        Some(missed) => {
            format!("was in {share}, and would be missed by chance {missed:.0} % of the time")
        }
    }
}

/// A finding and how often it is there, on one line.
pub fn line(one: &Followed) -> String {
    plain(&format!("{}: {}", one.same, how_often(one)))
}

/// All findings, for a terminal.
pub fn text(followed: &[Followed]) -> String {
    if followed.is_empty() {
        return String::new();
    }
    let mut text = "\n  since the last report\n".to_owned();
    for one in followed {
        text += &labelled(&format!("    {}", one.course.name()), 15, &line(one));
    }
    text
}
