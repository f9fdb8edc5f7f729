//! The risks of a deployment: the harms of its drills, joined by cause, the worst first.

mod assumptions;
mod defects;
mod standing;
mod words;

use std::cmp::Reverse;
use std::ops::Range;

use itertools::Itertools;
use rebound_import::defect::{DefectKind, DeploymentDefect};
use rebound_import::notes::ImportNotes;
use rebound_sim::results::Margin;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::StoppedProcesses;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::limits::LimitKind;
use schemars::JsonSchema;
use serde::Serialize;

use crate::cause::{DecidingPrimary, DrillCauses, RiskCause};
use crate::control::StandingHarm;
use crate::outcome::DrillOutcome;
use crate::own_start::{FileStart, FileStartResult};
pub(crate) use defects::{loses_old_data, prevents_failover};
pub use standing::ExplainedRisk;

/// A kind of harm, the worst first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RiskKind {
    /// A mistake breaks the deployment in a way that no drill measures.
    Misconfigured,
    /// Writes from long before the fault are lost.
    OldDataLost,
    /// The service stays down while the fault lasts, or longer.
    NoRecovery,
    /// No replica is promoted, although the clients are served.
    NoFailover,
    /// Writes from around the fault are lost.
    RecentWritesLost,
    /// One fault causes several failovers.
    RepeatedFailovers,
    /// The outage exceeds `--max-outage`, or is over 10 s longer than the fault makes it.
    LongOutage,
    /// Servers redirect a command again and again.
    Bounces,
}

impl RiskKind {
    pub(crate) fn is_loss(self) -> bool {
        matches!(self, Self::OldDataLost | Self::RecentWritesLost)
    }
}

/// One harm with one cause.
#[derive(Clone, Serialize, JsonSchema)]
pub struct DrillRisk {
    /// The harm.
    pub kind: RiskKind,
    /// Null if the runs do not show the cause.
    pub cause: Option<RiskCause>,
    /// Present if the files show its cause, with or without a drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub defect: Option<DefectKind>,
    /// The drills that show it. The sentences describe the first.
    pub drills: Vec<String>,
    /// Present if it depends on which server is the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<DecidingPrimary>,
    /// True if a run without any fault shows it. It then fails the command by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_without_fault: bool,
    /// The risks that such a cause explains. `drills` has only the one with which a fix is measured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explains: Vec<ExplainedRisk>,
    /// The harm, as a sentence.
    pub title: String,
    /// The cause, as sentences.
    pub why: String,
    /// The change and its effect, or why no fix was found. Null if no change was tried.
    pub fix: Option<String>,
    /// The places at which `fix` names changes, in order.
    #[serde(skip)]
    pub fix_references: Vec<ChangeReference>,
    /// True if the search has ended without a fix, or with only a trade-off.
    #[serde(skip)]
    pub lacks_fix: bool,
    /// True if it takes several failures at once.
    #[serde(skip)]
    is_rare: bool,
    /// True if it is the harm of drills in which no replica took over.
    #[serde(skip)]
    lacks_failover: bool,
    #[serde(skip)]
    is_certain_mistake: bool,
}

/// The words of a fix that refer to numbered changes, such as "(changes 1 and 2)".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeReference {
    /// The bytes of the words within the fix.
    pub place: Range<usize>,
    /// The number of the first change that they name.
    pub first_change: usize,
}

/// A group of risks, the most urgent first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum RiskTier {
    /// The clients suffer without any fault.
    Standing,
    Misconfigured,
    /// The deployment cannot serve, keep its data or fail over.
    Defect(DefectKind),
    /// One failure, or one command of an operator, loses old data.
    OldDataLost,
    /// This defect stops only writes, and only after a failover.
    PinnedService,
    /// This one too does harm only after a failover, or after a restart.
    UnfitSuccessor,
    /// A sound deployment can have these too.
    Other(RiskKind),
    /// It takes several failures at once.
    Rare(RiskKind),
}

