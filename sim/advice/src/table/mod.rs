//! The table of remedies. `docs/development/extending.md` shows how to add a row.

mod clients;
mod procedures;
mod releases;
mod settings;
#[cfg(test)]
mod tests;
mod topology;

pub(crate) use clients::PROGRAM_CHANGE;
pub(crate) use releases::LATER_RELEASE;

use crate::remedy::{Edit, Remedy, Steps, Text};

/// The rows, by the thing that they change.
pub(crate) static PARTS: [&[Remedy]; 5] = [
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
};
