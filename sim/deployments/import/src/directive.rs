//! Parser for the directives of `valkey.conf` and `sentinel.conf`.

use rebound_sim::scenario::{quoted, setting_name, split_config_line};

use crate::report::SettingSource;
use crate::source::{InputLine, InputPlace};
use crate::template::{find_placeholder, join_placeholders};

/// The beginning of a password's replacement.
pub(crate) const MASK: &str = "password-";
const RENDER: &str = "pass the rendered file, or write the value in its place";

/// A line of a configuration file. It has no `Debug`, because an argument may be a password.
#[derive(Clone)]
pub struct ConfigDirective {
    pub place: InputPlace,
    /// In lower case.
    pub name: String,
    /// Without quotes and escapes.
    pub arguments: Vec<String>,
    /// `None` for a part of a reply.
    pub source: Option<SettingSource>,
}

impl ConfigDirective {
    /// Returns whether it defines a user or a role, as each line of an ACL file does.
    pub(crate) fn is_acl_line(&self) -> bool {
        self.is("user") || self.is("role")
    }

    pub fn new(place: &InputPlace, name: &str, arguments: &[&str]) -> ConfigDirective {
        ConfigDirective {
            place: place.clone(),
            name: name.to_ascii_lowercase(),
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            source: None,
        }
    }

    /// Returns whether this is the setting with the current name `name`, or its alias.
    pub fn is(&self, name: &str) -> bool {
        setting_name(&self.name) == name
    }

    /// Returns the arguments, joined by spaces.
    pub fn value(&self) -> String {
        self.arguments.join(" ")
    }

    /// Returns an error that names the directive. The server reads no comment after a value.
    pub fn error(&self, expected: &str) -> String {
        let has_comment = self
            .arguments
            .iter()
            .skip(1)
            .any(|word| word.starts_with('#'));
        let hint = if has_comment && !self.is_acl_line() {
            "; a comment needs a line of its own"
        } else {
            ""
        };
        format!("{}: {}: {expected}{hint}", self.place, self.name)
    }

    /// Refuses a placeholder in `value`, and quotes it. `value` must not be a secret.
    pub(crate) fn check_rendered(&self, value: &str) -> Result<(), String> {
        find_placeholder(value).map_or(Ok(()), |range| {
            let found = quoted(&value[range]);
            Err(self.error(&format!("{found} is a template's placeholder: {RENDER}")))
        })
    }
}

/// Returns whether `word` has the form of a setting's name.
pub(crate) fn is_name(word: &str) -> bool {
    let fits = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    word.starts_with(|c: char| c.is_ascii_alphabetic())
        && word.len() <= 100
        && word.chars().all(fits)
}

/// Parses a file like `loadServerConfigFromString` (8.0.1, config.c:413), and adds an error for each
/// malformed line.
pub fn parse(lines: &[InputLine], errors: &mut Vec<String>) -> Vec<ConfigDirective> {
    // The word `sentinel` alone only selects the mode.
    let is_read = |line: &&InputLine| {
        line.has_content() && !line.text.trim_ascii().eq_ignore_ascii_case("sentinel")
    };
    let directives = lines.iter().filter(is_read).filter_map(|line| {
        parse_line(line)
            .map_err(|why| errors.push(format!("{}: {why}", line.place)))
            .ok()
    });
    directives.collect()
}

fn parse_line(line: &InputLine) -> Result<ConfigDirective, String> {
    let words = split_config_line(&join_placeholders(&line.text))
        .ok_or("unbalanced quotes: close each quote")?;
    match words.split_first() {
        Some((name, arguments)) if is_name(name) && !arguments.is_empty() => Ok(ConfigDirective {
            place: line.place.clone(),
            name: name.to_ascii_lowercase(),
            arguments: arguments.to_vec(),
            source: Some(SettingSource::WritableFile),
        }),
        Some((name, _)) if find_placeholder(name).is_some() => {
            Err(format!("the line is a template's placeholder: {RENDER}"))
        }
        Some(_) | None => Err("expected a setting and its value, such as `repl-timeout 60`".into()),
    }
}
