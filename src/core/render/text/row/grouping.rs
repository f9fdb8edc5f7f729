//! One explanation for all rows that have the same cause.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_sim::scenario::escape;

use super::{RowExplanation, RowFact, RowReason, TrialRow};
use crate::output::ReportView;
use crate::render::document::{Document, RichText, heading};
use crate::render::text::summary::{OneScreenReport, PartRank};

/// The explanations of one cause, with the names of their rows. The first stands for all.
pub struct SharedExplanation<'a>(Vec<(&'a str, &'a RowExplanation)>);

impl<'a> SharedExplanation<'a> {
    pub(super) fn of_one(name: &'a str, explanation: &'a RowExplanation) -> Self {
        SharedExplanation(vec![(name, explanation)])
    }

    /// Groups the wanted explanations of `rows` by cause, the worst first.
    pub fn group(rows: &'a [TrialRow], is_wanted: impl Fn(&RowExplanation) -> bool) -> Vec<Self> {
        let mut groups: Vec<Self> = Vec::new();
        for row in rows.iter().sorted_by_key(|row| Reverse(row.severity)) {
            for explanation in row
                .explanations
                .iter()
                .filter(|explanation| is_wanted(explanation))
            {
                match groups.iter_mut().find(|group| {
                    explanation.cause.is_some() && explanation.cause == group.first().cause
                }) {
                    Some(group) => group.0.push((&row.name, explanation)),
                    None => groups.push(Self::of_one(&row.name, explanation)),
                }
            }
        }
        groups
    }

    /// Explains `rows`. In a verbose `view`, each run has its own explanation.
    pub fn sections(view: ReportView, rows: &'a [TrialRow]) -> Document {
        if !view.is_verbose {
            let groups = Self::group(rows, |explanation| !explanation.is_minor);
            return groups.iter().map(Self::section).collect();
        }

        let mut sections = Document::default();
        for row in rows {
            for explanation in &row.explanations {
                sections +=
                    Self::of_one(&row.name, explanation).section() + explanation.output.clone();
            }
        }
        sections
    }

    /// Explains the worst cause with its commands, and each other one by its reason and its exchange.
    ///
    /// A cause that is new since a baseline takes precedence, because it decides the exit code.
    pub fn add_briefly(rows: &'a [TrialRow], layout: &mut OneScreenReport) {
        let mut groups = Self::group(rows, |explanation| !explanation.is_minor);
        groups.sort_by_key(|group| !group.explanations().any(|one| one.is_new));
        let Some((worst, others)) = groups.split_first() else {
            return;
        };

        let mut facts = worst.account();
        let first = worst.first();
        if let Some(replay) = first.replay.first() {
            facts.push(RowFact::command("replay", replay));
        }
        if let Some(keep) = &first.keep {
            facts.push(RowFact::command("keep", keep));
        }
        let full = section(&worst.heading(), &facts);
        facts.retain(RowFact::is_essential);
        let brief = section(&worst.mention(), &facts);
        layout.shortenable(PartRank::MainDetail, full, brief);

        for other in others {
            layout.beyond_screen(other.outline());
        }
    }

    /// Returns the heading, the first reason, the exchange and any instructions.
    fn outline(&self) -> Document {
        let mut facts = self.account();
        facts.retain(RowFact::is_essential);
        section(&self.mention(), &facts)
    }

    /// Returns the heading, and the further checks that its rows have failed.
    fn mention(&self) -> String {
        let reasons = self.explanations().flat_map(|one| &one.reasons);
        let kinds = reasons.filter_map(|reason| reason.kind.as_ref());
        let further = kinds.map(|kind| &kind.check).unique().skip(1).join(", ");

        if further.is_empty() {
            self.heading()
        } else {
            format!("{}; also {}", self.heading(), escape(&further))
        }
    }

