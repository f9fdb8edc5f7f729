//! The names that stand for passwords: `password-1`, and references such as `${REBOUND_PASSWORD}`.

use std::collections::BTreeMap;

const PLACEHOLDER_PREFIX: &str = "password-";

/// A password as a setting spells it.
#[derive(Copy, Clone)]
pub(super) enum WrittenPassword<'a> {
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

/// The placeholders of one scenario. Equal passwords get the same one, even if an ACL rule has only
/// the hash.
#[derive(Default)]
pub(super) struct PasswordPlaceholders {
    by_hash: BTreeMap<String, String>,
    /// The numbers that are in use, or that were skipped because they are.
    used_numbers: u32,
    /// The placeholders that the scenario had already.
    reserved: Vec<String>,
}

impl PasswordPlaceholders {
    /// Keeps any other password from getting the name `text`, if that is a placeholder.
    pub(super) fn reserve(&mut self, text: &str) {
        if is_placeholder(text) {
            self.by_hash.insert(sha256(text), text.to_owned());
            self.reserved.push(text.to_owned());
        }
    }

    /// Returns the placeholder of `password`, if it has one.
    pub(super) fn find(&self, password: &str) -> Option<&String> {
        self.by_hash.get(&sha256(password))
    }

    /// Returns the placeholder of `password`, which gets the next free one if it has none.
    pub(super) fn assign(&mut self, password: WrittenPassword<'_>) -> String {
        let next_free = || loop {
            self.used_numbers += 1;
            let name = format!("{PLACEHOLDER_PREFIX}{}", self.used_numbers);
            if !self.reserved.contains(&name) {
                return name;
            }
        };
        let placeholder = self.by_hash.entry(password.hash());
        placeholder.or_insert_with(next_free).clone()
    }
}

/// Returns the variable that a password such as `${REBOUND_PASSWORD_APP}` refers to.
pub(in crate::scenario) fn variable_in(text: &str) -> Option<&str> {
    let name = text.strip_prefix("${")?.strip_suffix('}')?;
    let is_name = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (is_name && name.starts_with("REBOUND_")).then_some(name)
}

pub(in crate::scenario) fn is_placeholder(text: &str) -> bool {
    text.strip_prefix(PLACEHOLDER_PREFIX)
        .is_some_and(|number| number.parse::<u16>().is_ok())
}
