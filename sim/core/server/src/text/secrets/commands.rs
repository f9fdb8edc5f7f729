//! The passwords in commands and connection strings, such as `--password X` and `valkey-cli -a X`.

use std::iter::from_fn;

use super::names::{is_password_setting, is_switch, names_password};
use super::urls::url_passwords;

/// Separates the words of a command that no shell will split again.
pub const WORD_SEPARATOR: &str = "\0";

const SPACES: [char; 2] = [' ', '\t'];
const QUOTES: [char; 2] = ['"', '\''];

/// Returns the passwords in `text` as they are written there, but no reference such as `$PASSWORD`.
pub fn passwords_in(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| letter.is_whitespace() || letter == '\0');
    let mut passwords: Vec<&str> = words.flat_map(url_passwords).collect();

    let mut follows_cli = false;
    let mut rest = text;
    while let Some(start) = rest.find(is_name_letter) {
        let (before, named) = rest.split_at(start);
        let length = named.find(|letter| !is_name_letter(letter));
        let name;
        (name, rest) = named.split_at(length.unwrap_or(named.len()));

        follows_cli |= name.ends_with("-cli") || name.ends_with("-benchmark");
        passwords.extend(assigned_password(
            name,
            rest,
            before.ends_with(WORD_SEPARATOR),
        ));
        passwords.extend(password_arguments(name, rest, follows_cli));
    }

    passwords.retain(|password| !is_switch(password) && !is_reference(password, text));
    passwords
}

pub(super) fn is_name_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_-.".contains(letter)
}

/// Reads the `rest` of `NAME=VALUE`, or of `"NAME": "VALUE"`.
fn assigned_password<'t>(name: &str, rest: &'t str, starts_word: bool) -> Option<&'t str> {
    if !names_password(name) {
        return None;
    }

    let value = match rest.strip_prefix(QUOTES) {
        Some(member) => Some(member.strip_prefix(':')?.trim_start_matches(' '))
            .filter(|value| value.starts_with(QUOTES))?,
        None => rest.strip_prefix('=')?,
    };
    let is_whole_word = starts_word && name.starts_with('-');
    Some(split_value(value, is_whole_word).0)
}

/// Returns the passwords among the arguments that follow an option, a setting or a command.
fn password_arguments<'t>(name: &str, rest: &'t str, follows_cli: bool) -> Vec<&'t str> {
    let mut arguments = arguments_of(rest);
    let is_login = name == "AUTH" || (follows_cli && name == "auth");
    let is_option = name.starts_with('-') && names_password(name);

    if name.eq_ignore_ascii_case("setuser") {
        let added = arguments.filter_map(|rule| rule.strip_prefix('>'));
        added.filter(|word| !word.starts_with(['/', '&'])).collect()
    } else if is_login || ["auth-pass", "sshpass"].contains(&name) {
        // A user, a service or `-p` may precede the password.
        let operands =
            arguments.take_while(|word| !word.starts_with(['>', '<']) && !word.starts_with("2>"));
        operands.take(2).last().into_iter().collect()
    } else if is_option || is_password_setting(name) || (follows_cli && name == "-a") {
        let is_next_option =
            |word: &&str| word.starts_with("--") || (word.len() == 2 && word.starts_with('-'));
        arguments
            .next()
            .filter(|word| !is_next_option(word))
            .into_iter()
            .collect()
    } else {
        Vec::new()
    }
}

/// Returns the words at the start of `rest`, up to the end of their command.
fn arguments_of(mut rest: &str) -> impl Iterator<Item = &str> {
    let has_whole_words = rest.starts_with(WORD_SEPARATOR);
    from_fn(move || {
        let word = if has_whole_words {
            rest.strip_prefix(WORD_SEPARATOR)?
        } else {
            rest.strip_prefix(SPACES)?.trim_start_matches(SPACES)
        };
        let value;
        (value, rest) = split_value(word, has_whole_words);
        (!value.is_empty()).then_some(value)
    })
}

/// Splits the value at the start of `text`, without its quotes, from what follows it.
fn split_value(text: &str, is_whole_word: bool) -> (&str, &str) {
    let word = text.split(WORD_SEPARATOR).next().unwrap_or_default();
    if is_whole_word {
        return text.split_at(word.len());
    }
    if let Some(quoted) = word.strip_prefix(QUOTES)
        && let Some(length) = quoted.find(&word[..1])
    {
        return (&quoted[..length], &text[length + 2..]);
    }

    let ends_value = |&(at, letter): &(usize, char)| {
        let (before, after) = word.split_at(at);
        let starts_field = ",;&".contains(letter)
            && after
                .split(SPACES)
                .next()
                .is_some_and(|field| field.contains('='));
        let is_break = letter.is_whitespace() || QUOTES.contains(&letter) || starts_field;
        (is_break && !before.ends_with('\\'))
            || after.starts_with(r"\r")
            || after.starts_with(r"\n")
    };
    let end = word.char_indices().find(ends_value);
    let value = &word[..end.map_or(word.len(), |(at, _)| at)];
    text.split_at(value.trim_end_matches([',', ';', '&', '|', ')']).len())
}

/// Returns whether a shell or a program computes the password, so that `text` reveals nothing.
fn is_reference(password: &str, text: &str) -> bool {
    let Some(name) = password.strip_prefix('$') else {
        return password.starts_with('`') || password.ends_with(['(', '[']);
    };

    let is_expansion = name.starts_with(['{', '(']);
    let is_variable = name
        .chars()
        .all(|letter| letter.is_ascii_uppercase() || letter.is_ascii_digit() || letter == '_');
    is_expansion || is_variable || text.contains(&format!("{name}="))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_follow_telling_names() {
        for (command, expected) in [
            ("app|--password|a b;|--port|1|", &["a b;"][..]),
            (
                "app|--db-pass=a,b=c|-Dredis.password=two|",
                &["a,b=c", "two"],
            ),
            ("app|db:6379,password=one,ssl=true|", &["one"]),
            ("app|{\"token\": \"one\", \"port\": \"1\"}|", &["one"]),
            (
                "PGPASSWORD=one psql; redis-cli -a 'a b' GET k",
                &["one", "a b"],
            ),
            ("valkey-cli auth app one; ls", &["one"]),
            (
                r"printf 'AUTH one\r\n' >&3; echo AUTH two >&3",
                &["one", "two"],
            ),
            ("valkey-cli|ACL|SETUSER|app|on|>one|~*|", &["one"]),
            (
                "valkey-server --requirepass one --api-key two",
                &["one", "two"],
            ),
            ("app redis://app:one@db:6379 me@host", &["one"]),
            (
                "ls -a src --no-auth x --auth none --pass --cache-key k",
                &[],
            ),
            (
                "pw=1; valkey-cli -a $pw --pass \"$PW\" --token=${env:T}",
                &[],
            ),
            ("Redis(password=os.environ['PW'])", &[]),
            ("app redis://app:${env:PASSWORD}@db", &[]),
        ] {
            let text = command.replace('|', WORD_SEPARATOR);
            assert_eq!(passwords_in(&text), expected, "{command}");
        }
    }
}
