//! A new value for one setting of a scenario.

use std::fmt;

/// The edit that one `--set` makes. It is displayed in that option's syntax.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SettingEdit {
    /// The group of clients, the node or the section. Without one, the key selects its targets.
    pub target: Option<String>,
    pub key: &'static str,
    pub value: String,
}

impl SettingEdit {
    pub fn new(key: &'static str, value: impl fmt::Display) -> SettingEdit {
        SettingEdit {
            target: None,
            key,
            value: value.to_string(),
        }
    }

    #[must_use]
    pub fn at(self, target: &str) -> SettingEdit {
        SettingEdit {
            target: Some(target.to_owned()),
            ..self
        }
    }

    pub(crate) fn conflicts_with(&self, other: &SettingEdit) -> bool {
        self.target == other.target && self.key == other.key
    }
}

impl fmt::Display for SettingEdit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(target) = &self.target {
            write!(f, "{target}:")?;
        }
        write!(f, "{}={}", self.key, self.value)
    }
}

/// Returns the values of `--set` that make `edits`.
pub(crate) fn override_texts(edits: &[SettingEdit]) -> Vec<String> {
    edits.iter().map(ToString::to_string).collect()
}
