//! The sentences that say how a kept seed has changed, and how to record that.

use rebound_batch::check::{KeptSeedChange, RetestedSeed};

/// A kept seed that does not have its recorded result.
#[derive(Clone)]
pub struct KeepAdvice {
    pub change: KeptSeedChange,
    /// The command that records the change, and no unsafe change of another seed.
    pub command: String,
}

impl KeepAdvice {
    /// Describes the change for a plain check, if it can be named.
    pub fn describe(&self) -> Option<String> {
        let change = &self.change;
        let mut sentences = Vec::new();
        if change.has_drifted && !change.has_remarks {
            sentences.push("Only the trace has changed.".to_owned());
        }
        sentences.extend(sentence(&change.gone, "is gone.", "are gone."));
        sentences.extend(sentence(
            &change.unconfirmed,
            "is missing, but this run cannot show that it is gone.",
            "are missing, but this run cannot show that they are gone.",
        ));
        sentences.extend(sentence(&change.new, "is new.", "are new."));
        sentences.extend(self.how_to_record());

        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// Returns whether the item's result has more to say than its outcome.
    pub fn has_remarks(&self) -> bool {
        self.change.has_remarks
    }

    /// Returns the findings that a retest of `seed` could not judge, because the run as it was kept
    /// no longer has them.
    pub fn outdated_findings(&self, seed: &RetestedSeed) -> Vec<String> {
        let mut findings = seed.not_judged.clone();
        findings.retain(|name| self.change.gone.contains(name));
        findings
    }

    /// Describes the `outdated` findings of a retest.
    pub fn describe_outdated(&self, outdated: &[String]) -> String {
        let subject = if self.change.is_of_other_model {
            "The scenario or the model has changed, and the seed"
        } else {
            "The scenario has changed, and"
        };
        let mut sentences = vec![format!("{subject} no longer has {}.", outdated.join(", "))];
        sentences.extend(self.how_to_record());
        sentences.join(" ")
    }

    /// Returns the command that records the change, or else the reason against that.
    fn how_to_record(&self) -> Option<String> {
        let change = &self.change;
        if change.is_safe_to_keep() {
            Some(format!("Record that with `{}`.", self.command))
        } else if change.has_drifted || change.has_lost_coverage {
            Some(format!(
                "If you accept that, record it with `{}`.",
                self.command
            ))
        } else if change.gone.is_empty() {
            None
        } else if change.has_regressed && change.new.is_empty() {
            Some("--keep would also record the other changes as expected.".to_owned())
        } else if change.new.is_empty() {
            let forgotten = change.unconfirmed.join(", ");
            Some(format!("--keep would also forget {forgotten}."))
        } else {
            let new = change.new.join(", ");
            Some(format!("--keep would also record {new} as expected."))
        }
    }
}

/// Returns a sentence with `names` as its subject, unless there are none.
fn sentence(names: &[String], singular: &str, plural: &str) -> Option<String> {
    match names {
        [] => None,
        [name] => Some(format!("{name} {singular}")),
        names => Some(format!("{} {plural}", names.join(", "))),
    }
}
