//! Removes the secrets from a scenario as it is read, so that no output can show one.
//!
//! Reports wrap a scenario's text, pages compress it, and saved copies must still run, so a finished
//! output is too late for masking. Instead, nothing after this module has the secrets:
//!
//! - Where a password affects the run, as in a setting or a step's `AUTH`, it becomes a placeholder
//!   such as `password-1`. Equal passwords stay equal, so a login succeeds or fails as it was written.
//! - In a description or an error, it becomes `***`. Nothing that only a description has changes
//!   any other field.

mod credentials;
mod placeholders;
mod settings;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use rebound_server::text::{
    SecretMatcher, SecretReach, is_password_setting, is_switch, possible_url_passwords,
};
use serde_json::{Map, Value};

use self::credentials::{is_common_word, may_have_credential, range_of};
pub use self::placeholders::sha256;
use self::placeholders::{PasswordPlaceholders, WrittenPassword};
pub(super) use self::placeholders::{is_placeholder, variable_in};
use super::plan::SENTINEL;
use super::resolve::is_access_setting;

/// The fields that only readers use.
const PROSE_FIELDS: [&str; 6] = [
    "$schema",
    "description",
    "known_problems",
    "reason",
    "source",
    "unknowns",
];

/// The fields that hold commands, or that a mistake gives one.
const COMMAND_FIELDS: [&str; 4] = ["command", "do", "run", "send"];

/// A password of this length with a letter and a digit is no part of the format's vocabulary.
const MIN_DISTINCT_BYTES: usize = 8;

/// The use of a text in a scenario.
#[derive(Copy, Clone, PartialEq, Eq)]
enum TextRole<'a> {
    Prose,
    /// A command, with the node that a `send` step sends it to.
    Command(Option<&'a str>),
    /// An ACL rule or a renamed command, in which `AUTH` is no login.
    AccessSetting,
    Other,
}

/// The secrets that were removed from a scenario.
#[derive(Default)]
pub(super) struct RemovedSecrets {
    /// True if the scenario has changed.
    pub has_changed: bool,
    placeholders: PasswordPlaceholders,
    /// The passwords of the fields that affect the run.
    passwords: BTreeSet<String>,
    /// The passwords of `password` and `config`, for which real servers get another.
    shared: BTreeSet<String>,
    /// The words that are masked only in descriptions and errors.
    guesses: BTreeSet<String>,
    /// The common words and the keys in the place of a password, which are masked only in errors.
    common_words: BTreeSet<String>,
}

/// Replaces the passwords in a scenario. Returns whether the document has changed.
pub fn mask_passwords(document: &mut Value) -> bool {
    RemovedSecrets::take_from(document).has_changed
}

impl RemovedSecrets {
    /// Removes all secrets but the fields `password` and `config.requirepass`, which the caller
    /// reads.
    pub(super) fn take_from(document: &mut Value) -> RemovedSecrets {
        let mut secrets = RemovedSecrets::default();
        secrets.visit(
            document,
            TextRole::Prose,
            &RemovedSecrets::reserve_placeholders,
        );
        secrets.replace_in_settings(document);
        secrets.find_shared(document);

        secrets.visit(
            document,
            TextRole::Other,
            &RemovedSecrets::replace_credentials,
        );
        if !secrets.passwords.is_empty() || !secrets.guesses.is_empty() {
            let matcher = matcher_of(secrets.passwords.iter().chain(&secrets.guesses));
            let replace = |secrets: &mut RemovedSecrets, text: &str, role: TextRole<'_>| match role
            {
                TextRole::Prose => Some(mask(&matcher, text)),
                TextRole::Command(_) | TextRole::AccessSetting | TextRole::Other => {
                    secrets.replace_repetitions(text, role)
                }
            };
            secrets.visit(document, TextRole::Other, &replace);
        }
        secrets
    }

    /// Returns the function that masks the text of an error.
    pub(super) fn error_mask(&self) -> impl Fn(&str) -> String {
        let words = self.passwords.iter().chain(&self.guesses);
        let matcher = matcher_of(words.chain(&self.common_words));
        move |text| mask(&matcher, text)
    }

    /// Keeps other passwords from getting the name of a placeholder in `text`.
    fn reserve_placeholders(&mut self, text: &str, _: TextRole<'_>) -> Option<String> {
        let words = text.split(|char: char| !char.is_alphanumeric() && char != '-');
        words.for_each(|word| self.placeholders.reserve(word));
        None
    }

