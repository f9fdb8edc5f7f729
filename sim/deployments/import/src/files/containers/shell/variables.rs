//! The variables of a shell.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::source::InputLine;

/// A variable. Each is an array, as in Bash.
#[derive(Clone, Default)]
pub struct ShellVariable {
    pub items: Arc<[String]>,
    pub is_exported: bool,
    /// Whether the real shell may have another value.
    pub is_guess: bool,
}

/// Variables by name. `@` holds the arguments.
#[derive(Clone, Default)]
pub struct ShellVariables {
    pub(super) values: BTreeMap<String, ShellVariable>,
    /// The name of a source of further variables that is not among the inputs.
    pub missing_source: Option<InputLine>,
}

impl ShellVariables {
    pub fn get(&self, name: &str) -> Option<String> {
        self.array(name).first().cloned()
    }

    pub(crate) fn array(&self, name: &str) -> &[String] {
        self.values
            .get(name)
            .map_or(&[], |variable| &variable.items)
    }

    /// Sets a variable of the environment.
    pub fn export(&mut self, name: &str, value: String) {
        self.values.insert(
            name.to_owned(),
            ShellVariable {
                items: [value].into(),
                is_exported: true,
                is_guess: false,
            },
        );
    }

    /// Returns the names and values that a program sees.
    pub fn exported(&self) -> impl Iterator<Item = (String, String)> {
        let exported = self
            .values
            .iter()
            .filter(|(_, variable)| variable.is_exported);
        exported.filter_map(|(name, _)| Some((name.clone(), self.get(name)?)))
    }

    /// Returns whether a program sees a variable whose name ends with `suffix`.
    pub(crate) fn exports_suffix(&self, suffix: &str) -> bool {
        self.exported().any(|(name, _)| name.ends_with(suffix))
    }

    /// Returns the variable `name`, which is added without a value if it is new.
    pub(super) fn entry(&mut self, name: &str) -> &mut ShellVariable {
        self.values.entry(name.to_owned()).or_default()
    }

    /// Puts back variables that a function or a command has shadowed.
    pub(super) fn restore(&mut self, saved: Vec<(String, Option<ShellVariable>)>) {
        for (name, variable) in saved.into_iter().rev() {
            self.values.remove(&name);
            self.values
                .extend(variable.map(|variable| (name, variable)));
        }
    }

    pub(super) fn save(&self, name: &str) -> (String, Option<ShellVariable>) {
        (name.to_owned(), self.values.get(name).cloned())
    }
}
