//! Builds the selected drills, and collects their notes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use itertools::Itertools;
use rebound_import::drill::{DrillError, ServerFacts, guesses_library};
use rebound_import::notes::ImportNotes;
use rebound_import::variation::{AssumedRange, Assumption};
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::{FailoverKind, FailoverSelection, TrialCommand};
use rebound_trial::measure::Trial;

use crate::rehearsal::Rehearsal;

fn includes(selection: FailoverSelection, drill: FailoverKind, is_managed: bool) -> bool {
    let is_offered = is_managed || !drill.needs_platform();
    match selection {
        FailoverSelection::One(named) => named == drill,
        FailoverSelection::All => is_offered && drill.is_extended_in(TrialCommand::Drill),
    }
}

/// A drill with the assumptions to vary, or the reason why it does not fit.
pub type PreparedDrill = (FailoverKind, Result<(Trial, Vec<AssumedRange>), DrillError>);

/// The selected drills, before any has run.
pub struct DrillPreparation {
    pub drills: Vec<PreparedDrill>,
    /// The scenario of the first named drill, or else that of `crash`.
    pub plan: Arc<Plan>,
    /// The notes of the inputs and of all drills.
    pub notes: ImportNotes,
    /// True if no input names the library of some clients.
    pub guesses_library: bool,
    /// The facts that decide the restart of each server. A managed service has none.
    pub servers: Vec<ServerFacts>,
    /// The drills that fit, but that a table of several drills does not have.
    pub left_out: Vec<FailoverKind>,
    pub script_files: Option<BTreeMap<PathBuf, String>>,
}

impl DrillPreparation {
    /// Builds the drills of `selection`, or the default drill of `init` if that is empty.
    ///
    /// # Errors
    /// If a drill that the user has asked for does not fit the deployment.
    pub fn new(
        rehearsal: &Rehearsal<'_>,
        selection: &[FailoverSelection],
    ) -> Result<Self, DrillError> {
        let required = required_drills(rehearsal, selection);
        let mut collector = DrillNoteCollector {
            rehearsal,
            notes: rehearsal.notes.clone(),
            fixed_assumptions: Vec::new(),
            guesses_library: false,
            script_files: None,
        };
        let (first, _) = collector.prepare(required[0])?;
        for drill in &required[1..] {
            collector.prepare(*drill)?;
        }

        let is_managed = rehearsal.deployment.platform.is_some();
        let drills = FailoverKind::all_of(TrialCommand::Drill)
            .filter(|drill| {
                required.contains(drill)
                    || selection
                        .iter()
                        .any(|part| includes(*part, *drill, is_managed))
            })
            .map(|drill| (drill, collector.prepare(drill)))
            .collect_vec();

        let mut servers = Vec::new();
        if !is_managed {
            servers = rehearsal.build(required[0], &[])?.0.servers;
        }

        let mut notes = collector.notes;
        notes.remove_repetitions();
        name_drills(&mut notes.assumptions, &collector.fixed_assumptions);
        if !selection.is_empty() {
            notes.unknowns.retain(|unknown| {
                drills
                    .iter()
                    .any(|(drill, _)| unknown.scope.includes(*drill))
            });
        }

        Ok(DrillPreparation {
            left_out: left_out(rehearsal, &drills),
            drills,
            plan: first.plan,
            notes,
            servers,
            guesses_library: collector.guesses_library,
            script_files: collector.script_files,
        })
    }
}

/// Returns the drills that must fit the deployment. There is at least one.
fn required_drills(
    rehearsal: &Rehearsal<'_>,
    selection: &[FailoverSelection],
) -> Vec<FailoverKind> {
    use FailoverKind::{Crash, PlannedFailover, QuickRestart, RollingUpgrade};

    let mut drills = selection
        .iter()
        .map(|part| match part {
            FailoverSelection::One(drill) => *drill,
            FailoverSelection::All => Crash,
        })
        .collect_vec();
    if rehearsal.options.to.is_some() {
        drills.push(RollingUpgrade);
    }

    // Without a restart policy there is no quick restart, which the table says beside the other drills.
    let has_others = drills.iter().any(|drill| *drill != QuickRestart);
    if has_others && drills.contains(&QuickRestart) && rehearsal.build(QuickRestart, &[]).is_err() {
        drills.retain(|drill| *drill != QuickRestart);
    }

    // A single server has no planned failover.
    if drills.is_empty() {
        let can_hand_over = rehearsal.build(PlannedFailover, &[]).is_ok();
        drills.push(if can_hand_over {
            PlannedFailover
        } else {
            Crash
        });
    }
    drills
}

struct DrillNoteCollector<'a> {
    rehearsal: &'a Rehearsal<'a>,
    notes: ImportNotes,
    /// The assumptions without a range of values, each with a drill that makes it.
    fixed_assumptions: Vec<(Assumption, FailoverKind)>,
    guesses_library: bool,
    script_files: Option<BTreeMap<PathBuf, String>>,
}

impl DrillNoteCollector<'_> {
    fn prepare(&mut self, drill: FailoverKind) -> Result<(Trial, Vec<AssumedRange>), DrillError> {
        let (mut built, mut notes) = self.rehearsal.build(drill, &[])?;
        self.guesses_library = guesses_library(&built.plan);
        if self.rehearsal.options.has_scripts {
            let scripted = rebound_import::scripts::export(self.rehearsal.deployment, &built)?;
            built.plan = scripted.plan;
            self.script_files = Some(scripted.files);
        }

        let ranges = std::mem::take(&mut notes.ranges);
        for assumption in &notes.assumptions {
            if assumption.subject.is_none() {
                self.fixed_assumptions.push((assumption.clone(), drill));
            }
        }

        self.notes.ranges.extend(ranges.iter().cloned());
        self.notes.merge(notes);
        Ok((self.rehearsal.prepare(drill, built), ranges))
    }
}

fn left_out(rehearsal: &Rehearsal<'_>, prepared: &[PreparedDrill]) -> Vec<FailoverKind> {
    if prepared.len() == 1 {
        return Vec::new();
    }

    FailoverKind::all_of(TrialCommand::Drill)
        .filter(|drill| prepared.iter().all(|(selected, _)| selected != drill))
        .filter(|drill| rehearsal.build(*drill, &[]).is_ok())
        .collect()
}

/// Puts the names of its drills before each assumption that only some drills make.
fn name_drills(assumptions: &mut [Assumption], uses: &[(Assumption, FailoverKind)]) {
    let total = uses.iter().unique_by(|(_, drill)| drill.name()).count();
    for assumption in assumptions {
        let own_uses = uses.iter().filter(|(used, _)| used == assumption);
        let drills = own_uses
            .map(|(_, drill)| drill.name())
            .unique()
            .collect_vec();
        if (1..total).contains(&drills.len()) {
            assumption.text = format!("{}: {}", drills.join(", "), assumption.text);
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_import::variation::AssumedSubject;

    use super::*;

    #[test]
    fn only_a_fixed_assumption_of_some_drills_gets_their_names() {
        let assume = |text: &str, subject| Assumption {
            text: text.to_owned(),
            subject,
        };
        let mut assumptions = [
            assume("All.", None),
            assume("Some.", None),
            assume("Some.", Some(AssumedSubject::BootTime)),
        ];
        let uses = [
            (assume("All.", None), FailoverKind::Crash),
            (assume("All.", None), FailoverKind::QuickRestart),
            (assume("Some.", None), FailoverKind::Crash),
        ];

        name_drills(&mut assumptions, &uses);
        assert_eq!(
            assumptions.map(|assumption| assumption.text),
            ["All.", "crash: Some.", "Some."]
        );
    }
}