    fn replace_in_settings(&mut self, document: &mut Value) {
        self.has_changed = settings::replace_passwords(document, &mut |password| {
            if let WrittenPassword::Plain(text) = password {
                self.placeholders.reserve(text);
            }
            None
        });
        self.has_changed |= settings::replace_passwords(document, &mut |password| {
            let (WrittenPassword::Plain(text) | WrittenPassword::Sha256(text)) = password;
            if !is_placeholder(text) {
                self.passwords.insert(text.to_owned());
            }
            Some(self.placeholders.assign(password))
        });

        if let Some(Value::String(for_clients)) = document.get_mut("password")
            && let Some(placeholder) = self.placeholders.find(for_clients)
        {
            for_clients.clone_from(placeholder);
        }
    }

    fn find_shared(&mut self, document: &Value) {
        let nodes = document["nodes"].as_array().into_iter().flatten();
        let configs = nodes.chain([document]).map(|section| &section["config"]);
        let settings = configs.filter_map(Value::as_object).flatten();
        let of_settings = settings.filter(|(name, _)| is_password_setting(name));

        for value in of_settings
            .map(|(_, value)| value)
            .chain([&document["password"]])
        {
            if let Some(password) = word_of(value)
                && !is_switch(&password)
                && !is_placeholder(&password)
                && variable_in(&password).is_none()
            {
                self.passwords.insert(password.clone());
                self.shared.insert(password);
            }
        }
    }