/// One harm of one drill.
struct RiskExample<'a> {
    kind: RiskKind,
    cause: Option<RiskCause>,
    row: &'a DrillOutcome,
    figures: &'a FailoverFigures,
}

impl RiskExample<'_> {
    /// Returns a key by which the worst comes first. Of equal ones, that has the more common fault:
    /// a restart of one process, or else the earlier drill.
    fn rank(&self) -> impl Ord + use<> {
        let amount = match self.kind {
            RiskKind::RecentWritesLost => self.figures.lost_span_ns.unwrap_or(0),
            RiskKind::LongOutage => self
                .figures
                .outage()
                .severity()
                .0
                .saturating_sub(self.row.causes.imposed_outage_ns),
            RiskKind::Misconfigured
            | RiskKind::OldDataLost
            | RiskKind::NoRecovery
            | RiskKind::NoFailover
            | RiskKind::RepeatedFailovers => 0,
            RiskKind::Bounces => self.figures.harm.repeated_redirects,
        };

        let is_wide_restart = matches!(self.cause, Some(RiskCause::Restart { .. }))
            && !self.row.failover.properties().is_single_crash();

        // Several failures at once are rare, so their harm must not displace that of a single one.
        (self.is_rare(), self.kind, Reverse(amount), is_wide_restart)
    }

    fn deciding_primary(&self) -> Option<&DecidingPrimary> {
        let causes = &self.row.causes;
        if self.kind.is_loss() {
            causes.primary_of_loss.as_ref()
        } else if self.kind == RiskKind::Bounces {
            None
        } else {
            causes.primary_of_outage.as_ref()
        }
    }

    /// Returns whether every sound deployment has this harm, and the user has set no limit below it.
    fn is_unavoidable(&self) -> bool {
        let unavoidable = self.row.unavoidable;
        let exceeds = |limit| {
            self.row
                .figures
                .iter()
                .any(|figures| figures.exceeds(limit))
        };

        if self.kind == RiskKind::RecentWritesLost {
            // Another procedure can prevent the loss of a planned failover.
            let is_planned = self.row.failover.properties().is_hand_over;
            unavoidable.loss && !is_planned && !exceeds(LimitKind::LostWrites)
        } else {
            self.kind == RiskKind::NoRecovery && unavoidable.outage && !exceeds(LimitKind::Outage)
        }
    }

    fn is_rare(&self) -> bool {
        self.row.failover.stops() == StoppedProcesses::MostVoters
    }

    fn is_same_risk(&self, other: &Self) -> bool {
        use RiskCause::{Bounce, Obstacle, RepeatedFailovers, Restart, TwoPrimaries};
        let is_planned = |example: &Self| example.row.failover.properties().is_hand_over;

        match (&self.cause, &other.cause) {
            (Some(RepeatedFailovers { .. }), Some(RepeatedFailovers { .. })) => {
                self.kind == other.kind || self.row.drill == other.row.drill
            }
            (Some(own), Some(other)) if own.rules_out_failover() => own == other,
            _ if self.kind != other.kind => false,
            (
                Some(Bounce { cause, owner, .. }),
                Some(Bounce {
                    cause: other_cause,
                    owner: other_owner,
                    ..
                }),
            ) => cause == other_cause && owner == other_owner,
            (Some(Restart { source, .. }), Some(Restart { source: other, .. })) => source == other,
            (
                Some(Obstacle {
                    client_remedy: Some(own),
                    ..
                }),
                Some(Obstacle {
                    client_remedy: Some(other),
                    ..
                }),
            ) => own == other,
            (
                Some(Obstacle {
                    setting: Some(own), ..
                }),
                Some(Obstacle {
                    setting: Some(other),
                    ..
                }),
            ) => own == other,
            // A procedure can prevent this in a planned failover, but not in an accident.
            (Some(TwoPrimaries), Some(TwoPrimaries)) => is_planned(self) == is_planned(other),
            (own, other) => own.is_some() && own == other,
        }
    }
}