    fn first(&self) -> &'a RowExplanation {
        self.0[0].1
    }

    fn explanations(&self) -> impl Iterator<Item = &'a RowExplanation> {
        self.0.iter().map(|(_, explanation)| *explanation)
    }

    /// Returns the names of the rows that have a matching explanation.
    fn names(&self, matches: impl Fn(&RowExplanation) -> bool) -> Vec<&'a str> {
        let matching = self
            .0
            .iter()
            .filter(|(_, explanation)| matches(explanation));
        matching.map(|(name, _)| *name).unique().collect()
    }

    pub fn heading(&self) -> String {
        escape(&format!(
            "{}: {}",
            self.names(|_| true).join(", "),
            self.first().title
        ))
    }

    /// Returns the first row's account, what the others add to it, and the options that accept them.
    fn account(&self) -> Vec<RowFact> {
        let mut facts = self.reasons();
        facts.extend(self.remedies());

        let accept = self
            .explanations()
            .flat_map(|explanation| &explanation.accept)
            .unique()
            .join(" ");
        if !accept.is_empty() {
            facts.push(RowFact::command("accept", &accept));
        }
        facts
    }

    /// Returns the account, and the commands of all rows.
    pub fn facts(&self) -> Vec<RowFact> {
        let mut facts = self.account();
        for replay in self
            .explanations()
            .flat_map(|explanation| &explanation.replay)
            .unique()
        {
            facts.push(RowFact::command("replay", replay));
        }
        if let Some(keep) = &self.first().keep {
            facts.push(RowFact::command("keep", keep));
        }
        facts
    }

    /// The figures in a reason are those of one run, so a reason names its row if another differs.
    fn reasons(&self) -> Vec<RowFact> {
        let (first_name, first) = self.0[0];
        let is_shared = self.names(|_| true).len() > 1
            && !self
                .explanations()
                .map(|explanation| explanation.reasons.first().map(|reason| &reason.why))
                .all_equal();

        let mut facts = Vec::new();
        for (index, RowReason { why, .. }) in first.reasons.iter().enumerate() {
            facts.push(match index {
                0 if is_shared => RowFact::prose("why", &format!("In {first_name}: {why}")),
                0 => RowFact::prose("why", why),
                _ => RowFact::prose("also", why),
            });
        }
        facts.extend(first.evidence.iter().cloned());

        let mut shown = first
            .reasons
            .iter()
            .map(|reason| &reason.kind)
            .collect_vec();
        for (name, explanation) in &self.0[1..] {
            for (index, RowReason { kind, why }) in explanation.reasons.iter().enumerate() {
                // A row's first reason is the shared cause. A reason without a kind is unique.
                let is_explained = kind.is_some() && (index == 0 || shown.contains(&kind));
                if !is_explained {
                    facts.push(RowFact::prose("also", &format!("In {name}: {why}")));
                    shown.push(kind);
                }
            }
        }
        facts
    }

    /// A remedy was found for particular rows, so it names them unless it applies to all.
    fn remedies(&self) -> Vec<RowFact> {
        let total = self.names(|_| true).len();
        let remedies = self
            .explanations()
            .flat_map(|explanation| &explanation.remedies)
            .unique();
        let facts = remedies.map(|remedy| {
            let names = self.names(|explanation| explanation.remedies.contains(remedy));
            if names.len() == total {
                RowFact::prose("remedy", remedy)
            } else {
                RowFact::prose("remedy", &format!("For {}: {remedy}", names.join(", ")))
            }
        });
        facts.collect()
    }

    pub fn section(&self) -> Document {
        section(&self.heading(), &self.facts())
    }
}

fn section(name: &str, facts: &[RowFact]) -> Document {
    heading(RichText::bold(name)) + facts.iter().map(RowFact::document).collect::<Document>()
}

#[cfg(test)]
mod tests {
    use rebound_trial::judge::TrialResult;

    use super::*;
    use crate::render::text::row::{RowCause, RowReasonKind};

    fn row(name: &str, causes: &[&str], remedy: &str) -> TrialRow {
        let kind = |cause: &str| RowReasonKind {
            cause: cause.to_owned(),
            ..RowReasonKind::default()
        };
        let reasons = causes.iter().map(|cause| RowReason {
            kind: Some(kind(cause)),
            why: format!("{cause} of {name}"),
        });
        let explanation = RowExplanation {
            cause: RowCause::new(TrialResult::Failed, [kind(causes[0])], None),
            reasons: reasons.collect(),
            remedies: vec![remedy.to_owned()],
            replay: vec![format!("replay {name}")],
            ..RowExplanation::default()
        };
        TrialRow {
            name: name.to_owned(),
            explanations: vec![explanation],
            ..TrialRow::default()
        }
    }

    #[test]
    fn sharing_hides_no_further_finding_and_extends_no_remedy() {
        let rows = [
            row("a", &["hang"], "time out"),
            row("b", &["loss"], "wait"),
            row("c", &["hang", "repeat"], "reconnect"),
        ];
        let groups = SharedExplanation::group(&rows, |_| true);
        assert_eq!(groups.len(), 2);

        let texts = groups[0]
            .facts()
            .into_iter()
            .map(|fact| fact.text)
            .collect_vec();
        assert_eq!(
            texts,
            [
                "In a: hang of a",
                "In c: repeat of c",
                "For a: time out",
                "For c: reconnect",
                "replay a",
                "replay c"
            ]
        );
    }
}