    /// Applies `replace` to each text below `value`, and to each key.
    fn visit(&mut self, value: &mut Value, role: TextRole<'_>, replace: &TextReplacer<'_>) {
        match value {
            Value::String(text) => {
                if let Some(replaced) = replace(self, text, role).filter(|new| new != text) {
                    *text = replaced;
                    self.has_changed = true;
                }
            }
            Value::Array(items) => {
                if let TextRole::Command(node) = role {
                    self.replace_in_argument_list(items, node);
                }
                for item in items {
                    self.visit(item, role, replace);
                }
            }
            Value::Object(fields) => self.visit_fields(fields, role, replace),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn visit_fields(
        &mut self,
        fields: &mut Map<String, Value>,
        role: TextRole<'_>,
        replace: &TextReplacer<'_>,
    ) {
        // In YAML's braces, a comma makes the rest of an unquoted password a key without a value.
        if fields.keys().any(|key| is_password_field(key)) {
            let fragments = fields.iter().filter(|(_, value)| value.is_null());
            self.common_words
                .extend(fragments.map(|(key, _)| key.clone()));
        }

        let mut renamed = Vec::new();
        for (key, value) in fields.iter_mut() {
            if let Some(new) = replace(self, key, TextRole::Other).filter(|new| new != key) {
                renamed.push((key.clone(), new));
            }
            if is_password_field(key) {
                continue;
            }

            let receiver = receiver_of(key, value);
            let role = match role {
                TextRole::Prose => role,
                _ if PROSE_FIELDS.contains(&&**key) => TextRole::Prose,
                TextRole::Command(Some(_)) if key == "run" => role,
                _ if COMMAND_FIELDS.contains(&&**key) => TextRole::Command(receiver.as_deref()),
                _ if is_access_setting(key) => TextRole::AccessSetting,
                TextRole::Command(_) | TextRole::AccessSetting | TextRole::Other => TextRole::Other,
            };
            self.visit(value, role, replace);
        }

        for (old, new) in renamed {
            let value = fields.remove(&old).unwrap_or_default();
            fields.insert(new, value);
            self.has_changed = true;
        }
    }

    /// Replaces the passwords of a command that is written as a list of its words.
    fn replace_in_argument_list(&mut self, items: &mut [Value], node: Option<&str>) {
        let words: Vec<String> = items.iter().map_while(word_of).collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        for index in credentials::positions_in_command(&words) {
            items[index] = self.stand_in(words[index], node).into();
            self.has_changed = true;
        }
    }

    /// Replaces the passwords that `text` itself reveals as such, and notes those that it may have.
    fn replace_credentials(&mut self, text: &str, role: TextRole<'_>) -> Option<String> {
        if !may_have_credential(text) {
            return None;
        }

        let (mut passwords, node) = match role {
            TextRole::AccessSetting => (credentials::in_urls(text), None),
            TextRole::Prose | TextRole::Other => (credentials::in_text(text), None),
            TextRole::Command(node) => {
                let words: Vec<&str> = text.split_ascii_whitespace().collect();
                let positions = credentials::positions_in_command(&words);
                let mut passwords: Vec<&str> = positions.iter().map(|at| words[*at]).collect();
                passwords.extend(credentials::in_text(text));
                (passwords, node)
            }
        };

        if matches!(role, TextRole::Prose | TextRole::Other) {
            for word in credentials::after_login(text) {
                if is_common_word(word) {
                    self.common_words.insert(word.to_owned());
                } else {
                    passwords.push(word);
                }
            }
        }
        // A message can quote a mistyped URL, but the run needs whatever only resembles one.
        let words = text
            .split_whitespace()
            .filter(|word| word.contains([':', '/']));
        for guess in words.flat_map(possible_url_passwords) {
            self.add_guess(guess);
        }

        if role == TextRole::Prose {
            passwords
                .into_iter()
                .for_each(|guess| self.add_guess(guess));
            return None;
        }
        Some(self.replace_parts(text, passwords, node))
    }

    fn add_guess(&mut self, guess: &str) {
        if !credentials::stands_in(guess) {
            self.guesses.insert(guess.to_owned());
        }
    }

    /// Replaces the `passwords`, which are slices of `text` and may overlap.
    fn replace_parts(&mut self, text: &str, passwords: Vec<&str>, node: Option<&str>) -> String {
        let mut ranges: Vec<_> = passwords.iter().map(|part| range_of(part, text)).collect();
        ranges.sort_by_key(|range| (range.start, usize::MAX - range.end));

        let mut replaced = String::new();
        let mut consumed = 0;
        for range in ranges {
            if range.start >= consumed {
                // Only a whole argument can refer to a node.
                let is_argument = text[..range.start].ends_with(' ')
                    && (range.end == text.len() || text[range.end..].starts_with(' '));
                let receiver = if is_argument { node } else { None };
                let password = &text[range.clone()];

                replaced += &text[consumed..range.start];
                replaced += &self.stand_in(password, receiver);
            }
            consumed = consumed.max(range.end);
        }
        replaced + &text[consumed..]
    }

    /// Returns the text that has the meaning of `password`, in a command for `node` or elsewhere.
    fn stand_in(&mut self, password: &str, node: Option<&str>) -> String {
        self.passwords.insert(password.to_owned());
        match node {
            Some(node) if self.shared.contains(password) => format!("<password:{node}>"),
            Some(_) | None => self.placeholders.assign(WrittenPassword::Plain(password)),
        }
    }

    /// Replaces the passwords of other fields in `text`, unless they could mean something else there.
    fn replace_repetitions(&mut self, text: &str, role: TextRole<'_>) -> Option<String> {
        let is_sent = matches!(role, TextRole::Command(Some(_)));
        let mut repetitions = Vec::new();
        for password in &self.passwords {
            if is_distinct(password) {
                repetitions.extend(text.matches(password));
            } else if is_sent && is_unusual_word(password) {
                repetitions.extend(text.split(' ').filter(|word| word == password));
            }
        }
        (!repetitions.is_empty()).then(|| self.replace_parts(text, repetitions, None))
    }
}

/// Returns the replacement of a text, if it may have one.
type TextReplacer<'a> = dyn Fn(&mut RemovedSecrets, &str, TextRole<'_>) -> Option<String> + 'a;

fn is_password_field(key: &str) -> bool {
    key == "password" || is_password_setting(key)
}

/// Returns the node of a `send` action. Only nodes have a password that a step can refer to.
fn receiver_of(key: &str, action: &Value) -> Option<String> {
    if key != "send" {
        return None;
    }

    let target = action["node"].as_str()?;
    let is_node = target != SENTINEL && !target.contains('/');
    is_node.then(|| target.to_owned())
}

/// Returns a scalar as a word. YAML reads a password of digits as a number.
fn word_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

fn is_distinct(password: &str) -> bool {
    password.len() >= MIN_DISTINCT_BYTES
        && password.contains(char::is_alphabetic)
        && password.contains(|char: char| char.is_ascii_digit())
}

fn is_unusual_word(password: &str) -> bool {
    SecretReach::of_guess(password) == SecretReach::Anywhere && !is_common_word(password)
}

fn matcher_of<'a>(secrets: impl Iterator<Item = &'a String>) -> SecretMatcher {
    let mut matcher = SecretMatcher::default();
    for secret in secrets {
        // A fragment, such as the start of `sentinel-secret`, is often a word of the message.
        let reach = match SecretReach::of_guess(secret) {
            SecretReach::Anywhere | SecretReach::WholeWord => SecretReach::WholeWord,
            SecretReach::PasswordPosition => SecretReach::PasswordPosition,
        };
        matcher.add("***", secret.as_bytes(), reach);
    }
    matcher
}

fn mask(matcher: &SecretMatcher, text: &str) -> String {
    String::from_utf8_lossy(&matcher.mask(text.as_bytes())).into_owned()
}