/// Returns the kinds of risk that the figures of one drill show.
fn kinds(
    harm: &FailoverFigures,
    causes: &DrillCauses,
    exceeds_outage_limit: bool,
) -> Vec<RiskKind> {
    let mut kinds = Vec::new();
    if harm.loses_writes() && harm.loses_old_data {
        kinds.push(RiskKind::OldDataLost);
    } else if harm.loses_writes() {
        kinds.push(RiskKind::RecentWritesLost);
    }

    // No deployment can shorten the part of an outage that the fault itself imposes.
    let tolerated_ns = causes.imposed_outage_ns + Margin::LONG_OUTAGE_OF_FAILOVER.0;
    if harm.outage().needs_repair() {
        kinds.push(RiskKind::NoRecovery);
    } else if harm.outage().known_ns() > Some(tolerated_ns) || exceeds_outage_limit {
        kinds.push(RiskKind::LongOutage);
    } else if causes.lacks_failover {
        kinds.push(RiskKind::NoFailover);
    }

    if causes.repeated_failovers.is_some() {
        kinds.push(RiskKind::RepeatedFailovers);
    }
    if causes.bounce.is_some() {
        kinds.push(RiskKind::Bounces);
    }
    kinds
}

fn examples(row: &DrillOutcome) -> Vec<RiskExample<'_>> {
    let Some(figures) = &row.figures else {
        return Vec::new();
    };
    let causes = &row.causes;

    let kinds = kinds(
        &figures.measured,
        causes,
        figures.exceeds(LimitKind::Outage),
    );
    let examples = kinds.into_iter().map(|kind| {
        let cause = if kind.is_loss() {
            causes.loss.clone()
        } else if kind == RiskKind::RepeatedFailovers {
            causes
                .repeated_failovers
                .map(|promotions| RiskCause::RepeatedFailovers { promotions })
        } else if kind == RiskKind::Bounces {
            causes.bounce.clone()
        } else {
            causes.outage.clone()
        };
        RiskExample {
            kind,
            cause,
            row,
            figures: &figures.measured,
        }
    });
    examples.collect()
}

/// Returns the risks of the deployment of `plan`, without their fixes.
pub fn rank(
    rows: &[DrillOutcome],
    standing_harm: Option<&StandingHarm>,
    notes: &ImportNotes,
    plan: &Plan,
) -> Vec<DrillRisk> {
    let mut all = rows.iter().flat_map(examples).collect_vec();
    all.retain(|example| !example.is_unavoidable());
    if notes.has_guessed_settings {
        all.retain(|example| example.cause.iter().any(RiskCause::needs_no_setting));
    }
    all.sort_by_key(RiskExample::rank);

    // A permanent outage without a promotion already reports the missing failover and its cause.
    if all
        .iter()
        .any(|example| example.kind == RiskKind::NoRecovery && example.row.causes.lacks_failover)
    {
        all.retain(|example| example.kind != RiskKind::NoFailover);
    }

    let mut groups: Vec<Vec<RiskExample<'_>>> = Vec::new();
    for example in all {
        match groups
            .iter_mut()
            .find(|group| group[0].is_same_risk(&example))
        {
            Some(group) => group.push(example),
            None => groups.push(vec![example]),
        }
    }

    // One mistake often recurs in several files, so the others stay warnings.
    let mistakes = notes.problems.iter().take(1).map(|problem| {
        let text = &problem.warning;
        let cause = RiskCause::Mistake { text: text.clone() };
        let title = if problem.is_certain {
            words::MISCONFIGURED
        } else {
            words::IN_DOUBT
        };
        DrillRisk {
            is_certain_mistake: problem.is_certain,
            ..DrillRisk::new(
                RiskKind::Misconfigured,
                Some(cause),
                title.to_owned(),
                text.clone(),
            )
        }
    });
    let measured = groups.iter().map(|group| {
        let first = &group[0];
        let drills = group.iter().map(|example| example.row.drill.clone());
        let is_outage = matches!(first.kind, RiskKind::NoRecovery | RiskKind::NoFailover);

        DrillRisk {
            drills: drills.unique().collect(),
            primary: first.deciding_primary().cloned(),
            is_rare: first.is_rare(),
            lacks_failover: is_outage && first.row.causes.lacks_failover,
            ..DrillRisk::new(
                first.kind,
                first.cause.clone(),
                first.title(plan),
                first.why(plan),
            )
        }
    });

    let mut risks = mistakes.chain(measured).collect_vec();
    if let Some(harm) = standing_harm {
        standing::gather(&mut risks, harm, &notes.defects);
    }
    add_defects(&mut risks, &notes.defects, plan);
    for risk in &mut risks {
        // The client is not to blame for these, so its library is no basis of theirs.
        let is_about_route = matches!(
            risk.defect,
            Some(DefectKind::PinnedService | DefectKind::NoRoleCheck)
        );
        if !is_about_route {
            assumptions::state_basis(risk, &notes.assumptions);
        }
    }
    risks.sort_by_key(DrillRisk::tier);
    risks
}

