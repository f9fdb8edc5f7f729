//! The exchanges that show the findings of a run.

use rebound_diagnosis::exchange::{ExchangeFocus, WireExchange};
use rebound_sim::results::{CheckId, Finding, RunReport};
use rebound_view::ModelledWireRecorder;

use super::report::FindingExchange;
use crate::error::Error;
use crate::run_spec::RunSpec;

/// Returns the exchange of the worst finding of each cause that has one.
pub(super) fn of_run(case: &RunSpec, report: &RunReport) -> Result<Vec<FindingExchange>, Error> {
    let mut all = Vec::new();
    for cause in report.by_cause() {
        let worst = cause.worst_first()[0];
        if let Some(finding) = report.findings.iter().position(|other| other == worst)
            && let Some(exchange) = exchange_of(case, worst)?
        {
            all.push(FindingExchange { finding, exchange });
        }
    }
    Ok(all)
}

/// Returns the exchange of a real client's finding, or of a bounce.
///
/// # Errors
/// If the further run that a modelled client needs fails.
pub fn exchange_of(case: &RunSpec, finding: &Finding) -> Result<Option<WireExchange>, Error> {
    let plan = &*case.plan;
    let focus = ExchangeFocus::of_finding(finding);
    let is_real = focus.client.is_some_and(|client| plan.is_external(client));
    if is_real || finding.check == CheckId::ProgramFailed {
        return Ok(WireExchange::of_real_client(plan, focus));
    }

    if finding.check != CheckId::Bounce {
        return Ok(None);
    }
    let Some((client, command)) = focus.client.zip(focus.command) else {
        return Ok(None);
    };
    let mut recorder = ModelledWireRecorder::new(plan, client, command);
    case.run(&mut recorder)?;
    Ok(WireExchange::of(plan, &recorder.log, focus))
}
