//! The lines below a risk that say what to change, and what that achieves.

use itertools::Itertools;
use rebound_advice::rule::HarmKind;
use rebound_advice::steps::MOVE_TO_VOLUMES;
use rebound_import::drill::REINTRODUCE_NODES;
use rebound_sim::results::Margin;

use super::fix_text::FixText;
use super::{AdviceObstacle, ChangeInstructions, DrillAdvice, DrillRemedy};
use crate::cause::{RestartSource, RiskCause};
use crate::risk::{DrillRisk, RiskKind};

/// Describes the fixes for the drills of `risk`, after any `simpler` one.
pub(super) fn describe(risk: &DrillRisk, all: &[DrillAdvice], simpler: Option<String>) -> FixText {
    let first = all.first();
    let remedy = first.and_then(DrillAdvice::recommended);
    let mut fix = FixText::default();
    fix.add_all(simpler);
    match first.zip(remedy) {
        Some((advice, remedy)) => describe_remedy(advice, remedy, &mut fix),
        None => fix.add_all(describe_absence(risk, first)),
    }

    let others = all
        .iter()
        .skip(1)
        .filter(|advice| !advice.awaits_firm_answer())
        .map(|advice| (&advice.drill, advice.recommended()));
    let numbers = |remedy: Option<&DrillRemedy>| remedy.map(DrillRemedy::numbers);
    for (_, other) in others.clone().unique_by(|(_, other)| numbers(*other)) {
        if numbers(other) == numbers(remedy) {
            continue;
        }

        let alike = others
            .clone()
            .filter(|(_, own)| numbers(*own) == numbers(other));
        let drills = alike.map(|(drill, _)| drill).join(", ");
        match other {
            Some(other) if other.is_trade_off => {
                fix.name_changes(&format!("Trade-off for {drills}"), other);
            }
            Some(other) => fix.name_changes(&format!("For {drills}"), other),
            None => {}
        }
        fix.add_all(other.and_then(order_warning));
    }
    fix
}

/// Returns whether the report offers a change for `risk`. A trade-off does not count, because a user
/// may rightly decline its price.
pub(super) fn exists(risk: &DrillRisk, all: &[DrillAdvice]) -> bool {
    let has_procedure = risk.cause.as_ref().and_then(procedure_for).is_some();
    let has_fix = |advice: &DrillAdvice| match (advice.recommended(), &advice.obstacle) {
        (Some(remedy), _) => !remedy.is_trade_off,
        (None, Some(AdviceObstacle::Unsafe { .. })) => false,
        // The fix is left for the next report.
        (None, Some(AdviceObstacle::NoRoom { .. } | AdviceObstacle::OverBudget)) => true,
        (None, _) => has_procedure,
    };

    // A defect has its fix in its own words.
    let is_left_to_run = risk.kind == RiskKind::Bounces;
    risk.defect.is_some()
        || is_left_to_run
        || all.iter().any(has_fix)
        || (all.is_empty() && has_procedure)
}

/// Warns against a shortcut, if one of the changes is safe only in the order of its steps.
fn order_warning(remedy: &DrillRemedy) -> Option<&'static str> {
    let needs_order = remedy.changes.iter().any(|change| change.needs_order);
    needs_order.then_some("Follow its steps: editing the files and restarting erases the data.")
}

fn describe_remedy(advice: &DrillAdvice, remedy: &DrillRemedy, fix: &mut FixText) {
    let label = if remedy.is_trade_off {
        "Trade-off"
    } else if remedy.is_partial {
        "Partial fix"
    } else if remedy.has_unknowns {
        "Likely fix"
    } else {
        "Fix"
    };
    fix.name_changes(label, remedy);
    fix.add(&describe_effect(advice, remedy));
    fix.add_all(remedy.describe_without_recipe());
    fix.add_all(order_warning(remedy));

    if remedy.is_repeated {
        return;
    }

    if remedy.is_trade_off {
        for change in &remedy.changes {
            if let ChangeInstructions::Runbook(runbook) = &change.instructions {
                fix.add(&runbook.price);
            }
        }
    }
    let worse = remedy
        .costs
        .iter()
        .filter(|cost| cost.position.is_none())
        .map(|cost| cost.drill)
        .filter(|drill| *drill != advice.drill)
        .join(", ");
    if !worse.is_empty() {
        fix.add(&format!("It worsens {worse}."));
    }
    fix.add_all(&remedy.cautions);
}

/// States the harm that remains, and the other harm if that has grown.
fn describe_effect(advice: &DrillAdvice, remedy: &DrillRemedy) -> String {
    let before = &advice.harm;
    let after = &remedy.harm;
    let is_slower = before.recovers_clearly_before(after)
        && after.outage().severity().0 > Margin::OUTAGE_NOISE.0;

    let loss = after.describe_loss();
    let outage = after.describe_outage();
    match advice.worst {
        HarmKind::Loss if is_slower => format!("It then {loss}, but {outage}."),
        HarmKind::Loss if after.loss() == Some(0) => "Nothing is then lost.".to_owned(),
        HarmKind::Loss => format!("It then {loss}."),
        HarmKind::Outage if after.loses_writes() && !before.loses_writes() => {
            format!("It then {outage}, but {loss}.")
        }
        HarmKind::Outage => format!("It then {outage}."),
    }
}

fn describe_absence(risk: &DrillRisk, advice: Option<&DrillAdvice>) -> Option<String> {
    match advice.and_then(|advice| advice.obstacle.as_ref()) {
        Some(
            obstacle @ (AdviceObstacle::Unsafe { .. }
            | AdviceObstacle::NoRoom { .. }
            | AdviceObstacle::OverBudget),
        ) => {
            return Some(obstacle.describe());
        }
        Some(
            AdviceObstacle::NoFirmAnswer | AdviceObstacle::NoModel | AdviceObstacle::NotReproduced,
        )
        | None => {}
    }

    if risk.kind == RiskKind::Bounces {
        return Some(
            "For a fix, pass its scenario and seed (--verbose) to `rebound run`.".to_owned(),
        );
    }
    risk.cause
        .as_ref()
        .and_then(procedure_for)
        .map(str::to_owned)
}

/// Refers to the steps of the operators' guide that remove a cause, which are tested on plain servers.
fn procedure_for(cause: &RiskCause) -> Option<&'static str> {
    if matches!(
        cause,
        RiskCause::Restart {
            source: RestartSource::NoVolume,
            ..
        }
    ) {
        Some(MOVE_TO_VOLUMES)
    } else if *cause == RiskCause::NewAddresses {
        Some(REINTRODUCE_NODES)
    } else {
        None
    }
}
