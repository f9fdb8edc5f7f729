//! The table of remedies. `DEVELOPMENT.md#add-a-remedy` shows how to add a row.

mod clients;
mod procedures;
mod releases;
mod settings;
#[cfg(test)]
mod tests;
mod topology;

pub(crate) use releases::LATER_RELEASE;
pub use settings::{MAX_LAG_SECONDS, SAFE_DETECTION};

use crate::remedy::{Edit, Remedy, Steps, Text};

/// The rows, by the thing that they change.
static PARTS: [&[Remedy]; 5] = [
    procedures::ROWS,
    settings::ROWS,
    topology::ROWS,
    releases::ROWS,
    clients::ROWS,
];

/// The columns that a row need not state.
const ROW: Remedy = Remedy {
    name: "",
    causes: &[],
    applies: |_| true,
    edit: Edit::InWords,
    sentence: Text::Fixed(""),
    price: "",
    caution: None,
    steps: Steps::InSentence,
    properties: &[],
    worsens: &[],
};

impl Remedy {
    /// Returns the rows of the table. Of two that act on the same cause, the earlier is the smaller.
    pub fn all() -> impl Iterator<Item = &'static Remedy> {
        PARTS.into_iter().flatten()
    }

    /// Returns the row with this name, for a test.
    ///
    /// # Panics
    /// If the table has no such row.
    pub fn named(name: &str) -> &'static Remedy {
        let found = Remedy::all().find(|remedy| remedy.name == name);
        found.unwrap_or_else(|| panic!("no remedy is named {name}"))
    }
}
