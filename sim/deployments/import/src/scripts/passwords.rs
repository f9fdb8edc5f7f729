//! Replaces the passwords in exported variables, commands and files with placeholders.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::LazyLock;

use itertools::Itertools;
use rebound_formats::script_folder::ScriptPod;
use rebound_sim::scenario::sha256;
use rebound_sim::text::{SecretReach, is_password_setting, names_password, url_passwords};
use regex_lite::Regex;

use crate::source::is_listed;
use crate::template::is_unknown;

const PREFIX: &str = "password-";
/// The variables that may equal a password such as `redis` without being one.
const NAME_VARIABLES: &str = "*HOST* *NAME* *USER *SET *PORT* *MODE *SERVICE *NODES";

/// Returns whether `password` is unlike any word, name or number of a script. Any other is replaced
/// only where a password is expected.
fn is_distinct(password: &str) -> bool {
    SecretReach::of_guess(password) == SecretReach::Anywhere || is_unknown(password)
}

/// Returns the characters that separate the parts of `text`, if it is an expression of `sed` or `awk`.
fn expression_delimiters(text: &str) -> Vec<char> {
    static ADDRESS: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^!?/[^/]*/I?\s*!?\s*([dpq]?\s*($|;)|[aic][\\ ]|s\W|[,{])")
            .expect("it is valid")
    });
    static SUBSTITUTION: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?:^[\d,$]*|^/[^/]*/\s*|;\s*)s([/|#@,:~!%+])").expect("it is valid")
    });

    let text = text.trim();
    let has_address = ADDRESS.is_match(text);
    let starts_with_substitution = SUBSTITUTION
        .find(text)
        .is_some_and(|found| found.start() == 0);
    if !has_address && !starts_with_substitution {
        return Vec::new();
    }

    let mut delimiters = SUBSTITUTION
        .captures_iter(text)
        .filter_map(|found| found[1].chars().next())
        .collect_vec();
    if has_address {
        delimiters.push('/');
    }
    delimiters
}

/// Returns whether the word after `before` is a file or an operator of a command that only searches.
fn follows_search_term(before: &[String]) -> bool {
    let is_separator = |word: &&String| word.ends_with([';', '|', '&']);
    let mut command = before.iter().rev().take_while(|word| !is_separator(word));
    command.any(|word| is_listed(word, "*grep [ [[ for"))
}

/// Returns the part of `word` that is a literal password, given the words `before` it in its line.
fn password_in<'w>(before: &[String], word: &'w str) -> Option<&'w str> {
    let previous = |count| {
        before
            .iter()
            .nth_back(count)
            .map_or(String::new(), |word: &String| word.to_ascii_lowercase())
    };
    let has = |suffix| before.iter().any(|word| word.ends_with(suffix));
    // `sentinel auth-pass` has the name of the primary before the password.
    let setting = previous(0);
    let setting = setting.trim_start_matches(['-', '^']);
    let follows_keyword = (is_password_setting(setting) && setting != "auth-pass")
        || previous(1) == "auth-pass"
        || (has("-cli") && ["-a", "--pass", "auth"].contains(&&*previous(0)));

    let password = if follows_keyword && !follows_search_term(before) {
        word
    } else if let Some(rest) = word.strip_prefix('>') {
        // In an ACL rule this adds a password. Elsewhere it is a shell's redirection.
        if !has("user") || rest.starts_with(['/', '&']) {
            return None;
        }
        rest
    } else if word.contains("://") {
        *url_passwords(word).first()?
    } else {
        let (name, value) = word.split_once('=')?;
        if !names_password(name) {
            return None;
        }
        value
    };

    // These are variables, operators, paths and ordinary words in the place of a password.
    let is_syntax = password.starts_with(['$', '`', '%', '>', '<', '|', '.'])
        || is_listed(password, r"&& ; \ [*]* \(* (.* \S* \w*")
        || ["", "with", "yes", "no", "true", "false"].contains(&password);
    if is_syntax {
        return None;
    }

    let password = password.trim_end_matches([';', ')']);
    (!password.is_empty()).then_some(password)
}

