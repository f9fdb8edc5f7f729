//! Quoted names and "did you mean" suggestions for error messages.

/// The longest list of valid names that a message prints.
const SHORT_LIST: usize = 20;

/// The longest text that a message repeats, in characters.
const LONGEST_TEXT: usize = 80;

/// Returns `text` quoted, escaped and, if it is long, truncated.
pub fn quoted(text: &str) -> String {
    let text = super::mask_secrets(text);
    match text.char_indices().nth(LONGEST_TEXT) {
        None => format!("{text:?}"),
        Some((end, _)) => format!("{:?}…", &text[..end]),
    }
}

/// Returns the name of which `wanted` is a misspelling. A name with a further word, another word or
/// another number means something else, however alike it looks.
pub fn nearest<'n>(wanted: &str, names: &[&'n str]) -> Option<&'n str> {
    let start: String = wanted.chars().take(LONGEST_TEXT).collect();
    let wanted = normalize(&start);
    let typos = names
        .iter()
        .filter_map(|name| Some((count_typos(&wanted, &normalize(name))?, *name)));
    typos.min_by_key(|(typos, _)| *typos).map(|(_, name)| name)
}

/// Returns the edit distance of two normalized names, if they can be meant as the same.
fn count_typos(wanted: &str, name: &str) -> Option<usize> {
    let digits = |text: &str| -> String { text.chars().filter(char::is_ascii_digit).collect() };
    if digits(wanted) != digits(name) {
        return None;
    }

    let is_typo = |(typed, word): (&str, &str)| {
        let length = typed.len().max(word.len());
        let distance = strsim::damerau_levenshtein(typed, word);
        distance == 0 || (length > 1 && distance <= (length / 4).max(1))
    };
    let has_same_words = wanted.split('-').count() == name.split('-').count()
        && wanted.split('-').zip(name.split('-')).all(is_typo);
    let has_same_letters = wanted.replace('-', "") == name.replace('-', "");
    (has_same_words || has_same_letters).then(|| strsim::damerau_levenshtein(wanted, name))
}

/// Returns a name that looks like `wanted`, whatever it means. It is for guesses that no message
/// prints, such as whether a setting may hold a password.
pub fn lookalike<'n>(wanted: &str, names: &[&'n str]) -> Option<&'n str> {
    let start: String = wanted.chars().take(LONGEST_TEXT).collect();
    let wanted = normalize(&start);
    names
        .iter()
        .map(|name| {
            let normalized = normalize(name);
            let mut distance = strsim::damerau_levenshtein(&wanted, &normalized);
            // A prefix of three or more characters matches a name of any length.
            if wanted.len() >= 3
                && (normalized.starts_with(&wanted) || wanted.starts_with(&normalized))
            {
                distance = distance.min(1);
            }
            (distance, *name)
        })
        .filter(|(distance, name)| *distance <= (wanted.len().max(name.len()) / 3).max(1))
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, name)| name)
}

/// Folds case and treats `_` as `-`.
fn normalize(name: &str) -> String {
    name.to_lowercase().replace('_', "-")
}

/// Returns a message such as `no node "odl" (nearest: "old"; nodes are "old", "new")`.
pub fn no_such(kind: &str, plural: &str, wanted: &str, names: &[&str]) -> String {
    format!(
        "no {kind} {}{}",
        quoted(wanted),
        hint(plural, wanted, names)
    )
}

/// Returns a suffix such as ` (nearest: "old"; nodes are "old", "new")`. Omits the suggestion if no
/// name is near, and the list if it is empty or long.
pub fn hint(plural: &str, wanted: &str, names: &[&str]) -> String {
    let near = nearest(wanted, names).map(|name| format!("nearest: \"{name}\""));
    let list = (!names.is_empty() && names.len() <= SHORT_LIST).then(|| {
        let names: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
        format!("{plural} are {}", names.join(", "))
    });
    match (near, list) {
        (None, None) => String::new(),
        (Some(only), None) | (None, Some(only)) => format!(" ({only})"),
        (Some(near), Some(list)) => format!(" ({near}; {list})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plausible_typos_get_a_suggestion() {
        let names = ["failover-in-progress", "waiting-for-sync", "no-failover"];
        assert_eq!(nearest("no_failover", &names), Some("no-failover"));
        assert_eq!(nearest("nofailover", &names), Some("no-failover"));
        assert_eq!(
            nearest("Failover-in-progres", &names),
            Some("failover-in-progress")
        );
        assert_eq!(nearest("quux", &names), None);
        assert_eq!(nearest("", &names), None);
    }

    #[test]
    fn a_name_with_another_meaning_is_not_suggested() {
        for (wanted, name) in [
            ("all", "all-pods-restart"),
            ("seed-count", "seed"),
            ("handover-fast", "handover-slow"),
            ("max-replicas-to-write", "min-replicas-to-write"),
            ("node-3", "node-2"),
            ("d", "a"),
        ] {
            assert_eq!(nearest(wanted, &[name]), None, "{wanted}");
        }
    }

    #[test]
    fn long_texts_are_shortened() {
        assert!(quoted(&"x".repeat(1_000_000)).chars().count() < 100);
        assert_eq!(quoted("a\nb"), "\"a\\nb\"");
    }
}
