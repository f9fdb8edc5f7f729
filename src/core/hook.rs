//! The places in the core that an optional part fills in. Each module declares its own.

use std::sync::OnceLock;

use crate::exit::Failure;

/// The name of a part, which displays as that of its Cargo feature.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum PartName {
    Real,
    Deployments,
    Specialists,
}

impl PartName {
    /// Returns the part that has `command`, or `None` for a command of the core.
    pub fn of_command(command: &str) -> Option<PartName> {
        match command {
            "audit" | "conform" | "serve" | "test" => Some(PartName::Real),
            "drill" | "init" => Some(PartName::Deployments),
            "check-history" | "explore" | "mutate" | "tui" => Some(PartName::Specialists),
            _ => None,
        }
    }

    /// Returns the rest of a sentence about something that needs this part in a build without it.
    pub fn absence(self) -> String {
        format!(
            "needs the feature `{self}`, which this build lacks: install all parts with \
             `cargo install --path . --locked`"
        )
    }

    /// Returns the error for `user`, which needs this part in a build without it.
    pub fn missing_for(self, user: &str) -> Failure {
        Failure::usage(format!("{user} {}", self.absence()))
    }
}

/// A function or an interface that one part provides when the program starts.
pub struct Hook<T> {
    part: PartName,
    provided: OnceLock<T>,
}

impl<T: Copy> Hook<T> {
    pub(crate) const fn new(part: PartName) -> Hook<T> {
        Hook {
            part,
            provided: OnceLock::new(),
        }
    }

    pub fn provide(&self, value: T) {
        self.provided.get_or_init(|| value);
    }

    /// Returns `None` in a build without the part.
    pub(crate) fn get(&self) -> Option<T> {
        self.provided.get().copied()
    }

    /// Like [`get`](Self::get), with an error that names `user`.
    pub(crate) fn require(&self, user: &str) -> Result<T, Failure> {
        self.get().ok_or_else(|| self.part.missing_for(user))
    }
}
