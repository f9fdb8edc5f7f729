//! Shortens the times, durations and host names in a sentence. JSON and `rebound replay` keep them
//! whole.
//!
//! This works on finished sentences, because a stored result has no other form of an explanation.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::scenario::Plan;
use rebound_view::short_span;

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
        let mut names: Vec<_> = shorter
            .map(|(full, short)| (full.to_owned(), short.into()))
            .collect();
        names.compact_sort_by_key(|(full, _)| std::cmp::Reverse(full.len()));
        Abbreviations { names }
    }

    pub fn apply(&self, sentence: &str) -> String {
        self.with_short_names(&with_short_times(sentence))
    }

    /// Returns a finding's explanation, shortened unless its exact times are the evidence or are a
    /// program's own words.
    pub fn explanation(&self, finding: &Finding) -> String {
        if finding.check == CheckId::ProgramFailed {
            finding.why.clone()
        } else if finding.check == CheckId::Linearizability {
            self.with_short_names(&finding.why)
        } else {
            self.apply(&finding.why)
        }
    }

    /// Quoted data stay as they are.
    fn with_short_names(&self, text: &str) -> String {
        let mut parts: Vec<String> = text.split('"').map(str::to_owned).collect();
        for unquoted in parts.iter_mut().step_by(2) {
            for (full, short) in &self.names {
                *unquoted = unquoted.replace(full, short);
            }
        }
        parts.join("\"")
    }
}

fn without_punctuation(word: &str) -> &str {
    word.trim_matches(['(', ')', ',', '.', ':', ';', ' '])
}

/// Rounds each time, such as `70.712345s`, and each duration, such as `42.393ms`. Quoted data stay
/// as they are.
fn with_short_times(sentence: &str) -> String {
    let shorten = |word: &str| {
        let exact = without_punctuation(word);
        let (_, fraction) = exact.strip_suffix('s')?.split_once('.')?;
        let nanos = Duration::parse(exact).ok()?.as_nanos();
        let digits = exact.bytes().filter(u8::is_ascii_digit).count();
        let short = match fraction.len() {
            6 => short_time(nanos),
            // A time that `short_time` has formatted stays as it is, such as `1.00s` or `120.5s`.
            decimals if digits <= 3 || decimals == 1 => return None,
            _ => short_span(nanos),
        };
        // A duration just above its limit must not become equal to it.
        let mut words = sentence.split(' ').map(without_punctuation);
        let is_ambiguous = fraction.len() != 6 && words.any(|other| other == short);
        (!is_ambiguous).then(|| word.replacen(exact, &short, 1))
    };

    let mut is_quoted = false;
    let words = sentence.split_inclusive(' ').map(|word| {
        is_quoted ^= word.matches('"').count() % 2 == 1;
        let short = if is_quoted { None } else { shorten(word) };
        short.unwrap_or_else(|| word.to_owned())
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_get_three_digits_unless_that_hides_an_exceeded_limit() {
        assert_eq!(
            with_short_times("within 42.393ms; for 13.68s (8.000000s)."),
            "within 42.4ms; for 13.7s (8.00s)."
        );
        for kept in [
            "took 3.001s; 3s is allowed",
            "from 1.00s to 120.5s",
            "on db.1234s and 9.1.0",
        ] {
            assert_eq!(with_short_times(kept), kept);
        }
    }

    #[test]
    fn times_and_shared_suffixes_are_shortened() {
        let text = r#"{"name": "s", "nodes": [{"name": "db-0.db.svc"},
            {"name": "db-1.db.svc", "replica_of": "db-0.db.svc"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "s.json").unwrap();
        assert_eq!(
            Abbreviations::of(&plan)
                .apply(r#"db-0.db.svc had "db-1.db.svc 1.000000s b" for 2.5s at 70.712345s, and 3.321358s."#),
            r#"db-0 had "db-1.db.svc 1.000000s b" for 2.5s at 70.7s, and 3.32s."#
        );
    }
}
