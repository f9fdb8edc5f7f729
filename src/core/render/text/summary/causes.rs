//! The middle of the text of a run or a sweep: the cause of the worst harm, every bounce, the fix,
//! and then the other findings.

use std::collections::BTreeSet;

use rebound_batch::explain::{RunExplanation, WireExchange};
use rebound_sim::results::{CheckId, Finding, Harm, Owner, RunHarm, RunReport};

use super::layout::{OneScreenReport, PartRank};
use super::outages::SharedOutage;
use super::{Abbreviations, findings, outages};
use crate::output::ReportView;
use crate::render::document::{Document, RichText, gap, line, lines, paragraph};
use crate::render::text::format::finding_background;
use crate::render::text::{exchange, fix, width};

/// The most lines of a finding's explanation: if there is room, and at least.
const FULL_LINES: usize = 14;
const BRIEF_LINES: usize = 7;

/// One run, with all that explains it.
pub struct RunCauses<'a> {
    pub view: ReportView,
    pub report: &'a RunReport,
    pub worst_harm: Option<Harm>,
    pub explanation: &'a RunExplanation,
    pub names: &'a Abbreviations,
    /// The value of `--fail-on`.
    pub fail_on: Option<&'a [Owner]>,
}

impl RunCauses<'_> {
    /// Adds the main finding, the longest outage, every bounce and the fix. Returns the worst
    /// finding of each cause that it has not explained.
    pub fn add_main(&self, layout: &mut OneScreenReport) -> Vec<&Finding> {
        // The opening has already said that the run is incomplete.
        let causes = self.report.by_cause();
        let mut others: Vec<&Finding> = causes.iter().map(|cause| cause.worst_first()[0]).collect();
        others.retain(|finding| !finding.check.is_inconclusive());

        if others.is_empty() {
            self.add_outages(layout, true);
            return others;
        }
        let main = others.remove(0);
        let leads_with_outage = self.leads_with_outage(main);
        layout.required(self.final_state(main, leads_with_outage));

        if leads_with_outage {
            self.add_outages(layout, true);
        }
        self.add_finding(layout, main);

        // The bounces are what Rebound is for, whatever else has happened.
        let mut has_bounce = main.check == CheckId::Bounce;
        for bounce in others.extract_if(.., |finding| finding.check == CheckId::Bounce) {
            let text = self.truncate(self.explain(bounce), BRIEF_LINES);
            if has_bounce {
                let name = format!("--verbose explains another bounce ({}).", bounce.cause);
                let forms = vec![text.clone() + self.exchange(bounce), text, paragraph(name)];
                layout.first_fitting(PartRank::Warning, forms);
            } else {
                layout.required(text);
                layout.optional(PartRank::MainDetail, self.exchange(bounce));
            }
            has_bounce = true;
        }

        if !leads_with_outage {
            self.add_outages(layout, false);
        }

        self.add_fix(layout);
        others
    }

    /// Names each of the `others`, and explains the first of each check or exchange if there is room.
    pub fn add_others(&self, layout: &mut OneScreenReport, others: &[&Finding]) {
        let main = self.report.main_finding();
        let mut explained: BTreeSet<CheckId> = main.iter().map(|main| main.check).collect();
        let mut has_deciding = main.is_none_or(|main| self.decides(main));

        let exchange_of = |finding| self.explanation.exchange_of(finding, self.report);
        let mut quoted: Vec<&WireExchange> = main.and_then(exchange_of).into_iter().collect();

        let further = others.iter().map(|finding| {
            let is_like_main = main.is_some_and(|main| main.check == finding.check);
            let another = if is_like_main { "another " } else { "" };
            let name = format!("{another}{} ({})", finding.check.name(), finding.cause);

            // The reader must see the finding that makes the command fail.
            if !has_deciding && self.decides(finding) {
                has_deciding = true;
                let text = self.with_origin(finding) + self.exchange(finding);
                return (name, Some((PartRank::Warning, text)));
            }
            let is_new_check = explained.insert(finding.check);
            if let Some(exchange) = exchange_of(finding)
                && !quoted
                    .iter()
                    .any(|other| other.shows_same_failure(exchange))
            {
                quoted.push(exchange);
                let text = self.with_origin(finding) + self.exchange(finding);
                return (name, Some((PartRank::MainDetail, text)));
            }
            let text = is_new_check.then(|| (PartRank::FurtherFinding, self.with_origin(finding)));
            (name, text)
        });
        layout.further_findings(further);
    }

    fn decides(&self, finding: &Finding) -> bool {
        self.fail_on
            .is_none_or(|owners| finding.counts_against(owners))
    }

    /// Returns whether the phases of the longest outage explain the worst harm better than `main`.
    fn leads_with_outage(&self, main: &Finding) -> bool {
        match self.worst_harm {
            _ if main.check.is_root_cause() => false,
            Some(Harm::LostData | Harm::WrongData | Harm::Bounces) => false,
            // The commands of one slot can fail while the rest of its shard is served.
            Some(Harm::FailedCommands) if main.check == CheckId::Bounce => false,
            Some(Harm::NoRecovery | Harm::FailedCommands | Harm::LongOutage) => true,
            Some(Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed) | None => {
                main.check.description().follows_outage
            }
        }
    }

    fn add_finding(&self, layout: &mut OneScreenReport, finding: &Finding) {
        let split = self.origin_of_split(finding).unwrap_or_default();
        let without_steps = self.with_origin(finding) + split.clone();
        let forms = vec![
            self.truncate(self.with_background(finding) + split, FULL_LINES),
            self.truncate(without_steps.clone(), FULL_LINES),
            self.truncate(without_steps, BRIEF_LINES),
        ];
        layout.first_fitting(PartRank::MainDetail, forms);
        layout.required(self.exchange(finding));
    }

    /// Quotes the traffic behind a finding, if it has any.
    pub fn exchange(&self, finding: &Finding) -> Document {
        let found = self.explanation.exchange_of(finding, self.report);
        found.map(exchange::quotation).into()
    }

    /// Says how there came to be two primaries, if a lost write was acknowledged meanwhile.
    fn origin_of_split(&self, loss: &Finding) -> Option<Document> {
        let covers_loss = |finding: &&Finding| {
            let period = finding.data.as_ref().and_then(|data| data.period);
            finding.check == CheckId::TwoPrimaries
                && period.is_some_and(|(since, until)| (since.0..until.0).contains(&loss.at_ns))
        };
        if loss.check != CheckId::LostWrite {
            return None;
        }

        let split = self.report.findings.iter().find(covers_loss)?;
        let origin = self.explanation.origin_of(split, self.report)?;
        Some(self.detail(&origin.why))
    }

    pub fn add_fix(&self, layout: &mut OneScreenReport) {
        if let Some(fix) = &self.explanation.fix {
            layout.required(fix::section(self.view, fix));
        }
    }

    /// Adds the phases of the longest outage, and those of the other client groups if they fit.
    /// The longest is always printed if it `leads`.
    pub fn add_outages(&self, layout: &mut OneScreenReport, leads: bool) {
        let notable = outages::notable(self.explanation);
        for (index, outage) in outages::distinct(&notable).iter().enumerate() {
            let full = outage.text(self.report, self.view.is_verbose, self.names);
            if index == 0 {
                self.add_longest_outage(layout, outage, full, leads);
            } else if outage.longest.ended || self.view.is_verbose {
                layout.optional(PartRank::Remark, full);
            } else {
                // Another reason for never recovering matters more than any detail.
                layout.optional(PartRank::Warning, outage.brief(self.report, self.names));
            }
        }
    }

    fn add_longest_outage(
        &self,
        layout: &mut OneScreenReport,
        outage: &SharedOutage<'_>,
        full: Document,
        leads: bool,
    ) {
        let mut forms = vec![full, outage.brief(self.report, self.names)];
        if !leads {
            forms.push(Document::default());
        }

        let is_harm = !outage.longest.ended || outage.longest.length_ns() > RunHarm::LONG_OUTAGE.0;
        let rank = if leads || is_harm {
            PartRank::Outage
        } else {
            PartRank::BriefOutage
        };
        layout.first_fitting(rank, forms);
    }

    /// Describes a bad state that never ends, unless it is the `main` finding and that comes first.
    fn final_state(&self, main: &Finding, leads_with_outage: bool) -> Document {
        let explanation = self.explanation;
        let mut origins = explanation.origins.iter();
        let Some((origin, state)) =
            origins.find_map(|origin| Some((origin, origin.final_state.as_ref()?)))
        else {
            return Document::default();
        };

        let comes_first = !leads_with_outage || outages::notable(explanation).is_empty();
        if comes_first && explanation.origin_of(main, self.report) == Some(origin) {
            return Document::default();
        }
        let text = format!("At the end, {state}. {}", origin.why);
        paragraph(self.names.apply(&text))
    }

    /// Like [`Self::explain`], with the finding's origin.
    fn with_origin(&self, finding: &Finding) -> Document {
        let origin = self.explanation.origin_of(finding, self.report);
        self.explain(finding) + origin.map(|origin| self.detail(&origin.why))
    }

    /// Like `Self::explain`, with the finding's origin and the steps that it depends on.
    pub fn with_background(&self, finding: &Finding) -> Document {
        let mut text = self.explain(finding);
        for sentence in finding_background(finding, self.report, self.explanation) {
            text += self.detail(&sentence);
        }
        text
    }

    fn detail(&self, sentences: &str) -> Document {
        paragraph(self.names.apply(sentences)).indented(2)
    }

    /// Cuts an explanation that would crowd out the rest of a terminal's text.
    fn truncate(&self, explanation: Document, max_lines: usize) -> Document {
        let text = explanation.text(self.view);
        if text.lines().count() <= max_lines {
            return explanation;
        }
        let kept: String = text.split_inclusive('\n').take(max_lines - 1).collect();
        explanation.or_in_terminal(lines(kept + "  … (--verbose prints the rest)"))
    }

    /// Returns a finding's heading and its explanation, after a blank line.
    fn explain(&self, finding: &Finding) -> Document {
        let circumstances = self.names.apply(&findings::circumstances(finding));
        let subject = RichText::bold(finding.check.name()) + " " + circumstances;
        let owner = format!("(owner: {})", finding.owner().name());

        let whole = subject.clone() + " " + &owner;
        let is_too_wide = textwrap::core::display_width(&whole.plain()) > width::text();
        let mut heading = line(whole);
        if is_too_wide {
            heading = heading.or_in_terminal(line(subject) + line(owner).indented(2));
        }
        gap() + heading + paragraph(self.names.explanation(finding)).indented(2)
    }
}
