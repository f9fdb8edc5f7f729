//! The messages that a program prints without a fault.

use std::collections::{BTreeMap, BTreeSet};

use rebound_scenario::scenario::programs::PrintedLine;

use super::message::{LoggedMessage, MessageKind, MessageWording, fixed_words};

/// A notice has a varying word, such as a name, if this many ordinary ones resemble it. One or two
/// do that by chance, because the messages of a logger share their fields.
const MIN_VARIANTS: usize = 5;

/// The most wordings that are searched for a resemblance, which bounds the cost of a large output.
pub(super) const MAX_COMPARED: usize = 500;

/// The output of a run without faults.
#[derive(Clone, Debug, Default)]
pub struct OrdinaryOutput {
    /// The number of messages with each wording.
    notices: BTreeMap<MessageWording, u64>,
    problems: BTreeMap<MessageWording, u64>,
    words: BTreeSet<String>,
}

impl OrdinaryOutput {
    pub fn of<'a>(lines: impl IntoIterator<Item = &'a PrintedLine>) -> OrdinaryOutput {
        let mut output = OrdinaryOutput::default();
        for message in LoggedMessage::all(lines) {
            output.add(&message);
        }
        output
    }

    pub(super) fn add(&mut self, message: &LoggedMessage) {
        let wordings = if message.kind == MessageKind::Notice {
            &mut self.notices
        } else {
            &mut self.problems
        };

        let count = wordings.entry(message.wording.clone()).or_default();
        if *count == 0 {
            self.words
                .extend(message.wording.words().map(str::to_owned));
        }
        *count += 1;
    }

    /// Returns how often it has this message, apart from numbers and names.
    pub(super) fn count(&self, message: &LoggedMessage) -> u64 {
        let wording = &message.wording;
        let resembling = |wordings: &BTreeMap<MessageWording, u64>| -> Vec<u64> {
            let compared = wordings.iter().take(MAX_COMPARED);
            let similar = compared.filter(|(other, _)| other.resembles(wording));
            similar.map(|(_, count)| *count).collect()
        };

        // A number can change the kind of a message, as in `failed=0`.
        let equal = [&self.notices, &self.problems].map(|wordings| wordings.get(wording));
        let equal: u64 = equal.into_iter().flatten().sum();

        if message.kind != MessageKind::Notice {
            return equal.max(resembling(&self.problems).iter().sum());
        }
        if equal > 0 {
            return equal;
        }

        let variants = resembling(&self.notices);
        if variants.len() >= MIN_VARIANTS {
            variants.iter().sum()
        } else {
            0
        }
    }

    /// Returns `text` from its first word that no ordinary message has. That leaves out the time,
    /// and the fields with which a logger begins each line.
    pub(super) fn new_part<'a>(&self, text: &'a str) -> &'a str {
        let new_word = fixed_words(text).find(|word| !self.words.contains(*word));
        let start = new_word.and_then(|word| text.find(word));
        &text[start.unwrap_or(0)..]
    }
}
