//! Finds the lost packets that decide how much harm a finding does, by rerunning without them.
//!
//! A loss seldom decides whether a finding occurs, but often how long a window stays open. The
//! search therefore measures the harm, and looks for a few losses without which it is halved. It
//! tries the losses nearest to the finding alone, and then bisects a list of all losses.

use rebound_engine::{CompactSort, RecordedChoice};
use rebound_sim::results::{Finding, FindingIdentity, RunReport};
use rebound_sim::scenario::{Plan, Removal};
use rebound_sim::trace::NoTrace;
use rebound_view::describe_choice;

use super::report::{DecisiveLoss, FindingExtent, PacketLossAblation};
use super::variations::RootCauseRerunner;
use crate::counterfactual::Counterfactual;
use crate::error::Error;

/// The most losses that are named. If it takes more to halve the harm, none of them is decisive.
const MAX_DECISIVE: usize = 4;

/// The number of losses that are tried alone.
const MAX_TRIED_ALONE: usize = 8;

/// Some losses, and the extent of the finding without them.
type Decisive<'c> = (Vec<&'c RecordedChoice>, FindingExtent);

/// The search among the losses of one run.
struct LossSearch<'a> {
    rerunner: &'a RootCauseRerunner<'a>,
    original: FindingExtent,
}

/// Tests the lost packets among a run's `choices`. Returns `None` if it has none.
pub(super) fn ablate_losses(
    rerunner: &RootCauseRerunner<'_>,
    report: &RunReport,
    finding: &Finding,
    choices: &[RecordedChoice],
) -> Result<Option<PacketLossAblation>, Error> {
    let mut losses: Vec<&RecordedChoice> = choices.iter().collect();
    losses.retain(|choice| Removal::is_loss(&choice.name));
    if losses.is_empty() {
        return Ok(None);
    }

    // The search prefers early entries. A loss between servers can affect every client.
    let plan = &rerunner.case.plan;
    let began = finding.chain.first().map_or(finding.at_ns, |hop| hop.at_ns);
    losses.compact_sort_by_key(|loss| (is_of_client(plan, loss), loss.at.nanos().abs_diff(began)));

    let search = LossSearch {
        rerunner,
        original: extent_of(&rerunner.wanted, report),
    };
    let (lossless, lossless_report) = run_without_any_loss(rerunner)?;
    let mut ablation = PacketLossAblation {
        lost_packets: losses.len() as u64,
        with_all: search.original,
        without_any: extent_of(&rerunner.wanted, &lossless_report),
        without_any_command: rerunner.command(&lossless),
        decisive: Vec::new(),
        without_decisive: None,
        without_decisive_command: None,
    };

    if let Some((mut decisive, extent)) = search.find(&losses, ablation.without_any)? {
        decisive.compact_sort_by_key(|loss| loss.at);
        let command = rerunner.command(&rerunner.without_choices(&decisive));
        let describe = |loss: &RecordedChoice| DecisiveLoss {
            choice: loss.name.to_string(),
            at_ns: (!rerunner.follows_schedule()).then(|| loss.at.nanos()),
            words: describe_choice(&loss.name, loss.answer),
        };
        ablation.decisive = decisive.into_iter().map(describe).collect();
        ablation.without_decisive = Some(extent);
        ablation.without_decisive_command = Some(command);
    }
    Ok(Some(ablation))
}

/// Returns a run that loses no packet, and its report.
///
/// Resetting the original's losses is not enough, because the changed run sends other packets, and
/// loses some of those.
fn run_without_any_loss(
    rerunner: &RootCauseRerunner<'_>,
) -> Result<(Counterfactual, RunReport), Error> {
    // This is what a user would try, but it spares the losses of single paths, faults and schedules.
    if !rerunner.follows_schedule() {
        let no_loss = "loss=0%".parse().expect("a valid override");
        let run = Counterfactual::with(rerunner.case, &[no_loss])?;
        let (report, choices) = run.0.run_recording_choices(&mut NoTrace)?;
        if !choices.iter().any(|choice| Removal::is_loss(&choice.name)) {
            return Ok((run, report));
        }
    }

    let run = Counterfactual::with(rerunner.case, &[Removal::Loss.into()])?;
    let report = run.0.run(&mut NoTrace)?;
    Ok((run, report))
}