/// Adds the first defect of each kind, to the risk that shows it or else as a risk of its own.
fn add_defects(risks: &mut Vec<DrillRisk>, all: &[DeploymentDefect], plan: &Plan) {
    for defect in all.iter().unique_by(|defect| (defect.kind, defect.setting)) {
        let has_defect =
            |risk: &DrillRisk| risk.is_without_fault && risk.defect == Some(defect.kind);
        if risks.iter().any(has_defect) {
            continue;
        }

        let mut others = risks.iter_mut();
        let Some(risk) = others.find(|risk| defects::is_shown_by(defect, risk, plan)) else {
            let mut own = defects::risk_of(defect, plan);
            if prevents_failover(defect, plan) {
                let explained =
                    risks.extract_if(.., |risk| risk.lacks_failover && risk.defect.is_none());
                own.explains = explained.map(ExplainedRisk::from).collect();
            }
            risks.push(own);
            continue;
        };

        // The run's own words would blame the client for a Service, or repeat the defect.
        let denies_saving = defect.kind == DefectKind::NoVolume
            && !risk.cause.iter().any(RiskCause::needs_no_setting);
        let replaces_cause = denies_saving
            || matches!(
                defect.kind,
                DefectKind::PinnedService | DefectKind::NoMajority | DefectKind::NoCandidate
            );
        let text = defects::describe(defect);
        risk.defect = Some(defect.kind);
        if replaces_cause {
            risk.why = text;
        } else {
            risk.why += &format!(" {text}");
        }
    }
}

impl DrillRisk {
    /// Returns a risk that belongs to no drill and no defect.
    fn new(kind: RiskKind, cause: Option<RiskCause>, title: String, why: String) -> DrillRisk {
        DrillRisk {
            kind,
            cause,
            defect: None,
            drills: Vec::new(),
            primary: None,
            is_without_fault: false,
            explains: Vec::new(),
            title,
            why,
            fix: None,
            fix_references: Vec::new(),
            lacks_fix: false,
            is_rare: false,
            lacks_failover: false,
            is_certain_mistake: false,
        }
    }

    /// Makes files that have not worked on a real server the first of the `risks`. If a mistake in them
    /// is the first risk already, the start adds its evidence to that.
    pub fn add_start(risks: &mut Vec<DrillRisk>, start: &FileStart) {
        let Some(evidence) = &start.evidence else {
            return;
        };
        let has_failed = start.result == FileStartResult::Failed;

        let is_mistake =
            |risk: &DrillRisk| risk.is_certain_mistake || risk.defect == Some(DefectKind::Access);
        if let Some(first) = risks.first_mut().filter(|risk| is_mistake(risk)) {
            first.why += &format!(" {} {evidence}", start.summary);
            first.is_certain_mistake |= has_failed;
            return;
        }

        let cause = RiskCause::Mistake {
            text: evidence.clone(),
        };
        let title = start.summary.clone();
        let risk = DrillRisk {
            is_certain_mistake: has_failed,
            ..DrillRisk::new(
                RiskKind::Misconfigured,
                Some(cause),
                title,
                evidence.clone(),
            )
        };
        risks.insert(0, risk);
    }

