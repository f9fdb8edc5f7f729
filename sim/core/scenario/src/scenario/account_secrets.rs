//! Keeps a scenario's `password`, and those of `--set user=…` and `--set sentinel:requirepass=…`, in
//! variables.
//!
//! The scenario gets a reference such as `${REBOUND_PASSWORD_APP}`, so it can be saved and shown.
//! Only the plan with which programs run has the password itself.

use std::fmt;

use rebound_server::text::register_secret;
use serde_json::Value;

use super::config_line::{join_config_words, split_config_line};
use super::passwords::{is_placeholder, variable_in};
use super::resolve::is_access_setting;
use super::{Plan, ScenarioError, ScenarioOverride};

/// The signs by which an ACL rule adds or removes a password or its hash.
const PASSWORD_SIGNS: [char; 4] = ['>', '<', '#', '!'];

/// A password, with the variable that stands for it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct AccountSecret {
    pub variable: String,
    pub password: String,
}

/// Omits the password.
impl fmt::Debug for AccountSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.variable)
    }
}

/// The value of a setting without its passwords, and those passwords.
pub(super) type ConcealedValue = (String, Vec<AccountSecret>);

/// Returns a name such as `REBOUND_SENTINEL_PASSWORD` or `REBOUND_PASSWORD_APP`.
fn variable_name(target: Option<&str>, user: Option<&str>) -> String {
    let parts = [Some("rebound"), target, Some("password"), user];
    let name = parts.into_iter().flatten().collect::<Vec<_>>().join("_");
    name.to_ascii_uppercase()
        .replace(|letter: char| !letter.is_ascii_alphanumeric(), "_")
}

/// Returns whether a word already stands in for a password.
fn is_concealed(word: &str) -> bool {
    is_placeholder(word) || variable_in(word).is_some()
}

/// Conceals the `password` field of a scenario, and returns its value.
pub(super) fn conceal_client_password(document: &mut Value) -> Option<AccountSecret> {
    let field = document.get_mut("password")?;
    let password = match &*field {
        Value::String(text) if !text.is_empty() && !is_concealed(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Null | Value::Bool(_) | Value::String(_) | Value::Array(_) | Value::Object(_) => {
            return None;
        }
    };

    let variable = variable_name(None, None);
    *field = format!("${{{variable}}}").into();
    Some(AccountSecret { variable, password })
}

/// Conceals the value of `requirepass` for the Sentinels that `target` names.
pub(super) fn conceal_sentinel_password(target: Option<&str>, value: &str) -> ConcealedValue {
    if is_concealed(value) {
        return (value.to_owned(), Vec::new());
    }

    let variable = variable_name(target, None);
    let reference = format!("${{{variable}}}");
    // These two values leave the choice of the password to `--env`.
    if ["yes", "true"].contains(&value) {
        return (reference, Vec::new());
    }
    let password = value.to_owned();
    (reference, vec![AccountSecret { variable, password }])
}

/// Conceals the passwords in `USER RULE…`.
///
/// # Errors
/// If a quote is not closed. The message has no part of the line.
pub(super) fn conceal_user(target: Option<&str>, line: &str) -> Result<ConcealedValue, String> {
    let mut words = split_config_line(line).ok_or("user: unbalanced quotes: close each quote")?;
    let expected = "user: expected a name and its rules, as in 'user=app on >PASSWORD ~* &* +@all'";
    let Some((user, rules)) = words.split_first_mut() else {
        return Err(expected.to_owned());
    };
    if user.starts_with(PASSWORD_SIGNS) || rules.is_empty() {
        return Err(expected.to_owned());
    }

    let mut secrets = Vec::new();
    for rule in rules {
        let Some(password) = rule.strip_prefix(PASSWORD_SIGNS) else {
            continue;
        };
        if password.is_empty() || is_concealed(password) {
            continue;
        }

        let mut variable = variable_name(target, Some(user));
        if !secrets.is_empty() {
            variable += &format!("_{}", secrets.len() + 1);
        }
        let password = password.to_owned();
        rule.replace_range(1.., &format!("${{{variable}}}"));
        secrets.push(AccountSecret { variable, password });
    }

    let line = if secrets.is_empty() {
        line.to_owned()
    } else {
        join_config_words(&words)
    };
    Ok((line, secrets))
}

/// Returns the value of a variable.
type VariableLookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Replaces a reference in `word` with its password. The error is the name of a missing variable.
fn fill_in_word(word: &mut String, lookup: VariableLookup<'_>) -> Result<(), String> {
    let start = usize::from(word.starts_with(PASSWORD_SIGNS));
    if let Some(variable) = variable_in(&word[start..]) {
        let password = lookup(variable).filter(|password| !password.is_empty());
        let password = password.ok_or(variable)?;
        word.replace_range(start.., &password);
    }
    Ok(())
}

impl Plan {
    /// Returns each variable that the scenario refers to, if its file or `--set` had the password.
    pub fn secrets(&self) -> impl Iterator<Item = (&str, &str)> {
        let own = self.client_secret.iter();
        own.map(|secret| (&*secret.variable, &*secret.password))
            .chain(self.overrides.iter().flat_map(ScenarioOverride::secrets))
    }

    /// Returns the plan whose nodes require the `password` of the scenario's file, if it had one.
    pub fn with_own_password(&self) -> Option<Plan> {
        let secret = self.client_secret.as_ref()?;
        register_secret(&secret.variable, secret.password.as_bytes());
        Some(Plan {
            password: Some(secret.password.clone()),
            ..self.clone()
        })
    }

    /// Returns how a saved copy of the scenario spells `password`, if it can have that password.
    pub fn written_password(&self, password: &str) -> Option<String> {
        if self.client_secret.is_some() && password == self.shared_password() {
            return self.document.password.clone();
        }
        let is_public = password.is_empty() || password == self.shared_password();
        (is_public || is_concealed(password)).then(|| password.to_owned())
    }

    /// Replaces each reference to a variable in the access settings with its value.
    pub(super) fn fill_in_passwords(
        &mut self,
        lookup: VariableLookup<'_>,
    ) -> Result<(), ScenarioError> {
        let missing = |variable| {
            let message = format!(
                "a password of its servers is in {variable}: add --env {variable}=PASSWORD"
            );
            ScenarioError::of_file(&self.path, message)
        };

        for (name, line) in self.real.all_settings_mut() {
            if !is_access_setting(name) {
                continue;
            }

            let written = split_config_line(line).unwrap_or_default();
            let mut words = written.clone();
            for word in &mut words {
                fill_in_word(word, lookup).map_err(missing)?;
            }
            if words != written {
                *line = join_config_words(&words);
            }
        }

        match &mut self.password {
            Some(password) => fill_in_word(password, lookup).map_err(missing),
            None => Ok(()),
        }
    }
}