/// Returns whether a choice is about a client, or about a connection that a client has opened. A
/// choice names its hosts only as text.
pub(super) fn is_of_client(plan: &Plan, choice: &RecordedChoice) -> bool {
    let initiator = choice.name.subject.split(['/', '>']).next();
    let mut groups = plan.groups.iter();
    groups.any(|group| initiator == Some(&group.name))
}

fn extent_of(finding: &FindingIdentity, report: &RunReport) -> FindingExtent {
    let count = finding.count_cause_in(report);
    FindingExtent {
        findings: count.findings,
        clients: count.clients,
    }
}

impl LossSearch<'_> {
    /// A run that ends without a report shows no gain.
    fn extent_without(&self, losses: &[&RecordedChoice]) -> Result<FindingExtent, Error> {
        self.rerunner.interruption.check()?;
        let report = self.rerunner.without_choices(losses).run()?;
        let wanted = &self.rerunner.wanted;
        Ok(report.map_or(self.original, |report| extent_of(wanted, &report)))
    }

    /// Returns a few of `losses` whose removal halves the harm, which is `lossless` without any.
    fn find<'c>(
        &self,
        losses: &[&'c RecordedChoice],
        lossless: FindingExtent,
    ) -> Result<Option<Decisive<'c>>, Error> {
        // If a lossless run does as much harm, the removal of one loss can help only by luck.
        if self.is_halved(lossless)
            && let Some(single) = self.find_single(losses)?
        {
            return Ok(Some(single));
        }

        if self.is_halved(self.extent_without(losses)?) {
            self.find_by_bisection(losses)
        } else {
            Ok(None)
        }
    }

    /// Returns the first of the first few `losses` whose removal halves the harm.
    fn find_single<'c>(
        &self,
        losses: &[&'c RecordedChoice],
    ) -> Result<Option<Decisive<'c>>, Error> {
        for &loss in losses.iter().take(MAX_TRIED_ALONE) {
            let extent = self.extent_without(&[loss])?;
            if self.is_halved(extent) {
                return Ok(Some((vec![loss], extent)));
            }
        }
        Ok(None)
    }

    /// A smaller change can come from the shifted timing alone.
    fn is_halved(&self, extent: FindingExtent) -> bool {
        let fewer_clients =
            self.original.clients > 0 && extent.clients * 2 <= self.original.clients;
        fewer_clients || extent.findings * 2 <= self.original.findings
    }

    /// Returns a few of `losses` whose removal halves the harm, and the harm that remains. The
    /// removal of all must halve it.
    fn find_by_bisection<'c>(
        &self,
        mut losses: &[&'c RecordedChoice],
    ) -> Result<Option<Decisive<'c>>, Error> {
        let mut decisive = Vec::new();
        while decisive.len() < MAX_DECISIVE && !losses.is_empty() {
            // The last entry of the shortest prefix that suffices is needed.
            let mut too_few = 0;
            let mut enough = losses.len();
            while enough - too_few > 1 {
                let length = too_few.midpoint(enough);
                let removed = [&decisive[..], &losses[..length]].concat();
                if self.is_halved(self.extent_without(&removed)?) {
                    enough = length;
                } else {
                    too_few = length;
                }
            }
            decisive.push(losses[too_few]);
            losses = &losses[..too_few];

            let extent = self.extent_without(&decisive)?;
            if self.is_halved(extent) {
                return Ok(Some((decisive, extent)));
            }
        }
        Ok(None)
    }
}