    /// Returns whether it fails the command, whatever the rows show.
    pub fn fails_by_itself(&self) -> bool {
        self.is_without_fault || self.is_certain_mistake
    }

    /// Returns whether the drill with this name shows it, or a risk that it explains.
    pub fn is_shown_in(&self, drill: &str) -> bool {
        let explained = self.explains.iter().flat_map(|risk| &risk.drills);
        let mut drills = self.drills.iter().chain(explained);
        drills.any(|own| own == drill)
    }

    fn tier(&self) -> RiskTier {
        if self.is_without_fault {
            return RiskTier::Standing;
        }

        match (self.kind, self.defect) {
            (kind, None | Some(DefectKind::UnfitSuccessor)) if self.is_rare => RiskTier::Rare(kind),
            (RiskKind::OldDataLost, None | Some(DefectKind::UnfitSuccessor))
            | (_, Some(DefectKind::UnnamedVolume)) => RiskTier::OldDataLost,
            (_, Some(DefectKind::UnfitSuccessor))
            | (RiskKind::Misconfigured, Some(DefectKind::UnsavedSetting)) => {
                RiskTier::UnfitSuccessor
            }
            (_, Some(DefectKind::PinnedService)) => RiskTier::PinnedService,
            (_, Some(defect)) => RiskTier::Defect(defect),
            (RiskKind::Misconfigured, None) => RiskTier::Misconfigured,
            (kind, None) => RiskTier::Other(kind),
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_trial::figures::OutageLength;

    use super::RiskKind::*;
    use super::*;
    use crate::settings::SECOND;

    fn down(outage: OutageLength) -> FailoverFigures {
        FailoverFigures::new(None, outage)
    }

    #[test]
    fn an_outage_is_a_risk_beyond_the_time_that_its_fault_imposes_or_beyond_a_limit() {
        let causes = DrillCauses {
            imposed_outage_ns: 30 * SECOND,
            ..DrillCauses::default()
        };
        let found = |outage, exceeds| kinds(&down(outage), &causes, exceeds);

        assert_eq!(found(OutageLength::Ns(40 * SECOND), false), []);
        assert_eq!(found(OutageLength::Ns(40 * SECOND), true), [LongOutage]);
        assert_eq!(
            found(OutageLength::AtLeastNs(41 * SECOND), false),
            [LongOutage]
        );
        assert_eq!(found(OutageLength::UntilHealed, false), [NoRecovery]);
    }

    #[test]
    fn defects_precede_common_risks_and_several_failures_at_once_come_last() {
        let tier = |kind, defect, is_rare| {
            let risk = DrillRisk {
                defect,
                is_rare,
                ..DrillRisk::new(kind, None, String::new(), String::new())
            };
            risk.tier()
        };

        let ranking = [
            tier(NoFailover, Some(DefectKind::Access), false),
            tier(OldDataLost, None, false),
            tier(NoRecovery, Some(DefectKind::PinnedService), false),
            tier(Misconfigured, Some(DefectKind::UnfitSuccessor), false),
            tier(RecentWritesLost, None, false),
            tier(LongOutage, None, false),
            tier(OldDataLost, None, true),
        ];
        assert!(ranking.is_sorted_by(|earlier, later| earlier < later));
    }

    #[test]
    fn a_probes_loss_and_a_missing_failover_are_risks_without_an_outage() {
        let figures = FailoverFigures {
            probe_lost_writes: true,
            ..down(OutageLength::Ns(0))
        };
        let causes = DrillCauses {
            lacks_failover: true,
            ..DrillCauses::default()
        };

        assert_eq!(
            kinds(&figures, &causes, false),
            [RecentWritesLost, NoFailover]
        );
    }
}
