//! The outages in results of releases up to `70d0671`, whose phases have no `obstacle`.
//!
//! Such a phase has its obstacle only as a sentence.

/// Removes the client's group from a stored sentence, so that it compares with another group's.
///
/// A group can be called `writes` or `a`, so its name counts only where those releases put it:
/// after "of" or "but", or else as the first word.
pub fn without_group(sentence: &str, group: &str) -> String {
    let mut words: Vec<&str> = sentence.split(' ').collect();

    let mut is_removed = false;
    for index in 1..words.len() {
        if words[index] == group && matches!(words[index - 1], "of" | "but") {
            words[index] = "";
            is_removed = true;
        }
    }
    if !is_removed && words[0] == group {
        words[0] = "";
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::without_group;

    #[test]
    fn a_group_is_removed_only_where_a_sentence_names_it() {
        for template in [
            "GROUP waited for a reply from `old`",
            "a command of GROUP was on its way to `new`",
            "`old` paused writes for CLIENT PAUSE",
            "1 command looped: `old` answered MOVED db, but GROUP still connected to `old`",
        ] {
            let key = |group| without_group(&template.replace("GROUP", group), group);
            assert_eq!(key("a"), key("app"));
            assert_eq!(key("writes"), key("app"));
        }
    }
}
