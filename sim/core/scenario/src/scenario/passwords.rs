//! Replaces the passwords in `server_config` with placeholders, so that no report can show one.

use std::collections::BTreeMap;

use rebound_server::text::is_password_setting;
use serde_json::Value;

use super::config_line::{join_config_words, split_config_line};

const PLACEHOLDER_PREFIX: &str = "password-";

/// A password as a setting spells it.
#[derive(Copy, Clone)]
enum WrittenPassword<'a> {
    Plain(&'a str),
    Sha256(&'a str),
}

/// Returns the hash by which an ACL rule names a password.
pub fn sha256(text: &str) -> String {
    hmac_sha256::Hash::hash(text.as_bytes())
        .map(|byte| format!("{byte:02x}"))
        .concat()
}

impl WrittenPassword<'_> {
    /// Returns the hash by which a server compares passwords, in hexadecimal.
    fn hash(self) -> String {
        match self {
            WrittenPassword::Plain(text) => sha256(text),
            WrittenPassword::Sha256(hash) => hash.to_owned(),
        }
    }
}

/// Replaces each distinct password in the `server_config` fields of a scenario with `password-1`,
/// `password-2` and so on. Equal passwords stay equal, even if an ACL rule has only the hash.
/// Placeholders and references to `REBOUND_*` variables stay as they are. Returns whether the
/// document has changed.
pub fn mask_passwords(document: &mut Value) -> bool {
    let mut by_hash = BTreeMap::new();
    let mut has_changed = replace_passwords(document, &mut |password| {
        if let WrittenPassword::Plain(text) = password
            && is_placeholder(text)
        {
            by_hash.insert(password.hash(), text.to_owned());
        }
        None
    });
    let taken: Vec<String> = by_hash.values().cloned().collect();
    let mut unused = (1..u32::MAX)
        .map(|number| format!("{PLACEHOLDER_PREFIX}{number}"))
        .filter(|name| !taken.contains(name));
    has_changed |= replace_passwords(document, &mut |password| {
        let placeholder = by_hash
            .entry(password.hash())
            .or_insert_with(|| unused.next().unwrap_or_default());
        Some(placeholder.clone())
    });
    if let Some(Value::String(for_clients)) = document.get_mut("password")
        && let Some(placeholder) = by_hash.get(&WrittenPassword::Plain(for_clients).hash())
    {
        for_clients.clone_from(placeholder);
    }
    has_changed
}

/// Returns the variable that a password such as `${REBOUND_PASSWORD_APP}` refers to.
pub(super) fn variable_in(text: &str) -> Option<&str> {
    let name = text.strip_prefix("${")?.strip_suffix('}')?;
    let is_name = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (is_name && name.starts_with("REBOUND_")).then_some(name)
}

pub(super) fn is_placeholder(text: &str) -> bool {
    text.strip_prefix(PLACEHOLDER_PREFIX)
        .is_some_and(|number| number.parse::<u16>().is_ok())
}

/// Returns the text that replaces a password, or `None` to keep it.
type PasswordReplacer<'a> = dyn FnMut(WrittenPassword<'_>) -> Option<String> + 'a;

/// Applies `replace` in every `server_config` below `value`, and returns whether one has changed.
fn replace_passwords(value: &mut Value, replace: &mut PasswordReplacer<'_>) -> bool {
    let mut has_changed = false;
    for item in value.as_array_mut().into_iter().flatten() {
        has_changed |= replace_passwords(item, replace);
    }
    for (field, inner) in value.as_object_mut().into_iter().flatten() {
        if field != "server_config" {
            has_changed |= replace_passwords(inner, replace);
            continue;
        }
        for (name, lines) in inner.as_object_mut().into_iter().flatten() {
            has_changed |= replace_in_setting(&name.to_ascii_lowercase(), lines, replace);
        }
    }
    has_changed
}

/// Replaces the passwords in the value of the setting `name`, which is one line or a list of lines.
/// Returns whether the value has changed.
fn replace_in_setting(name: &str, value: &mut Value, replace: &mut PasswordReplacer<'_>) -> bool {
    // The words before the first password name a user or a service.
    let leading_words = match name {
        "user" | "sentinel auth-pass" => 1,
        _ if is_password_setting(name.trim_start_matches("sentinel ")) => 0,
        _ => return false,
    };

    let line = match value {
        Value::Array(lines) => {
            let mut has_changed = false;
            for line in lines {
                has_changed |= replace_in_setting(name, line, replace);
            }
            return has_changed;
        }
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        // Validation rejects these without quoting them.
        Value::Null | Value::Bool(_) | Value::Object(_) => return false,
    };
    let Some(written) = split_config_line(&line) else {
        // The line has unbalanced quotes and may hold a password. A lone quote keeps only the
        // mistake, for validation to report.
        *value = "\"".into();
        return true;
    };

    let mut words = written.clone();
    for word in words
        .iter_mut()
        .skip(leading_words)
        .filter(|word| !word.is_empty())
    {
        // An ACL rule adds a password with `>` or `#`, and removes one with `<` or `!`. A
        // placeholder is plain text, so it needs `>` or `<` even in place of a hash.
        let (sign, password) = match word.split_at_checked(1) {
            _ if name != "user" => ("", WrittenPassword::Plain(word)),
            Some((sign @ (">" | "<"), text)) => (sign, WrittenPassword::Plain(text)),
            Some(("#", hash)) => (">", WrittenPassword::Sha256(hash)),
            Some(("!", hash)) => ("<", WrittenPassword::Sha256(hash)),
            Some(_) | None => continue,
        };
        let (WrittenPassword::Plain(text) | WrittenPassword::Sha256(text)) = password;
        if variable_in(text).is_none()
            && let Some(placeholder) = replace(password)
        {
            *word = format!("{sign}{placeholder}");
        }
    }

    let has_changed = words != written;
    if has_changed {
        *value = join_config_words(&words).into();
    }
    has_changed
}
