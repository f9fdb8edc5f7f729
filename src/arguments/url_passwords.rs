//! The passwords in the URLs of a program's command, such as `redis://app:PASSWORD@db:6379`.

use rebound_sim::text::url_passwords;

/// Returns the passwords of the URLs in `command`, as they are written there.
pub(super) fn find(command: &str) -> Vec<String> {
    // The command of `sh -c` is one word, so words are split again at their spaces.
    let words = shell_words::split(command).unwrap_or_else(|_| vec![command.to_owned()]);
    let parts = words.iter().flat_map(|word| word.split_whitespace());

    let mut passwords: Vec<&str> = parts.flat_map(url_passwords).collect();

    // A reference to a variable, such as `$PASSWORD` or `${env:PASSWORD}`, reveals nothing.
    passwords.retain(|password| !is_reference(password));
    passwords.into_iter().map(str::to_owned).collect()
}

fn is_reference(password: &str) -> bool {
    let Some(name) = password.strip_prefix('$') else {
        return false;
    };

    let is_expansion = name.starts_with(['{', '(']);
    let is_variable = name
        .chars()
        .all(|letter| letter.is_ascii_uppercase() || letter == '_');
    is_expansion || is_variable
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_word_of_a_command_is_read_alone_and_references_are_skipped() {
        for (command, expected) in [
            ("app redis://app:secret@db:6379", &["secret"][..]),
            ("sh -c 'app \"redis://:secret@db\" me@host'", &["secret"]),
            ("app redis://db:6379/0 me@host", &[]),
            ("app 'redis://${env:PASSWORD}@db'", &[]),
            ("app redis://app:$PASSWORD@db", &[]),
            ("app 'redis://app:${env:PASSWORD}@db'", &[]),
        ] {
            assert_eq!(find(command), expected, "{command}");
        }
    }
}
