//! Shortens the times and host names in a sentence. JSON and `rebound replay` keep them whole.

use rebound_engine::CompactSort;
use rebound_sim::scenario::Plan;

/// Formats a virtual time for a sentence, such as `3.32s` or `70.7s`.
pub fn short_time(at_ns: u64) -> String {
    let seconds = at_ns as f64 / 1e9;
    let decimals = if seconds < 10.0 { 2 } else { 1 };
    format!("{seconds:.decimals$}s")
}

/// The abbreviations for one scenario. The default shortens only times.
#[derive(Clone, Debug, Default)]
pub struct Abbreviations {
    /// The full and the short names of the nodes, the longest first.
    names: Vec<(String, String)>,
}

impl Abbreviations {
    pub fn of(plan: &Plan) -> Abbreviations {
        let nodes = plan.addresses.nodes().map(|(node, _)| node);
        let both = |node| (plan.node_name(node), plan.names().short_node(node));
        let shorter = nodes.map(both).filter(|(full, short)| full != short);
        let mut names =
            Vec::from_iter(shorter.map(|(full, short)| (full.to_owned(), short.into())));
        names.compact_sort_by_key(|(full, _)| std::cmp::Reverse(full.len()));
        Abbreviations { names }
    }

    pub fn apply(&self, sentence: &str) -> String {
        let mut text = with_short_times(sentence);
        for (full, short) in &self.names {
            text = text.replace(full, short);
        }
        text
    }
}

/// Replaces each time that has microseconds, such as `70.712345s`. Quoted data stay as they are.
fn with_short_times(sentence: &str) -> String {
    let shorten = |word: &str| {
        let (number, rest) = word.split_once('s')?;
        let (seconds, micros) = number.split_once('.').filter(|(_, it)| it.len() == 6)?;
        let micros: u64 = format!("{seconds}{micros}").parse().ok()?;
        let is_whole_word = !rest.contains(char::is_alphanumeric);
        is_whole_word.then(|| short_time(micros.saturating_mul(1_000)) + rest)
    };
    let mut is_quoted = false;
    let words = sentence.split_inclusive(' ').map(|word| {
        is_quoted ^= word.matches('"').count() % 2 == 1;
        let short = shorten(word).filter(|_| !is_quoted);
        short.unwrap_or_else(|| word.to_owned())
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_shared_suffixes_are_shortened() {
        let text = r#"{"name": "s", "nodes": [{"name": "db-0.db.svc"},
            {"name": "db-1.db.svc", "replica_of": "db-0.db.svc"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "s.json").unwrap();
        assert_eq!(
            Abbreviations::of(&plan)
                .apply(r#"db-0.db.svc had "a 1.000000s b" for 2.5s at 70.712345s, and 3.321358s."#),
            r#"db-0 had "a 1.000000s b" for 2.5s at 70.7s, and 3.32s."#
        );
    }
}
