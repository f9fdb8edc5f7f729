//! Phrases that the explanations of several checks share.

/// Joins names as `a`, `a and b`, or `a, b and c`.
pub(super) fn join_with_and<S: AsRef<str>>(names: &[S]) -> String {
    let Some((last, others)) = names.split_last() else {
        return String::new();
    };
    let others: Vec<&str> = others.iter().map(AsRef::as_ref).collect();
    match others[..] {
        [] => last.as_ref().to_owned(),
        _ => format!("{} and {}", others.join(", "), last.as_ref()),
    }
}

pub(super) fn count_votes(votes: usize) -> String {
    match votes {
        0 => "no vote".to_owned(),
        1 => "1 vote".to_owned(),
        votes => format!("{votes} votes"),
    }
}

#[cfg(test)]
mod tests {
    use super::join_with_and;

    #[test]
    fn the_last_two_are_joined_by_a_word() {
        assert_eq!(join_with_and::<&str>(&[]), "");
        assert_eq!(join_with_and(&["a"]), "a");
        assert_eq!(join_with_and(&["a", "b"]), "a and b");
        assert_eq!(join_with_and(&["a", "b", "c"]), "a, b and c");
    }
}
