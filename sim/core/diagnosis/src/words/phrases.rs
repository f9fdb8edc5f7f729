//! Phrases that several explanations share.

use rebound_engine::Duration;
use rebound_server::text::grouped;

/// Formats a count with its noun: `1 redirect`, `2 redirects`.
pub fn count(n: u64, one: &str) -> String {
    format!("{} {one}{}", grouped(n), if n == 1 { "" } else { "s" })
}

/// Formats a duration with three significant digits.
pub fn short_span(nanos: u64) -> String {
    let digits = nanos.max(1).ilog10();
    let step = 10_u64.pow(digits.saturating_sub(2));
    Duration((nanos.saturating_add(step / 2)) / step * step).to_string()
}

/// Formats a number of occurrences.
pub fn times(number: u64) -> String {
    match number {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{} times", grouped(number)),
    }
}

/// Joins names as `a`, `a and b`, or `a, b and c`.
pub fn join_with_and<S: AsRef<str>>(names: &[S]) -> String {
    let Some((last, others)) = names.split_last() else {
        return String::new();
    };
    let others: Vec<&str> = others.iter().map(AsRef::as_ref).collect();
    match others[..] {
        [] => last.as_ref().to_owned(),
        _ => format!("{} and {}", others.join(", "), last.as_ref()),
    }
}

/// Like [`join_with_and`], for one entry per node. More than eight become five and a count.
pub fn join_nodes<S: AsRef<str>>(entries: &[S]) -> String {
    const MAX_LISTED: usize = 8;
    const NAMED: usize = 5;
    if entries.len() <= MAX_LISTED {
        return join_with_and(entries);
    }
    let named: Vec<&str> = entries[..NAMED].iter().map(AsRef::as_ref).collect();
    let others = entries.len() - NAMED;
    format!("{} and {others} other nodes", named.join(", "))
}

pub fn count_votes(votes: usize) -> String {
    match votes {
        0 => "no vote".to_owned(),
        1 => "1 vote".to_owned(),
        votes => format!("{votes} votes"),
    }
}

#[cfg(test)]
mod tests {
    use super::{join_nodes, join_with_and};

    #[test]
    fn a_long_list_of_nodes_ends_in_a_count() {
        let nodes: Vec<String> = (0..50).map(|n| format!("s{n}")).collect();
        assert_eq!(join_nodes(&nodes[..8]), join_with_and(&nodes[..8]));
        assert_eq!(join_nodes(&nodes), "s0, s1, s2, s3, s4 and 45 other nodes");
    }

    #[test]
    fn the_last_two_are_joined_by_a_word() {
        assert_eq!(join_with_and::<&str>(&[]), "");
        assert_eq!(join_with_and(&["a"]), "a");
        assert_eq!(join_with_and(&["a", "b"]), "a and b");
        assert_eq!(join_with_and(&["a", "b", "c"]), "a, b and c");
    }
}
