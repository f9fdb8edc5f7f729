//! The comparison of two builds' replication streams.

use rebound_sim::text::excerpt;
use rebound_sim::trace::ReplicatedCommand;

/// The commands within which another order of the same commands is recognized.
const REORDER_WINDOW: usize = 50;

/// The commands at the first place where two streams differ, unless the other stream has them later.
#[derive(Copy, Clone, Debug)]
pub(super) struct StreamDifference<'a> {
    pub(super) own: Option<&'a ReplicatedCommand>,
    pub(super) other: Option<&'a ReplicatedCommand>,
}

/// Returns the start of a command or a reply as printable text.
pub(super) fn quote(text: &[u8]) -> String {
    excerpt(text, 160).replace("\\'", "'")
}

impl<'a> StreamDifference<'a> {
    /// Returns the number of equal commands at the start, and the difference after them. Timing decides the
    /// order of different clients' commands, so another order only ends the comparison.
    pub(super) fn find(
        ours: &'a [ReplicatedCommand],
        theirs: &'a [ReplicatedCommand],
    ) -> (usize, Option<Self>) {
        let equal = ours
            .iter()
            .zip(theirs)
            .take_while(|(command, other)| command.digest == other.digest)
            .count();

        // A command that the other stream has a little later is only reordered.
        let unmatched = |stream: &'a [ReplicatedCommand], opposite: &[ReplicatedCommand]| {
            stream.get(equal).filter(|command| {
                opposite[equal..]
                    .iter()
                    .take(REORDER_WINDOW)
                    .all(|later| later.digest != command.digest)
            })
        };
        let own = unmatched(ours, theirs);
        let other = unmatched(theirs, ours);
        (
            equal,
            own.or(other).map(|_| StreamDifference { own, other }),
        )
    }

    /// Returns the command that the difference is about.
    pub(super) fn command(self) -> &'a ReplicatedCommand {
        self.other.or(self.own).expect("one stream has a command")
    }

    /// Returns the heading under which a report groups it.
    pub(super) fn label(self) -> String {
        format!("{} (replicated)", self.command().name)
    }

    /// Returns the rest of a sentence whose subject is the audited primary.
    pub(super) fn describe(self) -> String {
        let text = quote(&self.command().text);
        match (self.own, self.other) {
            (Some(own), Some(other)) if own.text == other.text => {
                format!("replicated {text} with other final arguments, or in another database.")
            }
            (Some(own), Some(_)) => format!("replicated {} instead of {text}.", quote(&own.text)),
            (Some(_), None) => format!("replicated {text}, which the baseline did not."),
            (None, _) => format!("did not replicate {text}, which the baseline did."),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_order_is_no_difference() {
        let stream = |letters: &str| {
            Vec::from_iter(letters.bytes().map(|letter| ReplicatedCommand {
                at: Default::default(),
                name: String::new(),
                text: vec![letter],
                digest: letter.into(),
            }))
        };
        for (ours, expected) in [
            ("abc", None),
            ("acb", None),
            ("axc", Some("replicated x instead of b.")),
            ("ac", Some("did not replicate b, which the baseline did.")),
            ("abcd", Some("replicated d, which the baseline did not.")),
        ] {
            let described = StreamDifference::find(&stream(ours), &stream("abc"))
                .1
                .map(StreamDifference::describe);
            assert_eq!(described.as_deref(), expected);
        }
    }
}
