//! The passwords in the settings of `server_config`.

use rebound_server::text::{is_password_setting, lookalike};
use serde_json::Value;

use super::placeholders::{WrittenPassword, variable_in};
use crate::scenario::config_line::{join_config_words, split_config_line};

/// No other setting of a server has a name that is a typo away from one of these.
const COMMON_PASSWORD_SETTINGS: [&str; 3] = ["masterauth", "primaryauth", "requirepass"];

/// Returns the text that replaces a password, or `None` to keep it.
type PasswordReplacer<'a> = dyn FnMut(WrittenPassword<'_>) -> Option<String> + 'a;

/// Applies `replace` in every `server_config` below `value`, and returns whether one has changed.
pub(super) fn replace_passwords(value: &mut Value, replace: &mut PasswordReplacer<'_>) -> bool {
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

/// Returns whether `name` is a setting for a password, even a mistyped one, whose line a real server
/// quotes in its refusal.
fn resembles_password_setting(name: &str) -> bool {
    is_password_setting(name) || lookalike(name, &COMMON_PASSWORD_SETTINGS).is_some()
}

/// Replaces the passwords in the value of the setting `name`, which is one line or a list of lines.
/// Returns whether the value has changed.
fn replace_in_setting(name: &str, value: &mut Value, replace: &mut PasswordReplacer<'_>) -> bool {
    // The words before the first password name a user or a service.
    let leading_words = match name {
        "user" | "sentinel auth-pass" => 1,
        _ if resembles_password_setting(name.trim_start_matches("sentinel ")) => 0,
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
