//! Lists of names in English sentences.

/// Joins names as `a`, `a and b`, or `a, b and c`.
pub(super) fn listed<S: AsRef<str>>(names: &[S]) -> String {
    let Some((last, others)) = names.split_last() else {
        return String::new();
    };
    let others: Vec<&str> = others.iter().map(AsRef::as_ref).collect();
    match others[..] {
        [] => last.as_ref().to_owned(),
        _ => format!("{} and {}", others.join(", "), last.as_ref()),
    }
}

#[cfg(test)]
mod tests {
    use super::listed;

    #[test]
    fn the_last_two_are_joined_by_a_word() {
        assert_eq!(listed::<&str>(&[]), "");
        assert_eq!(listed(&["a"]), "a");
        assert_eq!(listed(&["a", "b"]), "a and b");
        assert_eq!(listed(&["a", "b", "c"]), "a, b and c");
    }
}