/// The passwords seen so far. Equal ones get the same placeholder.
pub(super) struct PasswordPlaceholders(Vec<String>);

impl PasswordPlaceholders {
    /// Starts with the passwords that the readers have found in settings and Secrets.
    pub(super) fn new<'p>(known: impl Iterator<Item = &'p String>) -> PasswordPlaceholders {
        let mut placeholders = PasswordPlaceholders(Vec::new());

        for password in known {
            placeholders.replace(password);
        }
        placeholders
    }

    fn is_known(&self, name: &str, value: &str) -> bool {
        self.0.iter().any(|known| known == value) && !is_listed(name, NAME_VARIABLES)
    }

    /// Masks a variable or a file that is a password as a whole.
    fn mask_value(&mut self, name: &str, value: &mut String) {
        let password = value.trim_end_matches('\n');

        let is_named = names_password(name) && !is_listed(password, "yes no true false /*");
        if self.is_known(name, password) || is_named || password.starts_with("‹Secret.") {
            *value = self.replace(password);
        }
    }

    /// Replaces the hashes in ACL rules with those of placeholders.
    fn mask_hashes(&mut self, text: &mut String) {
        let hashes = text
            .split('#')
            .skip(1)
            .filter_map(|rest| rest.get(..64))
            .filter(|hash| hash.bytes().all(|byte| byte.is_ascii_hexdigit()));
        for hash in hashes.map(str::to_owned).unique().collect_vec() {
            let password = self
                .0
                .iter()
                .find(|known| sha256(known) == hash)
                .unwrap_or(&hash)
                .clone();
            *text = text.replace(&hash, &sha256(&self.replace(&password)));
        }
    }

    fn replace(&mut self, password: &str) -> String {
        let password = password.trim_end_matches('\n');
        if password.is_empty()
            || password
                .strip_prefix(PREFIX)
                .is_some_and(|number| number.parse::<u8>().is_ok())
        {
            return password.to_owned();
        }
        let index = self
            .0
            .iter()
            .position(|known| known == password)
            .unwrap_or_else(|| {
                self.0.push(password.to_owned());
                self.0.len() - 1
            });
        format!("{PREFIX}{}", index + 1)
    }

    /// Masks the words of a command. A word with spaces may itself be a script or a setting.
    fn mask_words(&mut self, words: &[String]) -> Vec<String> {
        let mask = |(index, word): (usize, &String)| match password_in(&words[..index], word)
            .filter(|password| password.len() + 1 >= word.len() || !word.contains([' ', '\n']))
        {
            Some(password) => word
                .rsplitn(2, password)
                .collect_vec()
                .into_iter()
                .rev()
                .join(&self.replace(password)),
            None if words.len() > 1 && word.contains([' ', '\n']) => self.mask_text(word),

            None => match word.trim_end_matches(';').split_once('=') {
                Some((name, value)) if self.is_known(name, value) => word.replacen(
                    &format!("={value}"),
                    &format!("={}", self.replace(value)),
                    1,
                ),
                Some(_) | None => word.clone(),
            },
        };
        words.iter().enumerate().map(mask).collect()
    }

    /// Masks each part of an expression by itself, so that no password takes in a delimiter.
    fn mask_expression(&mut self, expression: &str, delimiters: &[char]) -> String {
        let mut expression = expression.to_owned();
        for password in self.0.clone() {
            if password.contains(delimiters) && is_distinct(&password) {
                let placeholder = self.replace(&password);
                expression = expression
                    .replace(&password, &placeholder)
                    .replace(&password.replace('/', "\\/"), &placeholder);
            }
        }

        let mut masked = String::new();
        for part in expression.split_inclusive(delimiters) {
            let text = part.trim_end_matches(delimiters).trim_end_matches('$');
            masked += &self.mask_text(text);
            masked += &part[text.len()..];
        }
        masked
    }

    fn mask_text(&mut self, text: &str) -> String {
        let mut masked = String::new();
        for mut rest in text.split_inclusive('\n') {
            let delimiters = expression_delimiters(rest);
            if !delimiters.is_empty() {
                masked += &self.mask_expression(rest, &delimiters);
                continue;
            }

            // The argument of `printf` or `echo -e` can have several lines.
            if rest.contains("\\n") && !rest.contains(['"', '\'']) {
                masked += &rest
                    .split("\\n")
                    .map(|line| self.mask_text(line))
                    .join("\\n");
                continue;
            }

            let words = shell_words::split(rest.trim_end()).unwrap_or_else(|_| {
                rest.split_whitespace()
                    .map(|word| word.trim_matches(['"', '\'']).to_owned())
                    .collect()
            });
            for (old, new) in words.iter().zip(self.mask_words(&words)) {
                // The value of an assignment may be in quotes, so its name is no part of the search.
                let (old, new) = old
                    .split_once('=')
                    .zip(new.split_once('='))
                    .filter(|(old, new)| old.0 == new.0)
                    .map_or((&**old, &*new), |(old, new)| (old.1, new.1));
                if let Some((head, tail)) = rest.split_once(old) {
                    masked.extend([head, new]);
                    rest = tail;
                }
            }
            masked += rest;
        }
        masked
    }

    /// Masks the places that expect a password, and then every other occurrence of a distinct one.
    pub(super) fn mask_all(
        &mut self,
        pods: &mut [ScriptPod],
        files: &mut BTreeMap<PathBuf, String>,
    ) {
        for text in files.values_mut() {
            self.mask_value("", text);
        }

        let mut texts = files.values_mut().collect_vec();
        for container in pods.iter_mut().flat_map(|pod| &mut pod.containers) {
            for words in [
                &mut container.command,
                &mut container.post_start,
                &mut container.pre_stop,
            ] {
                *words = self.mask_words(words);
                texts.extend(words);
            }
            for (name, value) in &mut container.variables {
                self.mask_value(name, value);
            }
            texts.extend(container.variables.values_mut());
        }

        for text in &mut texts {
            **text = self.mask_text(text);
            self.mask_hashes(text);
            for password in self.0.clone() {
                // The password can be the default of a variable, as in `${NAME:-password}`.
                **text = text.replace(
                    &format!(":-{password}}}"),
                    &format!(":-{}}}", self.replace(&password)),
                );
            }
        }

        // The longest comes first, because one password may contain another.
        let distinct = self
            .0
            .clone()
            .into_iter()
            .filter(|password| is_distinct(password));
        for password in distinct.sorted_by_key(String::len).rev() {
            let placeholder = self.replace(&password);
            for text in &mut texts {
                **text = text.replace(&password, &placeholder);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_password_of_a_line_changes() {
        for line in [
            "sed -i '/sentinel sentinel-pass /d' /data/sentinel.conf",
            "sed -i '/^sentinel auth-pass shop /d; /x/d' sentinel.conf",
            "sed -i 's/^requirepass .*/requirepass canary/g' valkey.conf",
            "sed -i 's|# masterauth [^ ]*|masterauth canary|' valkey.conf",
            "sed -i '/^port/a requirepass canary' valkey.conf",
            "awk '/ requirepass / {print $2}' valkey.conf",
            "grep -q requirepass /etc/valkey.conf || echo requirepass canary >> valkey.conf",
            "for name in requirepass masterauth; do",
            r"printf 'requirepass canary\nport 6379\n'",
            "/usr/bin/valkey-server --requirepass canary --port 1",
        ] {
            let masked = PasswordPlaceholders(Vec::new()).mask_text(line);
            assert_eq!(masked, line.replace("canary", "password-1"));
        }
    }
}
